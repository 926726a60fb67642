// Receivers for notifications: a private message bus with a monitor, and an SNMP trap manager. In: a function to start
// programs, and a directory. Out: signals and traps as lines of text, by sender.

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type HostProcess, until } from '../testbed/testbed.js'

export type Spawn = (command: string, args: readonly string[], env?: NodeJS.ProcessEnv) => HostProcess

const START_MS = 10_000
const fromRoot = (path: string) => fileURLToPath(new URL(`../../../../${path}`, import.meta.url))

/** A system bus as distributions configure it, with our policy. */
function busConfiguration(socket: string): string {
  return `<!DOCTYPE busconfig PUBLIC "-//freedesktop//DTD D-Bus Bus Configuration 1.0//EN"
  "http://www.freedesktop.org/standards/dbus/1.0/busconfig.dtd">
<busconfig>
  <type>system</type>
  <listen>unix:path=${socket}</listen>
  <policy context="default">
    <allow user="*"/>
    <deny own="*"/>
    <deny send_type="method_call"/>
    <allow send_type="signal"/>
    <allow send_requested_reply="true" send_type="method_return"/>
    <allow receive_type="signal"/>
    <allow receive_type="method_return"/>
    <allow send_destination="org.freedesktop.DBus"/>
  </policy>
  <include>${fromRoot('conf/org.corosync.conf')}</include>
</busconfig>
`
}

export class MessageBus {
  /** The environment with which programs find this bus. */
  readonly env: NodeJS.ProcessEnv
  readonly #spawn: Spawn
  readonly #configFile: string
  #daemon: HostProcess | undefined
  #monitor: HostProcess | undefined

  constructor(spawn: Spawn, directory: string) {
    const socket = join(directory, 'bus')
    this.#spawn = spawn
    this.#configFile = `${socket}.conf`
    this.env = { ...process.env, DBUS_SYSTEM_BUS_ADDRESS: `unix:path=${socket}` }
    writeFileSync(this.#configFile, busConfiguration(socket))
  }

  async start(): Promise<void> {
    const daemon = this.#spawn('dbus-daemon', [
      `--config-file=${this.#configFile}`,
      '--nofork',
      '--nopidfile',
      '--print-address',
    ])
    this.#daemon = daemon
    await until(
      'a message bus',
      START_MS,
      () => daemon.stdout || undefined,
      () => daemon.stderr,
    )
    const monitor = this.#spawn('stdbuf', ['-oL', 'dbus-monitor', '--system'], this.env)
    this.#monitor = monitor
    // The first message to a monitor is NameLost, which shows that it is ready.
    await until(
      'its monitor',
      START_MS,
      () => monitor.stdout.includes('NameLost') || undefined,
      () => monitor.stderr,
    )
  }

  /**
   * Signals of the cluster, one list per sender, in the order in which these began: `QuorumStateChange node1 1
   * quorate`.
   */
  signals(): readonly (readonly string[])[] {
    const senders = new Map<string, string[]>()
    for (const message of (this.#monitor?.stdout ?? '').split(/^(?=\S)/m)) {
      const [head = '', ...values] = message.trimEnd().split('\n')
      const [, sender = '', member] =
        /^signal .*sender=(\S+) .*path=\/org\/corosync; interface=org\.corosync; member=(\w+)$/.exec(head) ?? []
      if (member === undefined) continue
      const texts = values.map(value => value.trim().replace(/^(?:string "(.*)"|uint32 (\d+))$/, '$1$2'))
      senders.set(sender, [...(senders.get(sender) ?? []), [member, ...texts].join(' ')])
    }
    return [...senders.values()]
  }

  /** Freezes or resumes the bus. */
  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#daemon?.signal(signal)
  }

  async stop(): Promise<void> {
    await this.#daemon?.stop()
    await this.#monitor?.exited
  }
}

/** SNMPv2-SMI and others that ours imports; Debian has them in no free package. */
export const STANDARD_MIBS = fromRoot('node_modules/net-snmp/lib/mibs')

export class TrapManager {
  readonly #daemon: HostProcess

  private constructor(daemon: HostProcess) {
    this.#daemon = daemon
  }

  /** Listens at localhost, port 162. */
  static async start(spawn: Spawn, directory: string): Promise<TrapManager> {
    const state = join(directory, 'snmp')
    mkdirSync(state)
    const configFile = join(state, 'snmptrapd.conf')
    writeFileSync(configFile, 'disableAuthorization yes\n')
    const daemon = spawn(
      'snmptrapd',
      // In the foreground, to stdout, reading this file alone. Per trap who sent it, and all objects.
      ['-f', '-Lo', '-C', '-c', configFile, '-M', `${STANDARD_MIBS}:${fromRoot('conf')}`, '-m', 'COROSYNC-MIB'].concat([
        '-n',
        '-F',
        '%P|%v\\n',
        'udp:127.0.0.1:162',
      ]),
      { ...process.env, SNMP_PERSISTENT_DIR: state },
    )
    await until(
      'a manager of traps',
      START_MS,
      () => daemon.stdout.includes('NET-SNMP') || undefined,
      () => daemon.stderr,
    )
    return new TrapManager(daemon)
  }

  /**
   * The traps, with the names of our MIB and without the common fields: `QuorumStatus NodeName=node1 NodeID=1
   * QuorumStatus=quorate`.
   */
  traps(community: string): readonly string[] {
    return this.#daemon.stdout.split('\n').flatMap(line => {
      const [sender = '', objects = ''] = line.split('|')
      if (!sender.endsWith(` community ${community}`)) return []
      const [, trap = '', ...values] = objects.split('\t')
      const name = /OID: COROSYNC-MIB::corosyncNotices(\w+)$/.exec(trap)?.[1] ?? trap
      const texts = values.map(value => value.replace(/^COROSYNC-MIB::corosyncObjects(\w+) = \w+: "?(.*?)"?$/, '$1=$2'))
      return [[name, ...texts].join(' ')]
    })
  }
}
