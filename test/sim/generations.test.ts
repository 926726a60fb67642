// Whole clusters on the wires of 1.4 and 2.4, with all faults. Long campaigns: `corosync-sim run --wire 1.4`.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { LEGACY_NAMES } from '../../src/base/wire/legacy-behaviour.js'
import { runScenario, runSeed } from '../../src/sim/run.js'
import { generateScenario } from '../../src/sim/scenario.js'
import { formatFailure } from '../../src/sim/trace.js'

const FIRST_SEED = 800_001
const SEEDS = 5

for (const wire of LEGACY_NAMES) {
  describe(`simulated clusters with the ${wire} wire format`, () => {
    it(`keep all protocol guarantees in ${SEEDS} scenarios with all fault types`, () => {
      for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
        const result = runSeed(seed, { wire })
        assert.deepEqual(result.violations, [], formatFailure(result))
        assert.ok(result.installations > 0, `seed ${seed} formed no ring`)
      }
    })

    it('readmit excluded nodes that are each waiting for the other to start a merge', () => {
      const result = runSeed(24, { wire })
      assert.deepEqual(result.violations, [], formatFailure(result))
    })

    it('lose no message that is retransmitted in fragments during recovery', () => {
      for (const seed of [6, 23]) {
        const faults = ['loss', 'crash', 'partition', 'pause', 'mtu'] as const
        const scenario = generateScenario(seed, { nodes: [3, 5], faults, engine: 'node', wire })
        const { replicas: _, slow: __, ...workload } = scenario.workload
        const result = runScenario({ ...scenario, workload: { ...workload, length: 4000, gapMs: 15, churn: 0 } })
        assert.deepEqual(result.violations, [], formatFailure(result))
      }
    })
  })
}
