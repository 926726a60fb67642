// Timers of the availability manager, as an agent watches them.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SYSTEM_HOST } from '../../../../src/failover/agent/host/system-host.js'
import { ManagerTimers } from '../../../../src/failover/agent/manager-timers.js'
import type { AmfCommand } from '../../../../src/failover/manager/manager.js'

describe('the timers of the availability manager', () => {
  it('resubmit their expiry command after a failed commit, until they are cancelled', async t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const told: AmfCommand[] = []
    let isCutOff = true
    const timers = new ManagerTimers(SYSTEM_HOST, async command => {
      told.push(command)
      if (isCutOff) throw new Error('no majority')
    })
    const pass = async (ms: number) => {
      t.mock.timers.tick(ms)
      await new Promise(resolve => setImmediate(resolve))
    }
    timers.review([{ number: 1, ms: 500 }])
    await pass(300)
    // The timer keeps running when others are added.
    timers.review([
      { number: 1, ms: 500 },
      { number: 2, ms: 500 },
    ])
    await pass(200)
    assert.deepEqual(told, [{ do: 'time', number: 1 }])
    isCutOff = false
    timers.review([{ number: 1, ms: 500 }])
    await pass(1000)
    assert.deepEqual(told.slice(1), [{ do: 'time', number: 1 }])
    timers.review([])
    await pass(10_000)
    assert.equal(told.length, 2)
  })
})
