// Votequorum against the reference model, on random histories; and that the model would notice.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createCounts, runVotequorumSeed } from '../../src/sim/votequorum/campaign.js'
import { SIGHTS } from '../../src/sim/votequorum/run.js'
import { runWholeSeed } from '../../src/sim/votequorum/whole.js'
import { BREAKS, MUTANTS } from '../support/mutants/votequorum-mutants.js'

const HISTORIES = 400
const SCENARIOS = 3
/** A broken service must be detected within this number of histories, or of scenarios. */
const MUTANT_HISTORIES = 3000
const MUTANT_SCENARIOS = 10
/** Where the search starts for defects that few seeds reveal. */
const FIRST_SEEDS: Readonly<Record<string, number>> = {
  'a quorum device that polls too late keeps its vote': 5,
  'the master_wins option of the quorum device is ignored': 196,
  'the window of last_man_standing never ends': 991,
}

describe('votequorum under random event histories', () => {
  it('matches the reference model, with every kind of event covered', () => {
    const counts = createCounts()
    const faults: string[] = []
    for (let seed = 1; seed <= HISTORIES; seed++) {
      const fault = runVotequorumSeed(seed, counts)
      if (fault !== undefined) faults.push(fault)
    }
    assert.deepEqual(faults, [])
    for (const sight of SIGHTS) assert.ok(counts.sights[sight] > 0, `no history with: ${sight}`)
    assert.ok(counts.compared > 20 * HISTORIES, `${counts.compared} answers`)
  })
})

describe('the comparison of simulated votequorum nodes with a reference model', () => {
  const counts = () => ({ compared: 0, requests: 0, quorate: 0 })

  it('finds that both produce the same messages and responses under faults', () => {
    const all = counts()
    const faults: string[] = []
    for (let seed = 1; seed <= SCENARIOS; seed++) faults.push(...runWholeSeed(seed, all).faults)
    assert.deepEqual(faults, [])
    assert.ok(all.compared > 1000 * SCENARIOS, `${all.compared} comparisons`)
    assert.ok(all.requests > 30 * SCENARIOS, `${all.requests} requests`)
    assert.ok(all.quorate > all.compared / 10 && all.quorate < all.compared)
  })

  for (const [name, breaks] of Object.entries(BREAKS)) {
    it(`detects an injected bug in which ${name}`, () => {
      for (let seed = FIRST_SEEDS[name] ?? 1; seed <= MUTANT_SCENARIOS; seed++) {
        if (runWholeSeed(seed, counts(), { breaks }).faults.length > 0) return
      }
      assert.fail(`not found in ${MUTANT_SCENARIOS} scenarios`)
    })
  }
})

describe('the votequorum reference model detects an injected bug in which', () => {
  for (const [name, make] of Object.entries(MUTANTS)) {
    it(name, () => {
      const counts = createCounts()
      for (let seed = FIRST_SEEDS[name] ?? 1; seed <= MUTANT_HISTORIES; seed++) {
        if (runVotequorumSeed(seed, counts, make) !== undefined) return
      }
      assert.fail(`not found in ${MUTANT_HISTORIES} histories`)
    })
  }
})
