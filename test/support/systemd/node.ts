// The cluster of one node in the guest of the systemd campaign: its files, and stand-ins for components. These report
// their starts and stops on the console, which outlives a shutdown or a reset.

import type { QemuGuest } from '../qemu/guest.js'

const CURRENT_RING = `totem {
  version: 2
  cluster_name: campaign
  token: 10000
  secauth: off
}
nodelist {
  node {
    name: n1
    nodeid: 1
    ring0_addr: 192.0.2.1
  }
}`
/** The daemon starts Pacemaker only with a file that has no nodelist. */
const PACEMAKER_RING = `totem {
  version: 2
  token: 10000
  secauth: off
  nodeid: 1
  transport: udpu
  interface {
    bindnetaddr: 192.0.2.1
    member {
      memberaddr: 192.0.2.1
    }
  }
}
service {
  name: pacemaker
  ver: 0
}`
const COROSYNC_CONF = `quorum {
  provider: corosync_votequorum
  expected_votes: 1
}
logging {
  to_syslog: yes
}
amf {
  mode: enabled
}`
/** Software emulation is slow. */
export const TIMEOUTS = ['start_timeout = 120000', 'stop_timeout = 120000', 'monitor_timeout = 120000']

const PROGRAMS = {
  event: 'echo "<2>event: $*" >/dev/kmsg',
  // Its stop is slow, so that a component that does not wait for it stops first. SIGUSR1 makes it exhaust the memory.
  worker: `trap 'sleep 3; event stop worker; exit' TERM
trap 'exec tail /dev/zero' USR1
echo worker on stdout; echo worker on stderr >&2; echo $$ >/run/worker.pid; event start worker
sleep infinity & wait`,
  // A component with start and stop commands. /run/fault holds a command that runs at the start of its stop.
  resource: `case $1 in
start) touch /run/resource; event start resource;;
stop) [ ! -e /run/fault ] || . /run/fault; rm -f /run/resource; event stop resource;;
monitor) test -e /run/resource;;
esac`,
}

const BACKEND_UNIT = `[Service]
ExecStart=/bin/sleep infinity
ExecStartPost=/usr/local/bin/event start backend
ExecStopPost=/usr/local/bin/event stop backend`

export const ADDRESS = '192.0.2.100'
export const GUARD_PID = "pgrep -f '/guard-program[.]js'"
export const DAEMON_PID = 'systemctl show --property=MainPID --value corosync'

const COMPONENTS = {
  address: [`ocf = heartbeat:IPaddr2 ip=${ADDRESS} cidr_netmask=24`, 'monitor_interval = 60000'],
  resource: ['start', 'stop', 'monitor'].map(action => `${action} = /usr/local/bin/resource ${action}`),
  backend: ['systemd = backend.service'],
  worker: ['run = /usr/local/bin/worker'],
  disk: ['ocf = heartbeat:Filesystem device=/dev/vdb directory=/srv/site fstype=ext4'],
  nginx: ['ocf = heartbeat:nginx configfile=/etc/nginx/nginx.conf'],
}

export interface NodeSettings {
  /** Lines at the end of amf.conf. */
  readonly amf?: string
  readonly startsPacemaker?: boolean
}

export class GuestNode {
  readonly guest: QemuGuest
  /** The console lines before this one have been taken. */
  #taken = 0

  constructor(guest: QemuGuest) {
    this.guest = guest
  }

  /** Removes what an earlier scenario has left, and writes the files. The daemon is stopped afterwards. */
  async configure(components: readonly (keyof typeof COMPONENTS)[], settings: NodeSettings = {}): Promise<void> {
    const { guest } = this
    const ring = settings.startsPacemaker ? PACEMAKER_RING : CURRENT_RING
    const blocks = components.flatMap(name => [`component = ${name} {`, ...COMPONENTS[name], ...TIMEOUTS, '}'])
    const model = [
      'fencing = none',
      'service = site {',
      'nodes = n1',
      'restarts = 10',
      ...blocks,
      '}',
      settings.amf ?? '',
    ]
    await guest.run('systemctl stop corosync; rm -rf /var/lib/corosync/*; journalctl -q --rotate --vacuum-time=1us')
    for (const [name, text] of Object.entries(PROGRAMS))
      await guest.write(`/usr/local/bin/${name}`, `#!/bin/sh\n${text}`)
    await guest.write('/etc/systemd/system/backend.service', BACKEND_UNIT)
    await guest.write('/etc/corosync/amf.conf', model.join('\n'))
    await guest.write('/etc/corosync/corosync.conf', `${ring}\n${COROSYNC_CONF}`)
    this.#taken = guest.console.length
  }

  /** Waits for that event. Returns the events since the last call, up to and including it. */
  async eventsUntil(last: string): Promise<string> {
    const lines = this.guest.console
    const end = (): number => lines.findIndex((line, i) => i >= this.#taken && line.endsWith(`event: ${last}`)) + 1
    await this.guest.waitFor(`the event '${last}'`, () => end() > 0)
    const events = lines.slice(this.#taken, end()).flatMap(line => /event: (.*)/.exec(line)?.[1] ?? [])
    this.#taken = end()
    return events.join(', ')
  }

  /** Returns the events up to the start of the worker. */
  async start(verb = 'start'): Promise<string> {
    await this.guest.run(`systemctl ${verb} corosync`)
    return this.eventsUntil('start worker')
  }

  /** Waits for a line of the journal that matches, and returns it. */
  async journal(pattern: string): Promise<string> {
    const search = `journalctl -o cat -t corosync | grep -m1 -E '${pattern}'`
    await this.guest.until(search)
    return this.guest.run(search)
  }

  async kill(pidCommand: string): Promise<void> {
    await this.guest.run(`kill -KILL $(${pidCommand})`)
  }
}
