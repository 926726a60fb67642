// A sample of the campaign `defaults`, and proof that it notices each kind of cost.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { compareDefaults } from '../support/sim/defaults.js'
import { chooseDay } from '../support/sim/everyday-faults.js'
import { pause, powerOff, repeat } from '../support/sim/sick-cluster.js'

describe('the Totem extensions that are on by default', () => {
  it('cause no more member or quorum loss than plain Totem after a single fault', () => {
    for (let seed = 1; seed <= 100; seed++) {
      if (chooseDay(seed).faults.length > 1) continue
      const costs = compareDefaults(chooseDay(seed)).costs.filter(({ kind }) => kind !== 'restarts')
      assert.deepEqual(costs, [], `seed ${seed}`)
    }
  })

  it('need no extra membership round if a link of a restarted node comes up late', () => {
    for (const seed of [6204, 9465]) assert.deepEqual(compareDefaults(chooseDay(seed)).costs, [], `seed ${seed}`)
  })

  for (const [kind, cost, removesSlowNodes, faults] of [
    ['member', 'an additional removed node', true, repeat(pause(2, 1000), 1, 0)],
    ['quorum', 'an additional loss of quorum', true, repeat(pause(2, 9000), 1, 0)],
    ['restarts', 'a delayed rejoin after repeated restarts', false, repeat(powerOff(2, 1000), 2, 3000)],
  ] as const) {
    it(`are checked by a comparison with plain Totem that detects ${cost}`, () => {
      const day = { setting: { nodes: 3, totem: { removesSlowNodes } }, faults, tokenTimeoutMs: 3650, watchMs: 12_000 }
      assert.deepEqual(
        compareDefaults(day).costs.map(cost => cost.kind),
        [kind],
      )
    })
  }
})
