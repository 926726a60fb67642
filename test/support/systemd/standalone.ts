// The scenarios of corosync-node.service: the commands of the how-to, a reboot, a crash and a hang.

import assert from 'node:assert/strict'
import type { QemuGuest } from '../qemu/guest.js'
import { exampleOf } from '../tools/page-examples.js'
import type { Scenario } from './scenarios.js'

/** This guest outlives a reboot, and has more memory than the unit's limit. */
export const STANDALONE_QEMU_OPTIONS = ['-action', 'reboot=reset', '-m', '1536']
const ENVIRONMENT = '/etc/corosync-node/environment'
const OTHER_HOSTS = ',192.0.2.2,192.0.2.3'
const TOOL = 'corosync-services --server /run/corosync-node/corosync-ts.sock'

const step = (name: string): string => exampleOf('docs/how-to/deploy.md', name)
const show = (property: string): string => `systemctl show --value --property=${property} corosync-node`
const PID = `$(${show('MainPID')})`

const untilReady = (guest: QemuGuest): Promise<void> => guest.until(`${show('StatusText')} | grep -x Ready`)

const reboot: Scenario = async ({ guest }, passed) => {
  assert.equal(await guest.run(show('UnitFileState')), 'disabled')
  await guest.run((step('unit-secrets') + step('unit')).replaceAll(OTHER_HOSTS, ''))
  await untilReady(guest)
  await guest.until(`${step('unit-ready')} corosync-services set settings mode on`)
  await guest.run(`wget -qO- http://localhost:8080/readyz; grep koffi /proc/${PID}/maps`)
  assert.equal(await guest.run(`stat -c %U /proc/${PID}`), 'corosync-node')
  assert.equal(await guest.run(`cat /sys/fs/cgroup$(${show('ControlGroup')})/memory.max`), `${2 ** 30}`)
  passed('as a cluster of one, it serves TLS on the native engine, as its own user and within 1 GiB')

  const bootId = (): Promise<string> => guest.run('cat /proc/sys/kernel/random/boot_id')
  const firstBoot = await bootId()
  await guest.run('systemctl add-wants campaign.target multi-user.target')
  guest.send('systemctl --no-block reboot; sleep infinity')
  await guest.waitFor('the reboot', () => guest.console.some(line => line.includes('reboot: Restarting')))
  await guest.reply('the second boot')
  assert.notEqual(await bootId(), firstBoot)
  await untilReady(guest)
  await guest.until(`${TOOL} get settings mode | grep -w on`)
  assert.equal(await guest.run(show('NRestarts')), '0')
  passed('after a reboot, it starts by itself, and has its data')
}

const faults: Scenario = async ({ guest }, passed) => {
  const waitsForPeers = `systemctl is-active corosync-node && ${show('StatusText')} | grep '^Not ready.*nodes 2 3'`
  await guest.run(step('unit-secrets') + step('unit'))
  await guest.until(waitsForPeers)
  passed('without its peers, the unit is active, and its status names them')

  await guest.run(`echo COROSYNC_ENGINE=portable >>${ENVIRONMENT}; kill -KILL ${PID}`)
  await guest.until(`${show('NRestarts')} | grep -x 1`)
  await guest.until(waitsForPeers)
  await guest.run(`! grep koffi /proc/${PID}/maps`)
  const heartbeat = show('WatchdogTimestampMonotonic')
  await guest.until(`test $(${heartbeat}) -gt ${await guest.run(heartbeat)}`)
  assert.equal(await guest.run(show('NRestarts')), '1')
  passed('after kill -9, it is restarted; without native code, it reports readiness and feeds the watchdog')

  await guest.run(`kill -STOP ${PID}`)
  await guest.until(`${show('NRestarts')} | grep -x 2`)
  await guest.until(waitsForPeers)
  assert.equal(await guest.run(`systemctl stop corosync-node; ${show('Result')}`), 'success')
  passed('the watchdog replaces a frozen node, and a stop succeeds')
}

/** Each needs a guest of its own. */
export const STANDALONE_SCENARIOS = { 'node-reboot': reboot, 'node-faults': faults }
