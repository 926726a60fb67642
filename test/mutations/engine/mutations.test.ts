// Every property can fail: for each there is a deliberately broken engine in which the simulator detects its violation.
// table.ts collects the mutations from the files beside this one.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { set } from '../../support/mutants/edits.js'
import { runMutant } from '../../support/mutants/mutant.js'
import type { MutantFinding } from '../../support/mutants/mutant-worker.js'
import { mutate } from '../../support/mutants/mutate.js'
import type { Mutation } from './mutation.js'
import { SCENARIOS } from './scenarios.js'
import { TABLE } from './table.js'

/** A mutant that runs for longer counts as hung. */
const CPU_LIMIT_MS = 120_000
/** The number of seeds that must violate a property, if `within` allows. */
const SEEDS_CAUGHT = 2

/** The properties that the simulator checks. */
const PROPERTIES =
  'B1 B2 B3 B4 B5 B6 C1 C2 C3 C4 C5 C6 C7 D1 D2 D3 D4 D5 D6 D7 D8 D9 D10 L1 L2 L3 L4 L5 L6 R4 S1 S2 S3 S4 S5 S7 S8 S9 S10 S11 T1 T2 T3 T4 T5 T6 T7'.split(
    ' ',
  )

const SAME_ENGINE: Mutation = {
  property: 'none',
  words: 'nothing is changed but the words',
  on: 'torn',
  within: 10,
  change: set('transitional-senders', '$0.indexOf($1) >= 0'),
}

function scenariosOf({ on, within }: Mutation) {
  return Array.from({ length: within }, (_, index) => SCENARIOS[on](index + 1))
}

function describeFindings(findings: readonly MutantFinding[]): string {
  return findings
    .map(
      ({ seed, violations }) => `seed ${seed}: ${violations.map(violation => violation.property).join() || 'nothing'}`,
    )
    .join('\n')
}

/** Seeds that were run, per scenario: the unbroken engine has to be clean on them. */
const used = new Map<Mutation['on'], number>()

describe('the simulator detects an injected engine bug', { concurrency: 2 }, () => {
  for (const mutation of TABLE) {
    const { property, words, on, within, change } = mutation
    it(`in which ${words} (violates property ${property})`, async () => {
      const until = { property, seeds: Math.min(SEEDS_CAUGHT, within) }
      const task = { mutation: mutate(change), scenarios: scenariosOf(mutation), until }
      const findings = await runMutant(task, CPU_LIMIT_MS)
      used.set(on, Math.max(used.get(on) ?? 0, findings.length))
      const caught = findings.filter(({ violations }) => violations.some(violation => violation.property === property))
      assert.ok(caught.length >= until.seeds, `${property} in ${caught.length}:\n${describeFindings(findings)}`)
    })
  }
})

const SCENARIO_TITLES: Readonly<Record<Mutation['on'], string>> = {
  torn: 'packet loss, partitions and crashes under load',
  groups: 'changing CPG members, partitions and crashes',
  committed: 'replicas that commit through safe delivery during partitions',
  confirmed: 'replicas that commit through explicit acknowledgements during partitions',
  promised: 'safe sends, barriers and receipts on the fast path, with lost packets and ring changes',
  promisedSlowly: 'safe sends, barriers and receipts without the fast path',
  restless: 'partitions during service synchronisation',
  leftBehind: 'one node isolated while the others repeatedly split and merge',
  parted: 'idle nodes that are repeatedly partitioned and merged',
  alone: 'a single node that crashes and restarts',
  idle: 'no traffic and no faults',
  waiting: 'clients that wait for safe delivery on a ring that holds its token',
  deaf: 'a one-way link failure among three nodes',
  deafPair: 'a one-way link failure between two nodes',
  fragments: 'reordered knet fragments and crashes',
  flooded: 'a flood of messages over slow links and a crash',
}

describe('the simulator finds no violation in a correct engine', { concurrency: 2 }, () => {
  it('after a source change that preserves its behaviour', async () => {
    const task = { mutation: mutate(SAME_ENGINE.change), scenarios: scenariosOf(SAME_ENGINE) }
    const findings = await runMutant(task, CPU_LIMIT_MS)
    assert.ok(
      findings.every(({ violations }) => violations.length === 0),
      describeFindings(findings),
    )
  })

  for (const on of Object.keys(SCENARIOS) as Mutation['on'][]) {
    it(`in the mutation test scenario with ${SCENARIO_TITLES[on]}`, async () => {
      const last = used.get(on) ?? 0
      assert.ok(last > 0, 'no mutant has run on it')
      const seeds = Array.from({ length: last }, (_, index) => SCENARIOS[on](index + 1))
      const findings = await runMutant({ scenarios: seeds }, CPU_LIMIT_MS)
      assert.equal(findings.length, last)
      assert.ok(
        findings.every(({ violations }) => violations.length === 0),
        describeFindings(findings),
      )
    })
  }
})

describe('the table of engine mutations', () => {
  it('covers exactly the properties that the simulator checks', () => {
    assert.deepEqual([...new Set(TABLE.map(({ property }) => property))].sort(), [...PROPERTIES].sort())
  })
})
