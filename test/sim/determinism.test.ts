import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import { runScenario, runSeed } from '../../src/sim/run.js'
import { generateScenario, type Scenario } from '../../src/sim/scenario.js'
import { formatFailure, formatStoryLine } from '../../src/sim/trace.js'

const NEAR_WRAP = 0xfffffff0
const SEEDS = [5, 12]

describe('a simulator seed', () => {
  const firstRuns = new Map<number, ReturnType<typeof runSeed>>()
  before(() => {
    for (const seed of SEEDS) firstRuns.set(seed, runSeed(seed))
  })

  it('reproduces every event of a run, even after its scenario is saved as JSON and reloaded', () => {
    for (const seed of SEEDS) {
      const copy = JSON.parse(JSON.stringify(generateScenario(seed))) as Scenario
      const result = runScenario(copy, { guardInput: true })
      assert.deepEqual(result.violations, [], formatFailure(result))
      assert.deepEqual(result, firstRuns.get(seed), `seed ${seed}`)
    }
  })

  it('produces the same event log every time', () => {
    const tell = () => {
      const lines: string[] = []
      runSeed(3, { nodes: 3 }, { story: (now, nodeId, text) => lines.push(formatStoryLine(now, nodeId, text)) })
      return lines
    }
    const lines = tell()
    assert.ok(lines.length > 100)
    assert.deepEqual(tell(), lines)
  })

  it('produces the same run with and without event logging', () => {
    const told = runSeed(3, { nodes: 3 }, { story: () => {} })
    assert.equal(told.hash, runSeed(3, { nodes: 3 }).hash)
  })

  it('produces a different run than another seed', () => {
    const hashes = new Set(SEEDS.map(seed => firstRuns.get(seed)!.hash))
    assert.equal(hashes.size, SEEDS.length)
  })
})

describe('the wraparound of sequence numbers', () => {
  it('breaks no protocol guarantee on simulated rings that start just below the maximum', () => {
    let wrapped = 0
    for (let seed = 800_001; seed <= 800_006; seed++) {
      let [before, after] = [false, false]
      const scenario = generateScenario(seed, { firstSeq: NEAR_WRAP })
      const result = runScenario(scenario, {
        watch: {
          numbered: (_ring, seq) => {
            if (seq > NEAR_WRAP) before = true
            else after = true
          },
        },
      })
      assert.deepEqual(result.violations, [], formatFailure(result))
      if (before && after) wrapped++
    }
    assert.ok(wrapped >= 4, `only ${wrapped} runs got past the wrap`)
  })
})
