// A mutation of the optimistic algorithm, which test/sim/replicas.test.ts runs.

import { set } from '../../support/mutants/edits.js'

/** The replicas discard their state when a replica without one joins. */
export const RESET_ON_JOIN = set('existing-state-wins', 'statuses.every(({ held }) => held) ? $it : undefined')
