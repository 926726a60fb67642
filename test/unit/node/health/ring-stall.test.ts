import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readStallMs } from '../../../../src/node/health/explain/read-stall.js'
import { standingOf, whyUnready } from '../../../../src/node/health/standing.js'
import { STALL_MARGIN_MS } from '../../../../src/runtime/observe/ring-stall.js'
import { SNAPSHOT } from '../../../support/tools/snapshot.js'

describe('a Totem token that does not arrive', () => {
  const HOLD_MS = 11_000
  const stallAt = (ageMs?: number) =>
    readStallMs({
      cmap: { get: async () => ({ type: 'u32', value: HOLD_MS }) },
      stats: { get: async () => (ageMs === undefined ? undefined : { type: 'u64', value: BigInt(ageMs) }) },
    })

  it('counts as a ring stall only after the token hold time of an idle ring', async () => {
    const limit = HOLD_MS + STALL_MARGIN_MS
    assert.equal(await stallAt(limit), undefined)
    assert.equal(await stallAt(limit + 1), limit + 1)
    assert.equal(await stallAt(), undefined)
  })

  it('makes a quorate node unready', () => {
    assert.deepEqual(whyUnready(standingOf(SNAPSHOT), []), [])
    assert.deepEqual(whyUnready(standingOf({ ...SNAPSHOT, stallMs: 15_000 }), []), [
      'the ring is stalled: no token has arrived for 15 s',
    ])
  })
})
