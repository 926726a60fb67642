// One row of the table of mutations: a way to break the engine, and the property that the simulator reports as
// violated.

import type { Change } from '../../support/mutants/edits.js'
import type { SCENARIOS } from './scenarios.js'

export interface Mutation {
  readonly property: string
  /** A description of the mutated behaviour. */
  readonly words: string
  /** The scenario on which it runs, with seeds from 1 on. */
  readonly on: keyof typeof SCENARIOS
  /** The number of seeds among which at least two must violate the property (one, if this is 1). */
  readonly within: number
  readonly change: Change
}
