// The workloads that campaigns choose from: all of them occur, and slow clients do not delay others.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runScenario } from '../../src/sim/run.js'
import { generateScenario, type Scenario, type SlowPlan } from '../../src/sim/scenario.js'
import { formatFailure } from '../../src/sim/trace.js'

const SEEDS = 2000

describe('a simulation campaign', () => {
  const scenarios = Array.from({ length: SEEDS }, (_, seed) => generateScenario(seed))
  const nodes = scenarios.filter(({ engine }) => engine === 'node')
  const share = (has: (workload: Scenario['workload']) => boolean) =>
    nodes.filter(({ workload }) => has(workload)).length / nodes.length

  it('adds replicas and slow clients to a fifth of its runs each, except runs that simulate only Totem', () => {
    const replicas = share(workload => workload.replicas !== undefined)
    const slow = share(workload => workload.slow !== undefined)
    for (const found of [replicas, slow]) assert.ok(found > 0.17 && found < 0.23, `${found}`)
    const rings = scenarios.filter(({ engine }) => engine === 'ring')
    assert.ok(rings.every(({ workload }) => workload.replicas === undefined && workload.slow === undefined))
  })

  it('includes workloads with bursts, group churn and large messages', () => {
    assert.ok(share(({ burst }) => burst > 0) > 0.5)
    assert.ok(share(({ churn }) => churn > 0) > 0.5)
    assert.ok(share(({ bigMessages }) => bigMessages > 0) > 0.05)
  })
})

function withSlow(seed: number, slow: SlowPlan): Scenario {
  const scenario = generateScenario(seed, { engine: 'node', nodes: [2, 5] })
  const { replicas: _, ...workload } = scenario.workload
  // Use one group, so that slow clients receive the messages of all others.
  return { ...scenario, workload: { ...workload, groups: 1, slow } }
}

/** Runs a few scenarios, and returns how many clients were disconnected. */
function cutOff(slow: SlowPlan): number {
  let count = 0
  for (let seed = 1; seed <= 3; seed++) {
    const result = runScenario(withSlow(seed, slow), {
      story: (_now, _node, text) => {
        if (text.endsWith('was disconnected')) count++
      },
    })
    assert.deepEqual(result.violations, [], formatFailure(result))
    assert.ok(result.messagesAccepted > 0)
  }
  return count
}

describe('slow CPG clients in the simulator', () => {
  const roomy = { takeMs: 1000, takeEvents: 5, ringBytes: 1024, maxQueuedBytes: 64 << 20 }

  it('lose no event while their backlog is within the limit', () => assert.equal(cutOff(roomy), 0))

  it('are disconnected when their backlog exceeds the limit, while other clients continue', () => {
    assert.ok(cutOff({ ...roomy, maxQueuedBytes: 20_000 }) > 2)
  })

  it('do not delay other clients even if they never read', () => {
    assert.equal(cutOff({ ...roomy, takeMs: 86_400_000 }), 0)
  })
})
