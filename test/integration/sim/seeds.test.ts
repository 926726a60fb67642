import { describe, it } from 'node:test'
import { runSeeds } from '../../support/sim/seeds.js'

describe('simulated clusters of 1 to 16 nodes under all fault types', () => {
  it('satisfy every checked property for seeds 1 to 12', () => runSeeds(1, 12))
})
