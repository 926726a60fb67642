// The rules of downtime, fencing tokens and first calls, each broken, and the unit test that then fails.
// `npm run campaign mutations` runs them (test-campaign.ts).

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { force, rewrite } from './edits.js'

export const CLOCK_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('coordination/backend/first-call', {
    'waits for the feature level': [
      [
        'an active replica is taken to know its level',
        rewrite('first-call-waits-for-level', "if ($1) return this.#driver.algorithm.state === 'active'"),
      ],
      ['a client gets a state before its level', force('open-waits-for-level', false)],
    ],
  }),
]
