// A process that starts a child, prints the id of its guard, and waits to be killed. Environment: LEASE_MS, how long
// the child may run after SIGUSR2; AWAKE_MS, after which this process counts as hung; LAST_COMMAND, a script to run at
// the end. SIGUSR2 sets the deadlines and freezes this process.

import { ProcessGroup } from '../../../src/failover/agent/guard/process-group.js'
import { guardOf } from '../../../src/failover/agent/guard/process-guard.js'
import { SYSTEM_HOST } from '../../../src/failover/agent/host/system-host.js'
import { hostClock } from '../../../src/failover/agent/processes/host-clock.js'
import { WAIT_MS } from '../processes/eventually.js'
import { STATES } from './component-states.js'

const [path = '', ...words] = process.argv.slice(2)
const { LEASE_MS, AWAKE_MS, LAST_COMMAND, PATH = '' } = process.env
const group = new ProcessGroup(SYSTEM_HOST, { path, arguments: words, environment: { PATH } })
group.ended.then(outcome => console.log(`ended: ${outcome}`))
process.on('SIGUSR2', () => {
  const expired = () => console.log('the guard reports the expiry')
  if (LEASE_MS !== undefined) guardOf(SYSTEM_HOST).guardUntil('test', hostClock() + Number(LEASE_MS), expired)
  if (AWAKE_MS !== undefined) guardOf(SYSTEM_HOST).killUnlessAwake(hostClock() + Number(AWAKE_MS))
  process.kill(process.pid, 'SIGSTOP')
})
if (LAST_COMMAND !== undefined) {
  const command = { path: '/bin/sh', arguments: ['-c', LAST_COMMAND], environment: { PATH }, timeoutMs: WAIT_MS }
  guardOf(SYSTEM_HOST).keepCleanup('test', {
    component: 'c',
    unit: 'u',
    command,
    isStopCommand: false,
    state: STATES.running,
  })
}
process.stdin.resume()
setInterval(() => {}, 1000)
console.log(`started; guard ${guardOf(SYSTEM_HOST).name}`)
