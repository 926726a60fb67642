import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { bestHistory, newProfile } from '../../../../src/replication/primary/ranking.js'
import type { HistoryProfile, NodeReport } from '../../../../src/replication/primary/records.js'

const FLAGS = {
  isDurable: true,
  hasDirectory: true,
  mayHaveRecord: false,
  hasOtherFolder: false,
  canStore: true,
  isLeaving: false,
  forcesRecovery: false,
}

/** The reports of a primary whose root is its lowest id. */
function primary(nodes: readonly number[], profile: Partial<HistoryProfile>, era = 0): readonly NodeReport[] {
  const root = nodes[0]!
  const members = nodes.map(nodeId => ({ nodeId, recordId: nodeId }))
  const history = { root, era, peak: nodes.length, founders: members, last: { number: 1, members }, ambiguous: [] }
  const details = { identities: [], profile: { ...newProfile(root), hasData: true, ...profile } }
  return nodes.map(nodeId => ({ ...FLAGS, nodeId, record: { id: nodeId, history, abandoned: [] }, details }))
}

/** The winner and the histories whose logs it replaces, which must not depend on the order of the reports. */
function outcome(...primaries: readonly (readonly NodeReport[])[]): readonly number[] {
  const [first, second] = [primaries, primaries.toReversed()].map(each => bestHistory(each.flat())!.profile)
  assert.deepEqual(first, second)
  return [first!.root, ...first!.defeated]
}

describe('the ranking of competing primary components', () => {
  it('treats a component recorded by release 0.3.0 as older than any recorded by a later release', () => {
    const stored = primary([1], { isOfOlderRelease: true })
    assert.deepEqual(outcome(stored, primary([2, 3], { ageMs: 1e12 })), [1, 2])
    assert.deepEqual(outcome(stored, primary([2, 3], { isOfOlderRelease: true })), [2, 1])
  })

  it('prefers a component with data to an empty one, even if release 0.3.0 recorded the empty one', () => {
    assert.deepEqual(outcome(primary([1, 2], { isOfOlderRelease: true, hasData: false }), primary([3], {})), [3, 1])
  })

  it('prefers a forcibly recovered component to its predecessor, but not to an unrelated older cluster', () => {
    const forced = primary([3], { origin: 1, ageMs: 10, ancestors: [{ root: 1, number: 1 }] }, 1)
    assert.deepEqual(outcome(primary([1, 2], { ageMs: 99 }), forced), [3])
    assert.deepEqual(outcome(primary([5], { ageMs: 99 }), forced), [5, 1, 3])
  })

  it('prefers a cluster restored from a backup to the old cluster', () => {
    assert.deepEqual(outcome(primary([1, 2], { ageMs: 99 }), primary([3], { restoredAt: 5 })), [3, 1])
  })

  it('prefers a component that kept running to a successor that was attempted but never formed', () => {
    const attempted = primary([3], { origin: 1, ageMs: 99, ancestors: [{ root: 1, number: 1 }] })
    assert.deepEqual(outcome(primary([1, 2], {}), attempted), [1, 3])
  })

  it('keeps the outcome of an earlier ranking even if only the losing component has recorded it', () => {
    const forced = primary([3], { origin: 1, ancestors: [{ root: 1, number: 1 }] }, 1)
    assert.deepEqual(outcome(primary([1, 2], { defeated: [9] }), forced), [3, 9])
  })
})
