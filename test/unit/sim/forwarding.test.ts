import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { DROPPED, Links } from '../../../src/sim/links.js'
import { runScenario } from '../../../src/sim/run.js'
import { generateScenario } from '../../../src/sim/scenario.js'
import { readScenario } from '../../../src/sim/scenario-file.js'

describe('a simulator scenario in which nodes relay messages along the ring', () => {
  for (const [transport, engine] of [
    ['udpu', 'node'],
    ['knet', 'ring'],
  ] as const) {
    const scenario = generateScenario(1, { forwarding: true, nodes: 4, faults: ['crash'], transport, engine })

    it(`injects faults while messages are relayed over ${transport}`, () => {
      const { violations, faultsWhileForwarding } = runScenario(scenario)
      assert.deepEqual(violations, [])
      assert.ok(faultsWhileForwarding > 0)
    })

    it(`can be stored in a file if it uses ${transport}`, () => {
      assert.deepEqual(readScenario(JSON.parse(JSON.stringify(scenario))), scenario)
    })
  }

  it('keeps its link rates and queue limits after all faults end', () => {
    const links = new Links(1)
    links.setPermanent([{ bytesPerMs: 100, queueBytes: 2000 }])
    links.begin(0, 1, 1)
    links.endAll()
    assert.deepEqual(
      [1000, 1000, 1000].map(bytes => links.depart(0, 0, bytes)),
      [10, 20, DROPPED],
    )
  })
})
