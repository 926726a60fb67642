// Replicas that acknowledge on commit, in random histories: nothing committed is lost, and every kind of event occurs.
// replica-rules/ shows what breaks without each rule.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { countHistory, createReplicaCounts, HISTORY_KINDS } from '../../src/sim/replicas/campaign.js'
import { REPLICA_SIGHTS } from '../../src/sim/replicas/checker.js'

/** Together, these reach every kind of event. */
const SEEDS = [1, 4, 7, 10, 11, 14, 17, 18, 19, 20, 21, 22, 23, 24, 29, 30, 31, 32, 35, 38, 40, 44, 46, 47, 48, 166]

describe('replicas that acknowledge writes on commit', () => {
  it('agree on one history under random faults, and make progress once all faults are repaired', () => {
    const counts = createReplicaCounts(HISTORY_KINDS.replicas)
    const faults: string[] = []
    for (const seed of SEEDS) {
      const fault = countHistory(HISTORY_KINDS.replicas.run(seed), counts)
      if (fault !== undefined) faults.push(fault)
    }
    assert.deepEqual(faults, [])
    for (const sight of REPLICA_SIGHTS) assert.ok(counts.sights[sight]! > 0, `no history with: ${sight}`)
    assert.ok(counts.answers > 50 * SEEDS.length, `${counts.answers} answers`)
  })

  for (const [title, seed] of [
    ['lose no log entry when one of two voters restarts with an empty state directory', 695],
    ['lose no entry when the log gets a new identity while the commit index on disk lags', 21532],
    ['continue without a replica whose log comes from an earlier, interrupted cluster bootstrap', 4944],
    ['do not halt on finding a log from an interrupted cluster bootstrap while voters are absent', 8217],
    ['lose no entry that witnesses have committed while a replica was catching up', 5435],
  ] as const) {
    const { replicas } = HISTORY_KINDS
    it(title, () => assert.equal(countHistory(replicas.run(seed), createReplicaCounts(replicas)), undefined))
  }
})
