import { describe, it } from 'node:test'
import { runSeeds } from '../../support/sim/seeds.js'

describe('clusters of 1 to 16 nodes under all faults', () => {
  it('satisfy every property, seeds 1 to 12', () => runSeeds(1, 12))
})
