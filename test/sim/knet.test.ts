// Clusters that talk by knet: what one link may do and several may not, and a number of seeds under all faults, those
// of single links among them. Campaigns run the rest (docs/internals/simulator.md).

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Fault } from '../../src/sim/faults.js'
import type { KnetPlan } from '../../src/sim/knet-plan.js'
import { runScenario } from '../../src/sim/run.js'
import { generateScenario, type Scenario, SHORT_TIMERS } from '../../src/sim/scenario.js'
import { formatFailure } from '../../src/sim/trace.js'
import { runSeeds } from '../support/sim/seeds.js'

const NODES = 3
const EVERYBODY = [0, 1, 2]
const FAULT_AT_MS = 2000
const FAULT_MS = 3000
const ONE_LINK: KnetPlan = { priorities: [0], mode: 'passive', mtu: 1500, namesMtu: true, key: 0, processTime: true }
const TWO_LINKS: KnetPlan = { ...ONE_LINK, priorities: [1, 0] }

/** Counts the configuration changes while a fault lasts. Redundant links should make this 0. */
function changesUnder(fault: Fault, knet: KnetPlan, netMtu = SHORT_TIMERS.netMtu): number {
  const generated = generateScenario(5, { nodes: NODES, faults: [], engine: 'node', transport: 'knet' })
  const scenario: Scenario = {
    ...generated,
    workload: { ...generated.workload, programsPerNode: 1 },
    totem: { ...SHORT_TIMERS, netMtu },
    startMs: [0, 0, 0],
    knet,
    faults: [{ atMs: FAULT_AT_MS, fault }],
    faultEndMs: FAULT_AT_MS + FAULT_MS,
  }
  let changes = 0
  const result = runScenario(scenario, {
    observe: event => {
      const during = event.time > FAULT_AT_MS && event.time <= scenario.faultEndMs
      if (event.kind === 'configured' && event.change.kind === 'regular' && during) changes++
    },
  })
  assert.deepEqual(result.violations, [], formatFailure(result))
  return changes
}

function cut(link: number): Fault {
  return { kind: 'link', link, senders: EVERYBODY, receivers: EVERYBODY, loss: 1, extraMs: 0, forMs: FAULT_MS }
}

describe('a knet link that fails between all nodes', () => {
  it('splits the ring if it is the only link', () => {
    assert.ok(changesUnder(cut(0), ONE_LINK) >= NODES)
  })

  for (const mode of ['passive', 'active', 'rr'] as const) {
    it(`causes no membership change while a second link works (link_mode: ${mode})`, () => {
      assert.equal(changesUnder(cut(0), { ...TWO_LINKS, mode }), 0)
      assert.equal(changesUnder(cut(1), { ...TWO_LINKS, mode }), 0)
    })
  }

  it('causes no membership change if the failure is one-way or partial and a second link works', () => {
    const oneWay: Fault = { ...cut(0), senders: [1], receivers: [0, 2] } as Fault
    assert.equal(changesUnder(oneWay, TWO_LINKS), 0)
    assert.equal(changesUnder({ ...cut(0), loss: 0.5, extraMs: 30 } as Fault, { ...TWO_LINKS, mode: 'active' }), 0)
  })
})

describe('a ring on a knet link whose path MTU shrinks', () => {
  for (const told of [true, false]) {
    it(`stays intact with packets of every length, when the kernels ${told ? 'know' : 'do not know'} the new MTU`, () => {
      const shrunk: Fault = { kind: 'linkmtu', link: 0, hosts: [0, 1], bytes: 1000, told, forMs: FAULT_MS }
      assert.equal(changesUnder(shrunk, { ...ONE_LINK, key: 1 }, 65_536), 0)
    })
  }
})

describe('a knet link that is removed from all configurations and added again', () => {
  it('causes no membership change while a second link works', () => {
    for (const link of [0, 1]) assert.equal(changesUnder({ kind: 'relink', link, forMs: 1000 }, TWO_LINKS), 0)
  })
})

describe('a change of the knet encryption key', () => {
  const rekey = (key: number): Fault => ({ kind: 'rekey', key, everyMs: 20 })

  it('causes no membership change, even when it turns encryption on or off', () => {
    assert.equal(changesUnder(rekey(2), { ...ONE_LINK, key: 1 }), 0)
    assert.equal(changesUnder(rekey(2), ONE_LINK), 0)
    assert.equal(changesUnder(rekey(0), { ...ONE_LINK, key: 1 }), 0)
  })
})

describe('simulated knet clusters under all fault types', () => {
  it('keep all protocol guarantees for random seeds 1 to 5', () => runSeeds(1, 5, { transport: 'knet', nodes: [2, 6] }))
})
