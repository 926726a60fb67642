// The cluster of docs/how-to/floating-address.md on a testbed, with the files and commands of that page. An observer
// outside the cluster looks at the kernels of the hosts, and notes when two of them have the floating address.

import assert from 'node:assert/strict'
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { PowerSwitches } from '../testbed/power-switches.js'
import { type CommandResult, type Host, type HostProcess, Testbed, until } from '../testbed/testbed.js'
import { exampleOf } from '../tools/page-examples.js'
import { hasAddress, Observer } from './observer.js'

const PAGE = 'docs/how-to/floating-address.md'
const BIN = fileURLToPath(new URL('../../../../bin', import.meta.url))
export const ADDRESS = '10.77.0.100'
const ARBITER = 3
export const CLIENT = 4
const REQUEST_PAUSE_MS = 200
const WAIT_MS = 180_000
const IPADDR2 = '/usr/lib/ocf/resource.d/heartbeat/IPaddr2'

/** `two_node` is not on the page: it has two nodes, and no third host. */
export type SiteKind = 'three nodes' | 'quorum device' | 'two_node'
export type ProcessRole = 'component' | 'guard' | 'keeper' | 'agent' | 'daemon'

export interface Workload {
  /** The name of a process that may exist on only one host. A hot standby has none. */
  readonly processName?: string
  /** The pgrep arguments that find the server, if it has no such name. */
  readonly pattern?: string
  /** Another guide, whose corosync.conf the nodes get. */
  readonly page?: string
  readonly needsCoordinationServer?: boolean
  readonly mountPoint?: string
  /** The components for amf.conf, given the lines that define the address. Otherwise `install` writes the file. */
  components?(address: string): string
  install?(site: RedisSite): Promise<void>
  /** Resolves with true if a client gets a reply. */
  request(site: RedisSite): Promise<boolean>
}

export const REDIS: Workload = {
  processName: 'redis-server',
  components: address => /component = .*}(?=\s*})/s.exec(example('service'))![0].replace(/address = .*/, address),
  async request(site) {
    const ping = `ip neigh flush to ${ADDRESS}; REDISCLI_AUTH=change-me timeout 1 redis-cli -h ${ADDRESS} ping`
    return (await site.host(CLIENT).run('sh', ['-c', ping])).stdout === 'PONG\n'
  },
}

export interface SiteOptions {
  /** The server, by default Redis. If it is given, the observer watches its processes and its mount too. */
  readonly workload?: Workload
  readonly statusListen?: string
  /** Replaces the start of our daemon on a host that is powered on. */
  readonly boot?: (host: Host) => void
  /** Replaces the line of the page that defines the address. */
  readonly address?: string
  /** The ring uses eth1, so that eth0 is a public interface. */
  readonly hasRingNetwork?: boolean
  /** By default, the token timeout is longer than on the page, because the machine may be starved. */
  readonly hasPageTimeouts?: boolean
  /** The folder with the daemon and the tools of another release. */
  readonly bin?: string
}

/** An `address` with which `breakStop` works. */
export const AGENT_ADDRESS = `ocf = heartbeat:IPaddr2 ip=${ADDRESS} cidr_netmask=24\nstop_timeout = 3000`

/** The pgrep arguments that find each role. */
const ROLES: Readonly<Record<Exclude<ProcessRole, 'component'>, string>> = {
  guard: "-f '[g]uard-program'",
  keeper: "-f '[a]ddress-keeper-program'",
  agent: '-x corosync-amf',
  daemon: '-x corosync',
}

/** The testbed has other addresses than the page. */
function example(name: string, page = PAGE): string {
  return exampleOf(page, name).replaceAll('192.0.2.', '10.77.0.')
}

export class RedisSite {
  readonly testbed: Testbed
  readonly power: PowerSwitches
  readonly kind: SiteKind
  readonly nodes: readonly number[]
  readonly observer: Observer
  readonly coordinationServers: Map<number, HostProcess> = new Map()
  readonly #devices = new Map<number, HostProcess>()
  readonly #options: SiteOptions
  readonly #workload: Workload

  static async create(kind: SiteKind, options: SiteOptions = {}): Promise<RedisSite> {
    const site = new RedisSite(
      await Testbed.create({ hosts: CLIENT, links: options.hasRingNetwork ? 2 : 1 }),
      kind,
      options,
    )
    await site.#configure().catch(async error => {
      await site.down()
      throw error
    })
    return site
  }

  private constructor(testbed: Testbed, kind: SiteKind, options: SiteOptions) {
    this.#options = options
    this.testbed = testbed
    this.kind = kind
    this.nodes = kind === 'three nodes' ? [1, 2, 3] : [1, 2]
    this.power = new PowerSwitches(testbed, options.boot ?? (host => this.startMissing(host.index)))
    this.#workload = options.workload ?? REDIS
    const { processName, mountPoint } = options.workload ?? {}
    this.observer = new Observer(
      this.nodes.map(node => this.host(node)),
      { address: ADDRESS, processName, mountPoint },
    )
  }

  async #configure(): Promise<void> {
    let conf = example('three-nodes', this.#workload.page)
    if (!this.#options.hasPageTimeouts) conf = conf.replace(/token: \d+\s+token_coefficient: 0/, 'token: 1000')
    if (this.#options.hasRingNetwork) conf = conf.replaceAll('10.77.0.', '10.77.1.')
    if (this.kind !== 'three nodes') {
      const quorum =
        this.kind === 'two_node' ? 'quorum {\nprovider: corosync_votequorum\ntwo_node: 1\n}\n' : example('device')
      conf = conf.replace(/ +node {\n +nodeid: 3\n[^}]*}\n/, '').replace(/^quorum {\n[^}]*}\n/m, quorum)
    }
    for (const node of this.nodes) {
      const { directory, logFile } = this.host(node)
      const logging = `logging {\nto_stderr: no\nto_syslog: no\nto_logfile: yes\nlogfile: ${logFile}\ntimestamp: hires\n}\n`
      const status = this.#options.statusListen ? `status_listen: ${this.#options.statusListen}\n` : ''
      // Several hosts share the machine's cores.
      this.#write(
        node,
        'corosync/corosync.conf',
        `${conf}${logging}system {\nsched_rr: no\nmove_to_root_cgroup: no\n${status}}\n`,
      )
      this.#write(node, 'redis/cache.conf', example('redis'))
      await this.sh(node, `for each in corosync redis; do mount --bind ${directory}/etc/$each /etc/$each; done`)
    }
    await this.sh(1, example('key'))
    for (const node of this.nodes.slice(1))
      copyFileSync(this.#path(1, 'corosync/authkey'), this.#path(node, 'corosync/authkey'))
    this.describe()
  }

  get #bin(): string {
    return this.#options.bin ?? BIN
  }

  #path(node: number, file: string): string {
    return join(this.host(node).directory, 'etc', file)
  }

  #write(node: number, file: string, text: string, mode = 0o644): void {
    mkdirSync(join(this.#path(node, file), '..'), { recursive: true })
    writeFileSync(this.#path(node, file), text, { mode })
  }

  /** Writes amf.conf on all nodes: the service of the page, followed by `more`. */
  describe(more = ''): void {
    const service = example('service')
      .replace(/address = .*/, this.#options.address ?? '$&')
      .replace('n1 n2 n3', this.nodes.map(node => `n${node}`).join(' '))
    // As the page says, fence agents replace the declaration.
    this.writeModel((more.includes('fence = ') ? service.replace('fencing = none\n', '') : service) + more)
  }

  writeModel(text: string): void {
    for (const node of this.nodes) this.#write(node, 'corosync/amf.conf', text)
  }

  /** The fence block of the page for every node. */
  get fencing(): string {
    const blocks = this.nodes.map(node => {
      this.#write(node, 'corosync/ipmi-password', '#!/bin/sh\necho secret\n', 0o700)
      const standIn = `ip=198.51.100.${node} ipmitool_path=${this.power.ipmitool} power_wait=0`
      return example('fence').replace('n1', `n${node}`).replace('ip=198.51.100.1', standIn)
    })
    return blocks.join('')
  }

  host(index: number): Host {
    return this.testbed.host(index)
  }

  /** Runs shell commands with our tools first in the PATH, and asserts that they succeed. */
  async sh(node: number, script: string): Promise<CommandResult> {
    const result = await this.host(node).run('sh', ['-ec', `PATH=${this.#bin}:$PATH\n${script}`], WAIT_MS)
    assert.equal(result.code, 0, `${script}\n${result.stdout}${result.stderr}`)
    return result
  }

  /** The commands of the page with that tag. */
  runExample(node: number, name: string): Promise<CommandResult> {
    return this.sh(node, example(name))
  }

  start(): void {
    if (this.kind === 'quorum device') this.host(ARBITER).spawn('corosync-qnetd', ['-f', '-s', 'off'])
    for (const node of this.nodes) this.startMissing(node)
  }

  /** Starts missing processes, as a service manager does at boot and after a crash. */
  startMissing(node: number): void {
    const host = this.host(node)
    if (!this.power.isOn(node)) return
    // The daemon's agent and guard may outlive it, and keep its pipes open.
    const isRunning = host.daemon?.child.exitCode === null && host.daemon.child.signalCode === null
    if (!isRunning) host.daemon = host.spawn(process.execPath, [join(this.#bin, 'corosync'), '-f'])
    if (this.#workload.needsCoordinationServer && !this.coordinationServers.get(node)?.running) {
      const command = [join(this.#bin, 'corosync-services'), 'serve']
      this.coordinationServers.set(node, host.spawn(process.execPath, command))
    }
    if (this.kind !== 'quorum device' || this.#devices.get(node)?.running) return
    const script = 'mkdir -p /run/corosync-qdevice; while :; do corosync-qdevice -f; sleep 0.5; done'
    this.#devices.set(node, host.spawn('sh', ['-c', script]))
  }

  /** One command signals all of them, inside the host's own process namespace. */
  async signal(node: number, signals: Partial<Record<ProcessRole, 'KILL' | 'STOP'>>): Promise<void> {
    const roles = Object.keys(signals) as ProcessRole[]
    const patterns = { ...ROLES, component: this.#serverPattern }
    const find = roles.map(role => `${role}=$(pgrep ${patterns[role]}) || ${role === 'component' ? ':' : 'exit 1'}`)
    const killed = roles.filter(role => signals[role] === 'KILL')
    const kill = (signal: string, some: readonly string[]) =>
      `kill -${signal} ${some.map(role => `$${role}`).join(' ')}`
    // A standby has no component, so there may be nothing to signal.
    await this.sh(node, [...find, `${kill('STOP', roles)} || :`, `${kill('KILL', killed)} || :`].join('\n'))
    // The daemon's wrapper was stopped too, and must resume to reap it.
    if (signals.daemon === 'KILL') this.host(node).daemon?.child.kill('SIGCONT')
  }

  get #serverPattern(): string {
    return this.#workload.pattern ?? `-x ${this.#workload.processName}`
  }

  /** Freezes every process in the host's own process namespace. Unlike a paused machine, its kernel keeps running. */
  async pause(node: number): Promise<void> {
    await this.sh(node, 'kill -STOP -1')
  }

  async thaw(node: number): Promise<void> {
    await this.host(node).run('kill', ['-CONT', '-1'])
    this.coordinationServers.get(node)?.child.kill('SIGCONT')
    this.host(node).daemon?.child.kill('SIGCONT')
  }

  /** Until the host loses its /run, the stop action of the address fails or hangs. */
  async breakStop(node: number, how: 'fails' | 'hangs' | 'works'): Promise<void> {
    const real = `${this.host(node).directory}/IPaddr2`
    const script = `#!/bin/sh
[ "$1" = stop ] && case $(cat /run/broken-stop 2>/dev/null) in fails) echo 'cannot stop' >&2; exit 1;; hangs) sleep 1000;; esac
exec ${real} "$@"
`
    writeFileSync(`${real}.wrapper`, script, { mode: 0o755 })
    await this.sh(
      node,
      `[ -e ${real} ] || { cp ${IPADDR2} ${real}; mount --bind ${real}.wrapper ${IPADDR2}; }; echo ${how} >/run/broken-stop`,
    )
  }

  get holders(): readonly number[] {
    return this.nodes.filter(node => hasAddress(this.host(node), ADDRESS))
  }

  /** When two hosts were active, and which. */
  get violations(): readonly string[] {
    return this.observer.violations
  }

  /** Resolves with the only host that has the address, when a client gets a reply from the server. */
  serving(isWanted: (node: number) => boolean = () => true, withinMs = WAIT_MS): Promise<number> {
    const look = async (): Promise<number | undefined> => {
      const [holder, another] = this.holders
      if (holder === undefined || another !== undefined || !isWanted(holder)) return undefined
      return (await this.#workload.request(this)) && this.holders.join() === `${holder}` ? holder : undefined
    }
    return until('the server to reply', withinMs, look, () => this.logs(), REQUEST_PAUSE_MS)
  }

  /** The process id of the server, or '' if it does not run. */
  async serverOf(node: number): Promise<string> {
    return (await this.host(node).run('sh', ['-c', `exec pgrep -o ${this.#serverPattern}`], WAIT_MS)).stdout
  }

  /** Resolves when every node can take over. */
  async whole(): Promise<void> {
    let seen = ''
    const look = async (): Promise<true | undefined> => {
      const { code, stdout, stderr } = await this.host(this.nodes.at(-1)!).run(join(this.#bin, 'corosync-amf'), [
        '--json',
      ])
      seen = stderr
      const [application] = code === 0 ? JSON.parse(stdout).applications : []
      const units: { readiness: string }[] = application?.groups[0].units ?? []
      const isReady = units.filter(({ readiness }) => readiness === 'in_service').length === this.nodes.length
      return (
        (isReady && application.instances[0].assignment === 'fully_assigned' && (await this.haveVotes())) || undefined
      )
    }
    await until('all nodes to be ready', WAIT_MS, look, () => `${seen}\n${this.logs()}`, 500)
  }

  async haveVotes(): Promise<boolean> {
    if (this.kind !== 'quorum device') return true
    const results = await Promise.all(this.nodes.map(node => this.host(node).run('corosync-quorumtool', ['-s'])))
    return results.every(({ stdout }) => /Total votes: +3/.test(stdout))
  }

  logs(length = 2500): string {
    return this.nodes.map(node => `--- n${node}\n${this.host(node).log().slice(-length)}`).join('\n')
  }

  async down(): Promise<void> {
    this.observer.close()
    await this.power.close()
    for (const node of this.nodes) this.host(node).daemon?.child.kill('SIGCONT')
    for (const { child } of this.coordinationServers.values()) child.kill('SIGCONT')
    await this.testbed.down()
  }
}
