// Rings of several nodes on two networks, with a token that goes round and nothing else.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TokenRing } from '../../../support/engine/redundant-rings.js'

/** The token timeout from which the C engine derives the other timers. */
const TOKEN_TIMEOUT_MS = 1000
const SIZES = [2, 3, 5, 8]
const MODES = ['passive', 'active'] as const

for (const mode of MODES) {
  describe(`a cluster with two redundant rings in ${mode} mode`, () => {
    it('survives the loss of either network, and uses it again when it recovers', () => {
      for (const size of SIZES) {
        const ring = new TokenRing(mode, size)
        ring.pass(1000)
        // In turn, so that each has to carry everything once.
        for (const lost of [1, 0, 1, 0]) {
          ring.lose(lost, 1)
          ring.pass(5000)
          assert.deepEqual(ring.faulty, [lost], `${size} nodes`)
          ring.lose(lost, 0)
          ring.pass(2500)
          assert.deepEqual(ring.faulty, [], `${size} nodes`)
        }
        assert.ok(ring.longestRotationMs < TOKEN_TIMEOUT_MS, `${size} nodes: ${ring.longestRotationMs} ms`)
      }
    })

    it('survives when a single node receives nothing on one network', () => {
      for (const size of SIZES) {
        const ring = new TokenRing(mode, size)
        ring.pass(1000)
        ring.lose(0, 1, 1)
        ring.pass(20_000)
        assert.ok(ring.nodes[1]!.status(0).faulty)
        assert.deepEqual(ring.faulty, [0])
        assert.ok(ring.longestRotationMs < TOKEN_TIMEOUT_MS, `${size} nodes: ${ring.longestRotationMs} ms`)
      }
    })

    it('marks no ring FAULTY for 4 % packet loss on one or both networks', () => {
      for (const rings of [[0], [1], [0, 1]]) {
        const ring = new TokenRing(mode, 3)
        for (const lossy of rings) ring.lose(lossy, 0.04)
        ring.pass(3 * 60_000)
        assert.deepEqual(
          ring.events.filter(({ event }) => event.kind === 'faulty'),
          [],
        )
        assert.ok(ring.visits > 6000, `${ring.visits} visits`)
      }
    })
  })
}
