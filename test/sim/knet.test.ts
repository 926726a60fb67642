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

describe('a link that fails everywhere', () => {
  it('parts the ring when it is the only one', () => {
    assert.ok(changesUnder(cut(0), ONE_LINK) >= NODES)
  })

  for (const mode of ['passive', 'active', 'rr'] as const) {
    it(`changes nothing while there is another (${mode})`, () => {
      assert.equal(changesUnder(cut(0), { ...TWO_LINKS, mode }), 0)
      assert.equal(changesUnder(cut(1), { ...TWO_LINKS, mode }), 0)
    })
  }

  it('changes nothing when it fails one way, or sends every other datagram too late', () => {
    const oneWay: Fault = { ...cut(0), senders: [1], receivers: [0, 2] } as Fault
    assert.equal(changesUnder(oneWay, TWO_LINKS), 0)
    assert.equal(changesUnder({ ...cut(0), loss: 0.5, extraMs: 30 } as Fault, { ...TWO_LINKS, mode: 'active' }), 0)
  })
})

describe('a path that carries less than before', () => {
  for (const told of [true, false]) {
    it(`keeps its ring, with packets of every length, when kernels ${told ? 'know' : 'do not know'}`, () => {
      const shrunk: Fault = { kind: 'linkmtu', link: 0, hosts: [0, 1], bytes: 1000, told, forMs: FAULT_MS }
      assert.equal(changesUnder(shrunk, { ...ONE_LINK, key: 1 }, 65_536), 0)
    })
  }
})

describe('a link that is taken out of all configurations and put back', () => {
  it('changes nothing while there is another', () => {
    for (const link of [0, 1]) assert.equal(changesUnder({ kind: 'relink', link, forMs: 1000 }, TWO_LINKS), 0)
  })
})

describe('another key for all packets', () => {
  const rekey = (key: number): Fault => ({ kind: 'rekey', key, everyMs: 20 })

  it('changes nothing, from and to packets in the clear either', () => {
    assert.equal(changesUnder(rekey(2), { ...ONE_LINK, key: 1 }), 0)
    assert.equal(changesUnder(rekey(2), ONE_LINK), 0)
    assert.equal(changesUnder(rekey(0), { ...ONE_LINK, key: 1 }), 0)
  })
})

describe('clusters that talk by knet, under all faults', () => {
  it('keep every property, seeds 1 to 5', () => runSeeds(1, 5, { transport: 'knet', nodes: [2, 6] }))
})
