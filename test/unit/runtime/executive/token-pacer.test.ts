import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { QUIET_WRITES, TokenPacer, TRIAL_WRITES } from '../../../../src/runtime/executive/token-pacer.js'

const RECORD = 44
const RECEIPT = 41

describe('the token pacer', () => {
  it('wakes its replica at once while the fast path is on', () => {
    let isOn = false
    const pacer = new TokenPacer(2, { now: () => 0, awaitRequests: () => false, isFastPathOn: () => isOn })
    const order = (nodeId: number, type: number, length: number) => {
      const bytes = Buffer.alloc(56)
      bytes.set([0x52, 0x4d, 2, type])
      bytes.writeDoubleLE(length, 48)
      pacer.ordered(nodeId, bytes, 0, bytes.length)
    }
    pacer.ringChanged([1, 2, 3])
    for (let length = 1; length <= QUIET_WRITES + TRIAL_WRITES; length++) {
      order(1, RECORD, length)
      for (const nodeId of [1, 2, 3]) {
        pacer.tokenCame(0)
        order(nodeId, RECEIPT, length)
      }
    }
    order(1, RECORD, 0)
    assert.deepEqual([pacer.isPacing, pacer.defersWakeUp()], [true, true])
    isOn = true
    assert.deepEqual([pacer.isPacing, pacer.defersWakeUp()], [false, false])
  })
})
