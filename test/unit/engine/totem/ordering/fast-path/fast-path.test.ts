// The fast path on rings in virtual time. Times are in message delays.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FastPathRing } from '../../../../../support/engine/fast-path-ring.js'

describe('a message on an idle ring', () => {
  it('is delivered to its sender after two delays, and is safe after four, at any size', () => {
    for (const size of [2, 3, 5, 9]) {
      const ring = new FastPathRing(size)
      for (const id of ring.ids) {
        ring.submit(id, `m${id}`)
        assert.equal(
          ring.until(() => ring.delivered(id).includes(`m${id}`)),
          2,
        )
        assert.equal(
          ring.until(() => ring.isSafe(id, `m${id}`)),
          2,
        )
        assert.equal(ring.untilSafe(`m${id}`), 1)
      }
      assert.equal(ring.count('orfToken') + ring.count('tokenHoldCancel'), 0)
    }
  })
})
