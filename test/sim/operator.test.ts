// The built-in services under an operator: random histories on the model of a disk and on the real storage code, and
// the scripts. What breaks when a rule is missing: replica-rules/operator-rules.ts.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { countHistory, createReplicaCounts, HISTORY_KINDS } from '../../src/sim/replicas/campaign.js'
import { storm } from '../../src/sim/replicas/operator/operations.js'
import { runOperatorHistory } from '../../src/sim/replicas/operator/run.js'
import { OPERATOR_SCRIPTS, playOperatorScript } from '../support/replication/operator-scripts.js'
import { runOnSickDisks, runOnStorage } from '../support/replication/operator-storage.js'

/** These reach the same source lines and kinds of event as seeds 1 to 60. */
const SEEDS = [
  1, 2, 5, 7, 8, 11, 12, 14, 15, 16, 18, 19, 20, 21, 23, 24, 26, 28, 29, 30, 33, 34, 35, 37, 39, 41, 42, 43, 44, 45, 47,
  50, 53, 56, 58, 60,
]
const STORAGE_HISTORIES = 6
/** The seeds of past faults need ordered reports to repeat their histories. */
const ORDERED = { usesDirectReports: false }

describe('replicas in a simulation of operator actions and faults', () => {
  it('lose writes only where their guarantees allow it, and recover automatically', () => {
    const counts = createReplicaCounts(HISTORY_KINDS.operator)
    for (const seed of SEEDS) assert.equal(countHistory(runOperatorHistory(seed), counts), undefined)
    const sights = [
      'clean rolling restart',
      'killed rolling restart',
      'power cut',
      'upgrade',
      'restore',
      'directory damaged',
      'committed by direct reports',
    ]
    for (const sight of sights) assert.ok(counts.sights[sight]! > 0, `no history with: ${sight}`)
    assert.ok(counts.answers > 20 * SEEDS.length, `${counts.answers} writes`)
  })

  it('keep their durability guarantees on the real storage code, whichever file is damaged', async () => {
    let damaged = 0
    for (let seed = 1; seed <= STORAGE_HISTORIES; seed++) {
      const { fault, sights } = await runOnStorage(seed, {
        plan: { setup: 'durable' },
        *script(operator) {
          yield* operator.recover()
          yield* storm(operator)
          yield* operator.recover()
        },
      })
      assert.equal(fault, undefined)
      if (sights.has('directory damaged')) damaged++
    }
    assert.ok(damaged > 0)
  })

  it('tolerate failing disks', async () => {
    for (let seed = 1; seed <= 2 * STORAGE_HISTORIES; seed++)
      assert.equal((await runOnSickDisks(seed)).fault, undefined)
  })

  it('let the node with the healthy disk keep its vote, even if it reports its status late', async () => {
    assert.equal((await runOnSickDisks(10_958)).fault, undefined)
  })

  it('report exactly which writes were lost after rare sequences of failovers', () => {
    for (const seed of [701, 6893, 7762]) assert.equal(runOperatorHistory(seed, { plan: ORDERED }).fault, undefined)
  })

  it('report a lost write when both sides of a partition have started terms with the same number', () => {
    assert.equal(runOperatorHistory(5773, { plan: { setup: 'both sides', ...ORDERED } }).fault, undefined)
  })

  it('recover when the ring breaks during a failover, or while a replica leaves', async () => {
    for (const seed of [58_157, 83_856]) assert.equal((await runOnStorage(seed, { plan: ORDERED })).fault, undefined)
  })

  it('replay the same history from the same seed', () => {
    const story = () => {
      const lines: string[] = []
      runOperatorHistory(7, { tell: line => lines.push(line) })
      return lines
    }
    assert.deepEqual(story(), story())
  })

  for (const name of Object.keys(OPERATOR_SCRIPTS)) {
    it(`violate no replication guarantee when ${name}`, () => {
      for (const usesDirectReports of [false, true])
        assert.equal(playOperatorScript(name, 1, undefined, usesDirectReports), undefined)
    })
  }
})
