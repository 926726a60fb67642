// The times for which one node waits for joins that another does not send. E1 accepts "in another ring" only then.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { GatherTimes } from '../../../src/sim/checker/gather-times.js'

/** Each period is a node, and the times at which it enters GATHER and COMMIT. */
function timesOf(...periods: [number, number, number?][]) {
  const times = new GatherTimes()
  for (const [nodeId, since, until] of periods) {
    times.observe({ kind: 'totem', nodeId, time: since, event: { kind: 'gatherEntered', reason: 'joinInOperational' } })
    if (until === undefined) continue
    times.observe({ kind: 'totem', nodeId, time: until, event: { kind: 'commitEntered', ring: { nodeId, seq: 4 } } })
  }
  return times
}

describe('the time for which node 2 waits while node 1 sends no joins', () => {
  it('is short if they form a ring together', () => {
    assert.equal(timesOf([1, 100, 600], [2, 101, 602]).longestApartMs(1, 2, 0, 1000), 2)
  })

  it('lasts while node 1 is in another ring, and is not mutual', () => {
    const times = timesOf([1, 100, 200], [1, 700], [2, 100])
    assert.equal(times.longestApartMs(1, 2, 0, 1000), 500)
    assert.equal(times.longestApartMs(2, 1, 0, 1000), 0)
  })

  it('counts only within the given time', () => {
    assert.equal(timesOf([1, 100, 200], [2, 100]).longestApartMs(1, 2, 900, 1000), 100)
    assert.equal(timesOf([1, 100, 200], [2, 100, 800]).longestApartMs(1, 2, 900, 1000), 0)
  })
})
