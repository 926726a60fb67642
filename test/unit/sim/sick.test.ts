import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { simulatorStatus } from '../../../src/cli/sim/corosync-sim.js'
import { Checker } from '../../../src/sim/checker/checker.js'
import { SlowRemovalChecker } from '../../../src/sim/checker/slow-removal.js'
import { runSeed } from '../../../src/sim/run.js'
import { generateScenario } from '../../../src/sim/scenario.js'
import { readScenario } from '../../../src/sim/scenario-file.js'

describe('simulator scenarios with unhealthy nodes', () => {
  it('can be stored in a file', () => {
    for (let seed = 1; seed <= 60; seed++) {
      const scenario = generateScenario(seed, { sick: true, removesSlowNodes: true })
      assert.deepEqual(readScenario(JSON.parse(JSON.stringify(scenario))), scenario)
    }
  })

  it('pass all checks, and remove a slow node before the token timeout only with remove_slow_nodes', () => {
    for (const removesSlowNodes of [false, true]) {
      const kinds = new Set<string>()
      const watch = { event: ({ kind }: { kind: string }) => void kinds.add(kind) }
      for (let seed = 1; seed <= 6; seed++) {
        assert.deepEqual(runSeed(seed, { sick: true, nodes: 3, removesSlowNodes }, { watch }).violations, [])
      }
      assert.equal(kinds.has('slowNodeRemoved'), removesSlowNodes)
    }
  })

  it('reject command-line options that would have no effect', async () => {
    for (const [args, message] of [
      ['--remove-slow-nodes', /needs --sick/],
      ['--sick --wire 2.4', /needs the wire of 3/],
      ['--sick --faults loss', /--faults is not an option/],
    ] as const) {
      assert.equal(await simulatorStatus(['run', ...args.split(' ')], text => assert.match(text, message)), 2)
    }
  })
})

describe("the simulator's check that a slow node was rightly removed before the token timeout (L7)", () => {
  const nodeIds = [1, 2, 3, 4]
  const trace = new Checker()
  trace.resume(trace.start(1), { nodeId: 1, seq: 4 }, nodeIds)
  const first = trace.model.processes[0]!
  const scenario = generateScenario(1, { sick: true, nodes: 4, removesSlowNodes: true })
  const checker = (...keepSlowNodes: number[]) =>
    new SlowRemovalChecker({ ...scenario, nodeIds, passive: [], keepSlowNodes })

  it('requires more than half of the nodes to be running', () => {
    const removals = checker()
    assert.equal(removals.check(0, first, [4]), undefined)
    assert.match(removals.check(0, first, [3, 4])!, /without a majority/)
    removals.stopped(0, 3)
    assert.match(removals.check(5000, first, [4])!, /without a majority/)
  })

  it('requires remove_slow_nodes on all members', () => {
    assert.match(checker(3).check(0, first, [4])!, /node 4 lacks the setting/)
  })
})
