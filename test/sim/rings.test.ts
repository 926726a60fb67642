// Clusters on two redundant rings, on the wires of 1.4 and 2.4: what one ring may do and both may not, and a number of
// seeds. Campaigns run the rest (docs/internals/simulator.md).

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Fault } from '../../src/sim/faults.js'
import type { RingsPlan } from '../../src/sim/rings-plan.js'
import { runScenario } from '../../src/sim/run.js'
import { generateScenario, type Scenario, SHORT_TIMERS } from '../../src/sim/scenario.js'
import { formatFailure } from '../../src/sim/trace.js'
import { runSeeds } from '../support/sim/seeds.js'

const NODES = 3
const EVERYBODY = [0, 1, 2]
const FAULT_AT_MS = 2000
const FAULT_MS = 3000

interface Outcome {
  /** Configurations installed while the faults last. */
  readonly changes: number
  /** Verdicts about rings, in the words of the log. */
  readonly verdicts: readonly string[]
}

function underFaults(mode: RingsPlan['mode'], faults: readonly Fault[], apartMs = 0): Outcome {
  const generated = generateScenario(5, { nodes: NODES, faults: [], engine: 'node', transport: 'rings' })
  const scenario: Scenario = {
    ...generated,
    workload: { ...generated.workload, programsPerNode: 1 },
    totem: SHORT_TIMERS,
    startMs: EVERYBODY.map(() => 0),
    rings: { mode },
    faults: faults.map((fault, index) => ({ atMs: FAULT_AT_MS + index * apartMs, fault })),
    faultEndMs: FAULT_AT_MS + (faults.length - 1) * apartMs + FAULT_MS + 1000,
  }
  let changes = 0
  const verdicts: string[] = []
  const result = runScenario(scenario, {
    observe: event => {
      if (event.time <= FAULT_AT_MS || event.time > scenario.faultEndMs) return
      if (event.kind === 'configured' && event.change.kind === 'regular') changes++
      if (event.kind === 'log' && /FAULTY|recovered/.test(event.message)) verdicts.push(event.message)
    },
  })
  assert.deepEqual(result.violations, [], formatFailure(result))
  return { changes, verdicts }
}

function lost(ring: number, loss = 1): Fault & { readonly kind: 'link' } {
  return { kind: 'link', link: ring, senders: EVERYBODY, receivers: EVERYBODY, loss, extraMs: 0, forMs: FAULT_MS }
}

for (const mode of ['passive', 'active'] as const) {
  describe(`one of two redundant rings in ${mode} mode`, () => {
    it('can fail without a membership change, and every node marks it FAULTY and then recovered', () => {
      for (const ring of [0, 1]) {
        const { changes, verdicts } = underFaults(mode, [lost(ring)])
        assert.equal(changes, 0)
        const faulty = verdicts.filter(text => text.includes('FAULTY'))
        assert.equal(faulty.length, NODES, verdicts.join('\n'))
        assert.ok(faulty.every(text => text.includes(`ringid ${ring} `)))
        assert.equal(verdicts.filter(text => text.includes(`recovered ring ${ring}`)).length >= NODES, true)
      }
    })

    it('can fail in one direction on one node without a membership change', () => {
      for (const ends of [{ senders: [1] }, { receivers: [1] }]) {
        assert.equal(underFaults(mode, [{ ...lost(1), ...ends }]).changes, 0)
      }
    })

    it('can lose some packets without being marked FAULTY', () => {
      assert.deepEqual(underFaults(mode, [lost(0, 0.03)]), { changes: 0, verdicts: [] })
    })

    it('can fail after the other ring has recovered, without a membership change', () => {
      assert.equal(underFaults(mode, [lost(0), lost(1), lost(0)], FAULT_MS + 1000).changes, 0)
    })
  })

  describe(`two redundant rings in ${mode} mode`, () => {
    it('partition the cluster when they fail together, and merge it when they recover', () => {
      assert.ok(underFaults(mode, [lost(0), lost(1)]).changes >= NODES)
    })
  })
}

describe('clusters on two redundant rings', () => {
  it('keep their membership as long as one ring works (seeds 1 to 3)', () => {
    runSeeds(1, 3, { transport: 'rings', nodes: [2, 6], faults: ['link'] })
  })

  it('keep every protocol guarantee under all kinds of faults (seeds 1 to 6)', () => {
    runSeeds(1, 6, { transport: 'rings', nodes: [2, 6] })
  })
})
