import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RetentionStarts } from '../../../../src/coordination/time/retention-starts.js'
import { V0_1_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'

function timed(micros: number): RetentionStarts {
  const starts = new RetentionStarts()
  starts.featureLevelChanged(V0_1_LEVEL)
  starts.advance(micros)
  return starts
}

describe('the start time of an SA Forum retention period', () => {
  it('is the wall-clock time if the period began before the cluster was upgraded', () => {
    const starts = new RetentionStarts()
    starts.begin(1, 10)
    starts.beginStored(2, 20)
    starts.beginStored(3, 0)
    assert.deepEqual([[...starts.since.entries()], starts.expiresAt(2, 1)], [[[2, 20]], undefined])
    starts.featureLevelChanged(V0_1_LEVEL)
    starts.advance(500)
    assert.deepEqual(
      [1, 2, 3].map(id => starts.expiresAt(id, 1)),
      [1010, 1020, 1500],
    )
  })

  it('is taken from the next replicated command if the clock was unknown when the period began', () => {
    const starts = timed(100)
    starts.advance(0)
    starts.beginStored(1, 7)
    starts.advance(100)
    assert.equal(starts.expiresAt(1, 1), undefined)
    starts.reset()
    for (const id of [1, 2]) starts.begin(id, 7)
    starts.advance(100)
    starts.since.set(2, 50)
    assert.equal(starts.expiresAt(1, 1), undefined)
    starts.advance(900)
    assert.deepEqual(
      [1, 2].map(id => starts.expiresAt(id, 1)),
      [1900, 1050],
    )
    starts.end(1)
    assert.deepEqual([...starts.since.entries()], [[2, 50]])
  })

  it("is taken from the new cluster's clock if the restore of a backup starts the period", () => {
    const starts = timed(100)
    starts.prepareRestore()
    starts.beginStored(1, 0)
    starts.advance(900)
    assert.equal(starts.expiresAt(1, 1), 1900)
  })
})
