// The scenario of corosync-node.service: the commands of the how-to, a reboot, a crash and a hang.

import assert from 'node:assert/strict'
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

export const standalone: Scenario = async ({ guest }, passed) => {
  const untilReady = (): Promise<void> => guest.until(`${show('StatusText')} | grep -x Ready`)
  const hasData = async (): Promise<void> => {
    await untilReady()
    await guest.until(`${TOOL} get settings mode | grep -w on`)
  }
  assert.equal(await guest.run(show('UnitFileState')), 'disabled')
  await guest.run(step('unit-secrets').replace(OTHER_HOSTS, '') + step('unit'))
  await guest.until(`${show('StatusText')} | grep '^Not ready'`)
  passed(`without its peers, the unit is active, with the status "${await guest.run(show('StatusText'))}"`)

  await guest.run(`systemctl stop corosync-node; rm -r /var/lib/corosync-node
    sed -i 's/${OTHER_HOSTS}//' ${ENVIRONMENT}; systemctl start corosync-node`)
  await untilReady()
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
  await hasData()
  assert.equal(await guest.run(show('NRestarts')), '0')
  passed('after a reboot, it starts by itself, and has its data')

  await guest.run(`echo COROSYNC_ENGINE=portable >>${ENVIRONMENT}; kill -KILL ${PID}`)
  await guest.until(`${show('NRestarts')} | grep -x 1`)
  await hasData()
  await guest.run(`systemctl is-active corosync-node; ! grep koffi /proc/${PID}/maps`)
  const heartbeat = show('WatchdogTimestampMonotonic')
  await guest.until(`test $(${heartbeat}) -gt ${await guest.run(heartbeat)}`)
  assert.equal(await guest.run(show('NRestarts')), '1')
  passed('after kill -9, it is restarted; without native code, it reports readiness and feeds the watchdog')

  await guest.run(`kill -STOP ${PID}`)
  await guest.until(`${show('NRestarts')} | grep -x 2`)
  await hasData()
  assert.equal(await guest.run(`systemctl stop corosync-node; ${show('Result')}`), 'success')
  passed('the watchdog replaces a frozen node, and a stop succeeds')
  guest.powerOff()
  await guest.waitFor('the power to go off', () => !guest.isRunning)
}
