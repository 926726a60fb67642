import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { batchDelayMs } from '../../../../../src/library/coordination/common/session-protocol.js'

describe('the next batch of heartbeats', () => {
  it('is due at the same time on all servers, and within the 500 ms that clients allow', () => {
    for (const now of [7000, 7001, 7250, 7489]) assert.equal(now + batchDelayMs(now), 7500)
  })

  it('does not follow at once when a timer has fired early', () => {
    assert.equal(batchDelayMs(7499), 500)
  })
})
