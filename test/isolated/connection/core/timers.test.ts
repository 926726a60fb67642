import assert from 'node:assert/strict'
import { it } from 'node:test'
import { afterLongDelay, MAX_TIMER_MS, SYSTEM_TIMERS } from '../../../../src/connection/core/timers.js'

it('a delay longer than the maximum of setTimeout expires on time, unless it is cancelled', t => {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'] })
  const act = t.mock.fn()
  const start = () => afterLongDelay({ ...SYSTEM_TIMERS, now: () => Date.now() }, MAX_TIMER_MS + 10, act)
  const [cancelled] = [start(), start()]
  t.mock.timers.tick(MAX_TIMER_MS)
  cancelled.cancel()
  t.mock.timers.tick(9)
  assert.equal(act.mock.callCount(), 0)
  t.mock.timers.tick(1)
  assert.equal(act.mock.callCount(), 1)
})
