// Replicas that acknowledge on commit, in random histories: nothing committed is lost, and every kind of event occurs.
// replica-rules/ shows what breaks without each rule.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { countHistory, createReplicaCounts, HISTORY_KINDS } from '../../src/sim/replicas/campaign.js'
import { REPLICA_SIGHTS } from '../../src/sim/replicas/checker.js'

const HISTORIES = 50

describe('replicas that answer when committed', () => {
  it('have one history, and continue when all is repaired', () => {
    const counts = createReplicaCounts(HISTORY_KINDS.replicas)
    const faults: string[] = []
    for (let seed = 1; seed <= HISTORIES; seed++) {
      const fault = countHistory(HISTORY_KINDS.replicas.run(seed), counts)
      if (fault !== undefined) faults.push(fault)
    }
    assert.deepEqual(faults, [])
    for (const sight of REPLICA_SIGHTS) assert.ok(counts.sights[sight]! > 0, `no history with: ${sight}`)
    assert.ok(counts.answers > 50 * HISTORIES, `${counts.answers} answers`)
  })
})
