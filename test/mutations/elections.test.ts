// The search of elections on the shipped code, and on mutants of it. Its work is fixed, and does not depend on time.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BROKEN_CLEAN_STOP_RULES } from '../sim/replica-rules/clean-stop-rules.js'
import { BROKEN_DIRECT_REPORT_RULES } from '../sim/replica-rules/direct-report-rules.js'
import { BROKEN_DIVERGENCE_RULES } from '../sim/replica-rules/divergence-rules.js'
import { ANY_REPLICA_OPENS, BROKEN_JOINING_RULES } from '../sim/replica-rules/joining-rules.js'
import { BROKEN_LEADER_RULES } from '../sim/replica-rules/leader-rules.js'
import { BROKEN_SCENARIO_RULES } from '../sim/replica-rules/scenario-rules.js'
import { mutate } from '../support/mutants/mutate.js'
import { Violation } from '../support/replication/search/checker.js'
import { CLEAN_STOP_HISTORIES } from '../support/replication/search/clean-stop-histories.js'
import { Setup } from '../support/replication/search/cluster.js'
import { loadCode } from '../support/replication/search/code.js'
import { DIRECT_REPORT_HISTORIES } from '../support/replication/search/direct-report-histories.js'
import { DIVERGENCE_HISTORIES, playMixedDisks } from '../support/replication/search/divergence-histories.js'
import { JOINING_HISTORIES } from '../support/replication/search/histories.js'
import { LEADER_HISTORIES } from '../support/replication/search/leader-histories.js'
import { MODES, onFiveNodes } from '../support/replication/search/modes.js'
import { searchSeeds } from '../support/replication/search/plan.js'
import { searchMutants } from '../support/replication/search/rules.js'
import { SCENARIO_MODES } from '../support/replication/search/scenarios/modes.js'
import { replay, search } from '../support/replication/search/systematic.js'

const SEEDS = 100
const SCENARIO_SEEDS = 20
/** Each of these mutants takes about one. */
const MUTANT_CPU_SECONDS = 300
const code = await loadCode()

/** The replicas of each mode, for titles. */
const MODE_TITLES: Readonly<Record<string, string>> = {
  memory: 'in-memory replicas',
  durable: 'replicas with disks',
  maps: 'replicas of the key-value store',
  locks: 'replicas of the lock service',
  'c-daemon': 'replicas that run on C daemons',
  quorum: 'replicas that follow the quorum of corosync',
  witness: 'replicas with a witness on node 3',
  voters: 'replicas with disks and a changing set of voters',
  siblings: 'replicas of which two share a node',
  'new-disk': 'replicas of which one may start with an empty disk',
  'two-nodes': 'replicas of which one has no vote',
  'two-node-locks': 'lock service replicas that follow the quorum of corosync',
  'mixed-daemons': 'replicas on a mix of C and TypeScript daemons',
  'c-siblings': 'replicas of which two share a C daemon',
  concurrent: 'replicas that write concurrently',
  'memory-voters': 'in-memory replicas with a changing set of voters',
  'first-witness': 'replicas with a witness on node 1',
  'closing-locks': 'lock service replicas that may all close at once',
  'direct-maps': 'replicas of the key-value store',
  'direct-locks': 'replicas of the lock service',
  'direct-quorum': 'replicas that follow the quorum of corosync',
  'direct-two-nodes': 'replicas of which one has no vote',
  'direct-voters': 'replicas with a changing set of voters',
  'direct-new-disk': 'replicas of which one may start with an empty disk',
}

for (const [name, mode] of Object.entries(MODES)) {
  const direct = mode.usesDirectReports ? ' on the fast path' : ''
  describe(`leader election among ${MODE_TITLES[name] ?? name}${direct} is safe and completes`, () => {
    const starting = mode.hasDisks ? 'restarted' : 'new'
    const searches = [
      ['after any single fault', 'running', { faults: 1 }],
      [`for every start order of a ${starting} cluster's nodes, even if one stalls`, starting, { stalls: 1 }],
    ] as const
    // Without a write, direct reports change nothing.
    for (const [words, start, bounds] of mode.usesDirectReports ? [] : searches) {
      it(words, () => {
        const { violation, isComplete, messages, commits } = search(new Setup(mode, [code], true), start, bounds)
        assert.equal(violation, undefined)
        assert.ok(isComplete && commits > 0 && messages.OPEN! > 0 && (messages.MARKER ?? messages.CATCH_UP)! > 0)
      })
    }

    it(`in ${SEEDS} random event schedules, in small and larger clusters`, () => {
      assert.equal(searchSeeds(mode, [code], 1, SEEDS), undefined)
    })
  })
}

describe(`the promises of the manual hold in ${SCENARIO_SEEDS} random event schedules`, () => {
  for (const [name, mode] of Object.entries(SCENARIO_MODES))
    it(`of the mode '${name}'`, () => assert.equal(searchSeeds(mode, [code], 1, SCENARIO_SEEDS), undefined))
})

describe('a scenario of the search detects an injected bug in which', () => {
  for (const { words, mode: name, firstSeed, change } of BROKEN_SCENARIO_RULES) {
    it(words, async () => {
      const mode = SCENARIO_MODES[name]!
      const finding = searchSeeds(mode, [await loadCode(undefined, mutate(change))], firstSeed, 2000)
      assert.ok(finding)
      assert.equal(searchSeeds(mode, [code], Number(finding.history), 1), undefined)
    })
  }
})

describe('replicas that send storage acknowledgements directly to each other stay safe and become ready', () => {
  it('after one faulty acknowledgement, or the loss of a node or the ring, during a write', () => {
    const mode = { ...MODES['direct-maps'], faults: /^direct|power 1|123 lost/ }
    const { violation, isComplete, messages } = search(new Setup(mode, [code], true), 'running', {
      faults: 1,
      calls: 1,
    })
    assert.equal(violation, undefined)
    assert.ok(isComplete && messages.DIRECT_STORED! > 0)
  })
})

describe('when replicas start with disks from two unrelated random histories,', () => {
  it('the majority continues, and the other replicas halt and keep their state', () => {
    for (const mode of [MODES.durable, MODES['c-daemon'], onFiveNodes(MODES.maps)])
      for (let seed = 1; seed <= 20; seed++) playMixedDisks(code, mode, seed)
  })
})

describe('with an injected bug that lets any replica open an election term,', () => {
  it('the state-space search finds a term that is opened twice, and can replay the schedule', async () => {
    const mode = MODES.durable!
    const mutant = await loadCode(undefined, mutate(ANY_REPLICA_OPENS))
    const { violation } = search(new Setup(mode, [mutant], true), 'restarted', { stalls: 2, timeouts: 2 })
    assert.match(violation?.text ?? '', /^one opening/)
    assert.equal(replay(mode, [mutant], 'restarted', violation!.history), violation!.text)
    assert.equal(replay(mode, [code], 'restarted', violation!.history), undefined)
  })
})

describe('the state-space search of leader elections', () => {
  for (const [rule, bug] of [
    ['commit-only-safe', 'a command is committed before the other nodes have received it'],
    ['commit-waits-for-disks', 'a durable write is committed before it is on disk'],
    ['promise-on-disk', 'a replica takes part in a term before it has persisted its promise'],
    ['silent-leader-is-replaced', 'a frozen leader is never replaced'],
    ['stop-log-at-gap', 'entries are appended to the log after a gap in the delivered messages'],
  ] as const)
    it(`detects an injected bug in which ${bug}`, async () =>
      assert.ok(await searchMutants([rule], MUTANT_CPU_SECONDS, () => {})))
})

describe('a scripted replication test detects an injected bug in which', () => {
  for (const { words, history, change } of BROKEN_JOINING_RULES) {
    it(words, async () => {
      const mutant = await loadCode(undefined, mutate(change))
      assert.throws(
        () => JOINING_HISTORIES[history](mutant),
        (error: Error) => error instanceof Violation || error.message.startsWith('the replica is'),
      )
    })
  }

  for (const [words, history, change] of BROKEN_LEADER_RULES) {
    it(words, async () => {
      const mutant = await loadCode(undefined, mutate(change))
      assert.throws(
        () => LEADER_HISTORIES[history](mutant),
        (error: Error) => error instanceof Violation || error.name === 'AssertionError',
      )
    })
  }

  for (const [words, history, change] of BROKEN_DIRECT_REPORT_RULES) {
    it(words, async () => {
      const mutant = await loadCode(undefined, mutate(change))
      // The assertion is the script's, or that of a process about reports that may stay unread.
      assert.throws(() => DIRECT_REPORT_HISTORIES[history](mutant), /AssertionError/)
    })
  }

  for (const [words, history, change] of BROKEN_CLEAN_STOP_RULES) {
    it(words, async () => {
      const mutant = await loadCode(undefined, mutate(change))
      assert.throws(() => CLEAN_STOP_HISTORIES[history](mutant), /clean stop: /)
    })
  }

  for (const [words, history, change] of BROKEN_DIVERGENCE_RULES) {
    it(words, async () => {
      const mutant = await loadCode(undefined, mutate(change))
      assert.throws(() => DIVERGENCE_HISTORIES[history](mutant), { name: 'AssertionError', operator: /trictEqual/ })
    })
  }
})
