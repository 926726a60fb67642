// The rules of the storage and the grant gate for a clean stop of the locks, each broken, and the test that then fails.
// `npm run campaign mutations` runs them.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { force, set, skip } from './edits.js'

export const CLEAN_STOP_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('integration/replication/storage/storage', {
    'reports a clean stop at the next start only': [
      ['the record outlasts a start', skip('start-withdraws-clean-stop')],
    ],
    'reports no clean stop in a copy': [['a copy of the files has the record', force('copy-voids-clean-stop', true)]],
    'records no clean stop unless': [
      ['an incomplete log gets the record', set('clean-stop-needs-synced-log', 'this.#cleanStop !== undefined')],
    ],
  }),
  ...caughtIn('unit/coordination/fencing/grant-gate', {
    'shows that no client holds a lock only': [['a holder does not keep the pause', set('holder-keeps-pause', 'true')]],
    'shows nothing once grants have resumed': [
      ['a later pause ends at once too', skip('grants-end-idle-state')],
      ['the pause of a received state ends at once', skip('snapshot-ends-idle-state')],
    ],
  }),
]
