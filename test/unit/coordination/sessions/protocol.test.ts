import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { batchDelayMs, heartbeatLeadMs, isPreferredBatch } from '../../../../src/coordination/sessions/protocol.js'

describe('the next batch of session heartbeats', () => {
  it('is due at the same time on all servers, and within the 500 ms that clients allow', () => {
    for (const now of [7000, 7001, 7250, 7489]) assert.equal(now + batchDelayMs(now), 7500)
  })

  it('falls on a whole second for a periodic renewal, which is submitted no later than it is due', () => {
    for (let due = 7000; due < 9000; due += 37) {
      const sent = due - heartbeatLeadMs(due)
      assert.ok(sent <= due && sent > due - 1000)
      assert.equal((sent + batchDelayMs(sent)) % 1000, 0)
    }
    assert.deepEqual([6999, 7040, 7499, 7540].map(isPreferredBatch), [true, true, false, false])
  })

  it('is not scheduled immediately if the timer of the previous batch fired early', () => {
    assert.equal(batchDelayMs(7499), 500)
  })
})
