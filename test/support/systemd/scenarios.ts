// The scenarios of the systemd campaign. Each one reconfigures the node, and reports what it has verified.

import assert from 'node:assert/strict'
import { ADDRESS, DAEMON_PID, GUARD_PID, type GuestNode } from './node.js'
import { RECIPE_SCENARIOS } from './recipes.js'
import { STANDALONE_SCENARIOS } from './standalone.js'

type Passed = (result: string) => void
export type Scenario = (node: GuestNode, passed: Passed) => Promise<void>

const WORKER_PID = 'cat /run/worker.pid'
const HAS_ADDRESS = `ip address | grep -q ${ADDRESS}/`
const STARTS = 'start resource, start backend, start worker'
const STOPS = 'stop worker, stop backend, stop resource'
/** Longer than a new guard needs to start under software emulation. */
const WATCHDOG_SECONDS = 45
const WATCHDOG_STATE = 'cat /sys/class/watchdog/watchdog0/state'
const SCOPE_DROP_IN = '/etc/systemd/system/corosync-amf-.scope.d/memory.conf'

/** A fake pacemakerd that leaves a child behind, and does not notice a crash of the daemon. */
const PACEMAKERD = `#!/bin/sh
trap 'sleep 3; corosync-cfgtool -s && event pacemakerd reaches the daemon; exit' TERM
setsid env -i /bin/sleep 9999 &
event start pacemakerd
wait`

/** Without error_log, nginx keeps its stderr open, and the resource agent's start never ends. */
const NGINX_CONF = `user root;
pid /run/nginx.pid;
error_log /run/nginx.log;
events {}
http {
  server {
    listen 80;
    root /srv/site;
  }
}`

function watchdog(device = '/dev/watchdog'): { amf: string } {
  return { amf: `node = n1 {\nwatchdog = ${device}\nwatchdog_timeout = ${WATCHDOG_SECONDS * 1000}\n}` }
}

function cgroupOf({ guest }: GuestNode, pidCommand: string): Promise<string> {
  return guest.run(`cut -d: -f3 /proc/$(${pidCommand})/cgroup`)
}

async function killDaemon(node: GuestNode): Promise<void> {
  await node.guest.run(HAS_ADDRESS)
  await node.kill(DAEMON_PID)
  await node.guest.until(`! ${GUARD_PID} && systemctl is-failed corosync`)
  await node.guest.run(`test -z "$(ip address | grep ${ADDRESS}/)"`)
}

const scope: Scenario = async (node, passed) => {
  const { guest } = node
  await node.configure(['address', 'resource', 'worker'])
  // Without a limit, the emulated guest would thrash for longer than the lease before the OOM kill.
  await guest.write(SCOPE_DROP_IN, '[Scope]\nMemoryMax=200M')
  await node.start()
  const group = await cgroupOf(node, GUARD_PID)
  assert.match(group, /^\/system.slice\/corosync-amf-.*\.scope$/)
  assert.match(await cgroupOf(node, WORKER_PID), new RegExp(`^${group}/command-`))
  const limits = (path: string): Promise<string> =>
    guest.run(`cd /sys/fs/cgroup${path}; echo $(cat pids.max memory.swap.max)`)
  assert.equal(await limits(group), 'max max')
  assert.match(await limits(await cgroupOf(node, DAEMON_PID)), /^\d+ 0$/)
  passed(`the guard and the components are in ${group}, without the daemon's limits on tasks and swap`)

  await node.journal('^worker on stdout$')
  await node.journal('^worker on stderr$')
  passed('stdout and stderr of a component are in the journal')

  const pids = `${DAEMON_PID}; ${GUARD_PID}; pgrep -f 'corosync-amf [a]gent'`
  const before = await guest.run(pids)
  await guest.run(`rm ${SCOPE_DROP_IN}; grep -v max /sys/fs/cgroup${group}/memory.max; kill -USR1 $(${WORKER_PID})`)
  assert.equal(await node.eventsUntil('start worker'), 'start worker')
  await guest.run(`grep -x 'oom_kill 1' /sys/fs/cgroup${group}/memory.events`)
  assert.equal(await guest.run(pids), before)
  passed('an OOM kill of a component restarts only that component; the daemon, the agent and the guard keep running')

  await killDaemon(node)
  assert.equal(await node.eventsUntil('stop resource'), 'stop worker, stop resource')
  await guest.until(`test ! -e /sys/fs/cgroup${group}`)
  passed('kill -9 of the daemon removes the floating address, and then the scope')
}

const noScope: Scenario = async (node, passed) => {
  const { guest } = node
  await node.configure(['address', 'worker'], { startsPacemaker: true })
  await guest.write('/usr/local/sbin/pacemakerd', PACEMAKERD.replace('env -i', ''))
  await guest.run('chmod -x /usr/bin/systemd-run')
  await node.start()
  await guest.run('pgrep -x pacemakerd')
  await node.journal('components share the limits of corosync.service')
  assert.equal(await cgroupOf(node, GUARD_PID), '/system.slice/corosync.service')
  await killDaemon(node)
  await guest.until('test ! -e /sys/fs/cgroup/system.slice/corosync.service')
  await guest.run('chmod +x /usr/bin/systemd-run; rm /usr/local/sbin/pacemakerd')
  passed('where systemd-run fails, the log says so; kill -9 of the daemon still removes the address and pacemakerd')
}

const pacemaker: Scenario = async (node, passed) => {
  const { guest } = node
  const isEmpty = 'test ! -e /sys/fs/cgroup/system.slice/corosync.service'
  await node.configure(['address', 'worker'], { startsPacemaker: true })
  await guest.write('/usr/local/sbin/pacemakerd', PACEMAKERD)
  assert.match(await node.start(), /start pacemakerd/)
  const { code, output } = await guest.attempt('/usr/lib/corosync-ts/kill-leftovers corosync.service')
  assert.match(`${code} ${output}`, /^1 .*refusing/)
  passed('kill-leftovers refuses to run in another unit')
  await guest.run('systemctl stop corosync')
  await node.eventsUntil('pacemakerd reaches the daemon')
  await guest.until(isEmpty)
  passed('a stand-in for pacemakerd is stopped while the daemon still runs, and the child that it leaves is killed')
  await node.start()
  await guest.run("pgrep -x pacemakerd; pgrep -f '^/bin/sleep 9999'")
  await killDaemon(node)
  await guest.until(isEmpty)
  passed('the stand-in and its child are gone after kill -9 of the daemon')
}

const agents: Scenario = async (node, passed) => {
  const { guest } = node
  const page = 'wget -qO- http://127.0.0.1/'
  await node.configure(['disk', 'nginx', 'worker'])
  await guest.write('/etc/nginx/nginx.conf', NGINX_CONF)
  await guest.run(
    'mkdir -p /srv/site /var/lib/nginx; mount /dev/vdb /srv/site; echo hello >/srv/site/index.html; umount /srv/site',
  )
  await node.start()
  assert.equal(await guest.run(page), 'hello')
  passed('Filesystem mounts a disk, and nginx serves a page from it')
  const faults = { nginx: 'kill -KILL $(pgrep -x nginx)', Filesystem: 'umount /srv/site' }
  for (const [agent, fault] of Object.entries(faults)) {
    await guest.run(fault)
    await node.eventsUntil('start worker')
    await node.journal(`heartbeat/${agent} monitor`)
    assert.equal(await guest.run(page), 'hello')
    passed(`the monitor of ${agent} detects '${fault}', and the page returns`)
  }
  await guest.run('systemctl stop corosync; test -z "$(pgrep -x nginx; findmnt /srv/site)"')
  passed('a stop ends nginx and unmounts the disk')
}

const units: Scenario = async (node, passed) => {
  const { guest } = node
  await node.configure(['resource', 'backend', 'worker'])
  await guest.run('systemctl start backend')
  await node.eventsUntil('start backend')
  assert.equal(await node.start(), `stop backend, ${STARTS}`)
  passed('a unit that already runs is stopped when the agent starts, and then started in its turn')
  await guest.run('systemctl kill --signal=KILL backend')
  assert.match(await node.eventsUntil('start worker'), /^stop backend, (stop worker, )?start backend, start worker$/)
  passed('a killed unit is restarted')
  assert.equal(await node.start('restart'), `${STOPS}, ${STARTS}`)
  passed(`systemctl restart corosync: ${STOPS}, ${STARTS}`)
  await guest.run('systemctl stop corosync')
  assert.equal(await node.eventsUntil('stop resource'), STOPS)
  await guest.until('test -z "$(systemctl list-units --no-legend "corosync-amf-*")"')
  passed(`systemctl stop corosync: ${STOPS}; no transient unit is left`)
}

const shutdown: Scenario = async (node, passed) => {
  const { guest } = node
  await node.configure(['resource', 'backend', 'worker'])
  await node.start()
  guest.send('systemctl --no-block poweroff')
  assert.equal(await node.eventsUntil('stop resource'), STOPS)
  await guest.waitFor('the power to go off', () => !guest.isRunning)
  assert.match(guest.console.join('\n'), /reboot: Power down/)
  passed(`systemctl poweroff: ${STOPS}`)
}

const watchdogKept: Scenario = async (node, passed) => {
  const { guest } = node
  const outlivesTimeout = `sleep ${WATCHDOG_SECONDS + 5}; ${WATCHDOG_STATE}`
  await node.configure(['resource', 'worker'], watchdog('/dev/late-watchdog'))
  await guest.run('systemctl start corosync')
  const error = await node.journal('cannot use the watchdog.*/dev/late-watchdog')
  const { nodes } = JSON.parse((await guest.attempt('corosync-amf --json')).output)
  assert.deepEqual([nodes[0].name, nodes[0].agent], ['n1', undefined])
  await guest.run('test ! -e /run/resource')
  passed(`without its device the node does not join: ${error}`)
  await guest.run('ln -s watchdog /dev/late-watchdog')
  await node.eventsUntil('start worker')
  await node.journal('watchdog /dev/late-watchdog is armed')
  assert.equal(await guest.run(WATCHDOG_STATE), 'active')
  passed('when the device appears, it is armed, and the node joins')
  const [guard, worker] = [await guest.run(GUARD_PID), await guest.run(WORKER_PID)]
  await node.kill(GUARD_PID)
  assert.equal(await guest.run(outlivesTimeout), 'active')
  assert.notEqual(await guest.run(GUARD_PID), guard)
  await guest.run(`kill -0 ${worker}`)
  passed('a killed guard is replaced without a reset, and the components keep running')
  await guest.run('systemctl stop corosync')
  assert.equal(await guest.run(outlivesTimeout), 'inactive')
  passed('a clean stop disarms the device, and the guest outlives its timeout')
  await node.start()
  await node.kill(DAEMON_PID)
  await node.eventsUntil('stop resource')
  await guest.until(`! ${GUARD_PID}`)
  assert.equal(await guest.run(WATCHDOG_STATE), 'inactive')
  passed('after kill -9 of the daemon, the guard stops the components and disarms the device')
}

const maintenance: Scenario = async (node, passed) => {
  const { guest } = node
  const pids = `kill -0 $(${WORKER_PID}); ${WORKER_PID}; systemctl show -p MainPID backend; test -e /run/resource`
  await node.configure(['resource', 'backend', 'worker'], watchdog())
  await node.start()
  await guest.until('corosync-amf maintenance on')
  const before = await guest.run(pids)
  await guest.run('systemctl stop corosync')
  assert.equal(await guest.run(`sleep ${WATCHDOG_SECONDS + 5}; ${pids}`), before)
  passed('in maintenance mode, the components outlive systemctl stop corosync, and the watchdog resets nothing')
  await guest.run('systemctl start corosync')
  await guest.until('corosync-amf maintenance off')
  assert.deepEqual([await guest.run(pids), await guest.run(WATCHDOG_STATE)], [before, 'active'])
  await guest.run('systemctl stop corosync')
  assert.equal(await node.eventsUntil('stop resource'), STOPS)
  await guest.until('test -z "$(systemctl list-units --no-legend "corosync-amf-*")"')
  passed('the next agent adopts them, arms the watchdog, and stops them in order; no scope is left')
}

/** `fault` runs in the stop command, and `trigger` causes the cleanup. */
function watchdogReset(fault: string, trigger: string, result: string): Scenario {
  return async (node, passed) => {
    const { guest } = node
    await node.configure(['resource', 'worker'], watchdog())
    await node.start()
    await guest.run(`echo 'event fault; ${fault}' >/run/fault; ${trigger}`)
    await node.eventsUntil('fault')
    await guest.waitFor('a reset', () => !guest.isRunning)
    const secondsOf = (text: string): number =>
      Number(/[\d.]+/.exec(guest.console.find(line => line.includes(text)) ?? '')?.[0])
    const seconds = secondsOf('softdog: Initiating system reboot') - secondsOf('event: fault')
    assert.ok(seconds > 0, 'the watchdog has not caused the reset')
    passed(`${result} resets the guest after ${seconds.toFixed(0)} s (timeout: ${WATCHDOG_SECONDS} s)`)
  }
}

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  scope,
  'no-scope': noScope,
  pacemaker,
  agents,
  units,
  maintenance,
  ...RECIPE_SCENARIOS,
  shutdown,
  ...STANDALONE_SCENARIOS,
  watchdog: watchdogKept,
  'failing-stop': watchdogReset('exit 1', 'systemctl --no-block stop corosync', 'a failing stop command'),
  'hanging-stop': watchdogReset('sleep infinity', `kill -KILL $(${DAEMON_PID})`, 'a hanging cleanup after kill -9'),
}
