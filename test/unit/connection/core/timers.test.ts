// The timers of the system, with a deadline that has already passed.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SYSTEM_TIMERS } from '../../../../src/connection/core/timers.js'

describe('a timer with a negative delay', () => {
  it('fires without a warning of Node.js', async t => {
    const warnings = t.mock.method(process, 'emitWarning', () => {})
    await new Promise<void>(resolve => SYSTEM_TIMERS.after(-3, resolve))
    await SYSTEM_TIMERS.pause(-3)
    assert.equal(warnings.mock.callCount(), 0)
  })
})
