// Lasting cuts (L5): for 50 s, one host does not hear another, or two do not hear each other, while the rest hear all
// hosts. The cluster finds stable rings within the first rounds, keeps them while the cut lasts, and then merges within
// the bounds of L1. All general properties are checked too, including those of messages.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createGeneration3 } from '../../src/base/wire/generation3.js'
import { factoryFor } from '../../src/sim/run.js'
import { generateScenario, type Scenario, SHORT_TIMERS } from '../../src/sim/scenario.js'
import { type RunResult, Simulation } from '../../src/sim/simulation.js'
import { membersAgree } from '../support/testbed/cuts.js'

const FIRST_SEED = 1
/** The seeds per pattern and workload; campaigns use more. */
const SEEDS = Number(process.env.CUT_SEEDS ?? 1)

const WARM_UP_MS = 2000
/** Shorter than the timeout for absent nodes, which expires after 64 rounds (56 s). */
const CUT_MS = 50_000

/** One round: detecting the token loss, and waiting for consensus. */
const ROUND_MS = SHORT_TIMERS.tokenTimeoutMs + SHORT_TIMERS.consensusMs
/** One change removes the unreachable nodes. If the missing messages arrive another way, no change is needed. */
const MAX_CHANGES = 1
/**
 * The deaf host gives up on the other after the first round. If that one is the representative, it waits for a commit
 * token that no node accepts, and gives up on the rest a round later.
 */
const MAX_ROUNDS = 3

type Cut = readonly [from: number, to: number]

/** All cut patterns that differ for membership, given the ring order and the special role of the lowest member. */
function patterns(nodes: number): (readonly Cut[])[] {
  const found: (readonly Cut[])[] = []
  for (let from = 0; from < nodes; from++) {
    for (let to = 0; to < nodes; to++) if (from !== to) found.push([[from, to]])
    for (let to = from + 1; to < nodes; to++) found.push([[from, to], [to, from]]) // biome-ignore format: a pair
  }
  return found
}

function scenarioOf(seed: number, nodes: number, cuts: readonly Cut[], gapMs: number): Scenario {
  const scenario = generateScenario(seed, { nodes, faults: [], engine: 'node' })
  // Vary the token's position at the time of the cut.
  const atMs = WARM_UP_MS + (seed % 100)
  return {
    ...scenario,
    totem: SHORT_TIMERS,
    startMs: scenario.startMs.map(() => 0),
    faults: cuts.map(([from, to]) => ({ atMs, fault: { kind: 'cut', from, to, forMs: CUT_MS } })),
    faultEndMs: atMs + CUT_MS,
    rest: { sinceMs: atMs, withinMs: MAX_ROUNDS * ROUND_MS, changes: MAX_CHANGES },
    settleMs: 6 * ROUND_MS,
    workload: { ...scenario.workload, gapMs, burst: 0, churn: 0, bigMessages: 0 },
  }
}

interface Outcome {
  readonly result: RunResult
  /** Per node: when it changed its configuration, ms since the cut, and its members at the end of the cut. */
  readonly nodes: readonly {
    readonly node: number
    readonly changes: readonly number[]
    readonly members: readonly number[]
  }[]
}

function run(scenario: Scenario): Outcome {
  const { faultEndMs, nodeIds } = scenario
  const nodes = nodeIds.map(node => ({ node, changes: [] as number[], members: [] as readonly number[] }))
  const real = factoryFor(scenario)
  const simulation: Simulation = new Simulation(scenario, {
    factory: (config, services) => {
      const { observer } = services
      const seen = nodes[nodeIds.indexOf(config.nodeId)]!
      return real(config, {
        ...services,
        observer: {
          ...observer,
          configured: change => {
            observer.configured?.(change)
            if (change.kind !== 'regular' || simulation.now >= faultEndMs) return
            seen.members = [...change.members].sort((a, b) => a - b)
            const sinceMs = simulation.now - (faultEndMs - CUT_MS)
            if (sinceMs >= 0) seen.changes.push(sinceMs)
          },
        },
      })
    },
    wire: (_, host) => createGeneration3({ littleEndian: !scenario.bigEndian[host] }),
  })
  return { result: simulation.run(), nodes }
}

/** The two loads take turns, and clusters of five take every fourth pattern, unless CUT_SEEDS asks for more. */
const CLUSTERS: readonly (readonly [nodes: number, load: string, gapMs: number, stride: number, first: number])[] = [
  [3, 'light traffic', 5000, 2, 0],
  [3, 'continuous traffic', 400, 2, 1],
  [5, 'light traffic', 5000, 8, 0],
  [5, 'continuous traffic', 400, 8, 4],
]

for (const [nodes, load, gapMs, stride, first] of CLUSTERS)
  describe(`a cluster of ${nodes} nodes with ${load}`, () => {
    for (const cuts of patterns(nodes).filter((_, i) => SEEDS > 1 || i % stride === first)) {
      const name =
        cuts.length === 1 ? `from host ${cuts[0]!.join(' to host ')}` : `between hosts ${cuts[0]!.join(' and ')}`
      it(`reaches a stable membership while all packets ${name} are dropped`, () => {
        for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
          const { result, nodes: seen } = run(scenarioOf(seed, nodes, cuts, gapMs))
          const story = `seed ${seed}: ${JSON.stringify(seen)}`
          assert.deepEqual(result.violations, [], story)
          assert.ok(membersAgree(seen), `a host has members that are elsewhere; ${story}`)
          const largest = Math.max(...seen.map(({ members }) => members.length))
          assert.ok(largest >= nodes - 1, `the largest ring has ${largest} members; ${story}`)
        }
      })
    }
  })
