// The list in docs/internals/safety.md: simulated clusters keep each promise, and disprove each other assumption.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { TotemParameters } from '../../src/engine/totem/parameters.js'
import { Unpromised } from '../../src/sim/checker/promises.js'
import { Counts } from '../../src/sim/counts.js'
import { Occurs } from '../../src/sim/fast-path-coverage.js'
import type { Fault } from '../../src/sim/faults.js'
import { runScenario } from '../../src/sim/run.js'
import { generateScenario, type Scenario, type ScenarioOptions, SHORT_TIMERS } from '../../src/sim/scenario.js'
import { formatFailure } from '../../src/sim/trace.js'
import { scenarioOf } from '../support/sim/watched-cluster.js'

function countsOf(scenario: Scenario): Readonly<Record<string, number>> {
  const result = runScenario(scenario)
  assert.deepEqual(result.violations, [], formatFailure(result))
  return result.counts
}

const RINGS: Readonly<Record<string, ScenarioOptions>> = {
  'with the fast path': { fastPath: true },
  'without the fast path': {},
  'with the corosync 2.4 protocol': { wire: '2.4' },
  'with the corosync 1.4 protocol': { wire: '1.4' },
}

describe('process groups in simulated clusters with faults', () => {
  for (const [title, options] of Object.entries(RINGS))
    it(`keep their promises about other nodes, ${title}`, () => {
      const counts = new Counts()
      for (let seed = 1; seed <= 5; seed++) {
        const scenario = generateScenario(seed, { engine: 'node', nodes: [2, 5], ...options })
        counts.addAll(countsOf({ ...scenario, workload: { ...scenario.workload, promiseGapMs: 60 } }))
      }
      const { safeSend, safeDelivery, barrier, receipt, roundTrips } = Occurs
      for (const name of [safeSend, safeDelivery, barrier, receipt, roundTrips]) assert.ok(counts.totals[name], name)
    })
})

const HOSTS = [0, 1, 2, 3]
const SEEDS = Array.from({ length: 100 }, (_, index) => index + 1)
const START_MS = 500
const FAULT_MS = 1500
const PAUSE: Fault = { kind: 'pause', host: 3, forMs: FAULT_MS, inputFirst: true }
const SPLIT: Fault = { kind: 'partition', sides: [HOSTS.slice(0, 2), HOSTS.slice(2)], forMs: FAULT_MS }

/** The last node loses half of these packets. */
function lossOf(packet: 'frame' | 'flaggedFrame' | 'directMessage'): Fault {
  const fate = 'lost'
  return { kind: 'packets', packet, senders: HOSTS, receivers: [3], share: 0.5, fate, delayMs: 0, forMs: FAULT_MS }
}

type History = readonly [totem: Partial<TotemParameters>, fault: Fault, counterexample: string]

const ON = { usesFastPath: true }
const OFF = { usesFastPath: false }

const HISTORIES: Readonly<Record<string, History>> = {
  'with the fast path, two own deliveries prove no contact with other nodes': [ON, SPLIT, Unpromised.presence],
  'without it, they do not prove that the others have the first message': [OFF, lossOf('frame'), Unpromised.receipt],
  'a round does not prove that the others have an earlier message': [ON, lossOf('flaggedFrame'), Unpromised.round],
  'a safe send can be confirmed in a smaller ring than that of the call': [OFF, SPLIT, Unpromised.sameRing],
  'a message that is delivered after `uncertain` can be missing elsewhere': [ON, SPLIT, Unpromised.uncertain],
  'a node that is reported down can still run in the old ring': [OFF, PAUSE, Unpromised.stopped],
  'a long message can miss a node that joins while it is sent': [{ maxMessages: 1 }, SPLIT, Unpromised.longMessage],
  'direct receipts can be lost': [ON, lossOf('directMessage'), Unpromised.directReceipt],
}

describe('a simulated history of four nodes shows that', () => {
  for (const [title, [changes, fault, counterexample]] of Object.entries(HISTORIES))
    it(title, () => {
      const totem = { ...SHORT_TIMERS, parksToken: true, repeatsEarly: true, ...changes }
      const shows = (seed: number): boolean => {
        const { scenario } = scenarioOf({ nodes: 4, seed, totem }, [], 0)
        const faults = [{ atMs: START_MS, fault }]
        const faultEndMs = START_MS + FAULT_MS
        const workload = { ...scenario.workload, promiseGapMs: 40, calmFromMs: faultEndMs + START_MS }
        return counterexample in countsOf({ ...scenario, faults, faultEndMs, workload })
      }
      assert.ok(SEEDS.some(shows))
    })
})
