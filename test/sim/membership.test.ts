// Changes of the node list under faults: random histories, and the scripts. What breaks when a rule is missing:
// replica-rules/membership-rules.ts.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { countHistory, createReplicaCounts, HISTORY_KINDS } from '../../src/sim/replicas/campaign.js'
import { runMembershipHistory } from '../../src/sim/replicas/membership/run.js'
import { MEMBERSHIP_SCRIPTS, playMembershipScript } from '../support/replication/membership-scripts.js'

const HISTORIES = 8

describe('a simulated cluster whose node list changes', () => {
  it('loses no write, and converges by itself', async () => {
    const counts = createReplicaCounts(HISTORY_KINDS.membership)
    for (let seed = 1; seed <= HISTORIES; seed++)
      assert.equal(countHistory(await runMembershipHistory(seed), counts), undefined)
    for (const sight of ['add', 'join', 'removal of itself', 'conflict of two changes', 'removed node refused']) {
      assert.ok(counts.sights[sight]! > 0, `no history with: ${sight}`)
    }
  })

  it('replays the same history from the same seed', async () => {
    const story = async () => {
      const lines: string[] = []
      await runMembershipHistory(3, { tell: line => lines.push(line) })
      return lines
    }
    assert.deepEqual(await story(), await story())
  })

  for (const name of Object.keys(MEMBERSHIP_SCRIPTS)) {
    it(`violates no replication guarantee when ${name}`, async () =>
      assert.equal(await playMembershipScript(name, 1), undefined))
  }
})
