// Replicated state machines on whole nodes in virtual time: the library's replica core, the real services, the real
// protocol, all faults. Copies are equal at every place of the order and in the end; a copy that is not is noticed.

import assert from 'node:assert/strict'
import { describe, it, mock } from 'node:test'
import { createGeneration3 } from '../../src/base/wire/generation3.js'
import type { CpgListener } from '../../src/engine/services/cpg/types.js'
import { OptimisticReplica } from '../../src/replication/optimistic/replica.js'
import { factoryFor } from '../../src/sim/run.js'
import { generateScenario, type ReplicaPlan, type Scenario } from '../../src/sim/scenario.js'
import type { SimNodeFactory } from '../../src/sim/sim-node.js'
import { Simulation } from '../../src/sim/simulation.js'
import { formatFailure } from '../../src/sim/trace.js'
import { type Applied, AuditedMachine, KeyValueStore } from '../../src/sim/workload/machines.js'
import { runMutant } from '../support/mutants/mutant.js'
import { mutate } from '../support/mutants/mutate.js'
import { RESET_ON_JOIN } from './replica-rules/optimistic-rules.js'

const FIRST_SEED = 810_001
/** Scenarios per kind; more in a campaign. */
const SEEDS = Number(process.env.REPLICA_SEEDS ?? 4)
const COMMITTED_SEEDS = Math.max(SEEDS, 6)
/** A slow machine needs some seconds. */
const MUTANT_CPU_LIMIT_MS = 120_000

function scenarioOf(seed: number, part: Partial<ReplicaPlan>): Scenario {
  const generated = generateScenario(seed, { engine: 'node', nodes: 2 + (seed % 4), mixedByteOrder: false })
  const replicas: ReplicaPlan = {
    machine: seed % 3 === 0 ? 'queue' : 'keyValue',
    majority: false,
    gapMs: 40,
    churn: 0.01,
    chunkBytes: seed % 2 === 0 ? 200 : 100_000,
    ...part,
  }
  // Keep the ordinary clients, with a reduced load.
  return { ...generated, workload: { ...generated.workload, programsPerNode: 1, bigMessages: 0, replicas } }
}

function run(scenario: Scenario, factory: SimNodeFactory = factoryFor(scenario)) {
  const simulation = new Simulation(scenario, { factory, wire: () => createGeneration3({ littleEndian: true }) })
  return { result: simulation.run(), replicas: simulation.replicas }
}

/** The first violation in the key-value scenarios that the first test shows to be clean. */
function foundBroken(factory: (scenario: Scenario) => SimNodeFactory = factoryFor): string | undefined {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
    const scenario = scenarioOf(seed, {})
    if (scenario.workload.replicas?.machine !== 'keyValue') continue
    const [violation] = run(scenario, factory(scenario)).result.violations
    if (violation !== undefined) return violation.property
  }
  return undefined
}

describe('replicas on simulated nodes', () => {
  for (const majority of [false, true]) {
    it(`converge, ${majority ? 'with a majority as quorum' : 'without a quorum requirement'}`, () => {
      let [applied, restored, discarded, refused] = [0, 0, 0, 0]
      for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
        const { result, replicas } = run(scenarioOf(seed, { majority }))
        assert.deepEqual(result.violations, [], formatFailure(result))
        applied += replicas.applied
        restored += replicas.restored
        discarded += replicas.discarded
        refused += replicas.refused
      }
      assert.ok(applied > 200 * SEEDS, `${applied} commands were applied`)
      assert.ok(restored > 2 * SEEDS, `${restored} times the state was transferred`)
      assert.ok(majority || discarded > 0, 'partitions had something to lose')
      assert.equal(refused > 0, majority, `${refused} commands were refused for want of nodes`)
    })
  }
})

describe('consensus replicas on simulated nodes', () => {
  it('share one history, lose no acknowledged command, and continue when the faults end', () => {
    let [committed, answered, reads, restored, refused, waits] = [0, 0, 0, 0, 0, 0]
    for (let seed = 1; seed <= COMMITTED_SEEDS; seed++) {
      const { result, replicas } = run(
        generateScenario(seed, { committed: true, nodes: [2, 5], mixedByteOrder: false }),
      )
      assert.deepEqual(result.violations, [], formatFailure(result))
      committed += replicas.committed.committed
      answered += replicas.committed.answered
      reads += replicas.committed.reads
      restored += replicas.committed.restored
      refused += replicas.committed.refused
      waits += replicas.committed.waits
    }
    assert.ok(
      committed > 100 * COMMITTED_SEEDS && answered > 0.9 * committed,
      `${answered} of ${committed} were answered`,
    )
    assert.ok(reads > 10 * COMMITTED_SEEDS, `${reads} reads after a sync`)
    assert.ok(restored > COMMITTED_SEEDS && refused > 0, `${restored} states were given, ${refused} commands refused`)
    assert.ok(waits <= COMMITTED_SEEDS / 5, `${waits} times too few remembered, or were there`)
  })
})

/**
 * Returns the violation found when replicas compute each result from a stale copy, while still applying commands in
 * order. The copy is refreshed before every `age`th command.
 */
function foundWithCopies(age: number): string | undefined {
  const copies = new WeakMap<AuditedMachine, AuditedMachine>()
  let submitting: AuditedMachine | undefined
  const { propose } = AuditedMachine.prototype
  const { submit } = OptimisticReplica.prototype
  const proposing = mock.method(
    AuditedMachine.prototype,
    'propose',
    function (this: AuditedMachine, ...rest: Parameters<typeof propose>) {
      submitting = this
      if (rest[2] % age === 0 || !copies.has(this)) {
        const copy = new AuditedMachine('keyValue')
        copy.restore(this.snapshot())
        copies.set(this, copy)
      }
      return propose.apply(this, rest)
    },
  )
  const answering = mock.method(
    OptimisticReplica.prototype,
    'submit',
    function (
      this: OptimisticReplica<Applied>,
      ...[data, resolve, reject]: Parameters<OptimisticReplica<Applied>['submit']>
    ) {
      const early = copies.get(submitting!)!.apply(data)
      submit.call(this, data, age === 1 ? () => {} : () => resolve(early), reject)
      if (age === 1) resolve(early)
    },
  )
  try {
    return foundBroken()
  } finally {
    proposing.mock.restore()
    answering.mock.restore()
  }
}

describe("the simulator's checks detect faulty replicas", () => {
  it('when one of them misses messages (R1)', () => {
    const found = foundBroken(scenario => {
      const real = factoryFor(scenario)
      return (config, services) => {
        const node = real(config, services)
        const cpg = node.cpg!
        let count = 0
        const connect = (listener: CpgListener) => {
          const { deliver } = listener
          listener.deliver = (...message) => {
            const own = config.nodeId === scenario.nodeIds[0] && message[1] >= 1_000_000
            if (!own || ++count % 50 !== 0) deliver.apply(listener, message)
          }
          return cpg.connect(listener)
        }
        return Object.defineProperty(node, 'cpg', { value: { connect } })
      }
    })
    assert.equal(found, 'R1')
  })

  it('with a nondeterministic state machine (R1)', () => {
    let chance = 0
    const { apply } = KeyValueStore.prototype
    const broken = mock.method(
      KeyValueStore.prototype,
      'apply',
      function (this: KeyValueStore, command: Parameters<typeof apply>[0]) {
        return apply.call(this, ++chance % 100 === 0 ? { op: 'delete', key: command.key } : command)
      },
    )
    try {
      assert.equal(foundBroken(), 'R1')
    } finally {
      broken.mock.restore()
    }
  })

  it('that acknowledge a command before applying it (R3)', () => assert.equal(foundWithCopies(1), 'R3'))

  it('that answer from a stale copy (R3)', () => assert.equal(foundWithCopies(20), 'R3'))

  it('that are reset when an empty replica joins (R3)', async () => {
    const mutation = mutate(RESET_ON_JOIN)
    // There are no partitions, so no acknowledged command may be lost.
    const { workload } = scenarioOf(FIRST_SEED + 1, { majority: true, churn: 0.05 })
    const scenario = {
      ...generateScenario(1, { engine: 'node', nodes: 3, faults: [], mixedByteOrder: false }),
      workload,
    }
    const [finding] = await runMutant({ scenarios: [scenario], mutation }, MUTANT_CPU_LIMIT_MS)
    assert.equal(finding?.violations[0]?.property, 'R3')
    assert.deepEqual(run(scenario).result.violations, [])
  })

  it('whose state machine restores only part of the state (R1)', () => {
    const { load } = KeyValueStore.prototype
    const broken = mock.method(KeyValueStore.prototype, 'load', function (this: KeyValueStore, state: unknown) {
      load.call(this, (state as unknown[]).slice(1))
    })
    try {
      assert.equal(foundBroken(), 'R1')
    } finally {
      broken.mock.restore()
    }
  })
})
