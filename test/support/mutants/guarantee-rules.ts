// The rules that keep the default guarantees of `replicate()`, each broken, and the test that then fails.
// `npm run campaign mutations` runs them.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { rewrite, set, skip } from './edits.js'

export const GUARANTEE_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('integration/replication/guarantees', {
    'continues or names their option': [
      ['an empty replica waits beside an optimistic state', skip('optimistic-state-stops-empty-replica')],
      ['an optimistic replica waits beside a majority', skip('majority-stops-empty-optimistic-replica')],
    ],
    'refuse one side, which can then join': [
      ['a durable state starts beside a witness', skip('witness-prevents-durable-state')],
    ],
    'in the default folder is named by every call': [
      ['the default folder is ignored', skip('default-folder-is-not-ignored')],
    ],
    'does not stop a running state in memory': [
      ['a directory outranks a running state', set('running-state-decides-durability', 'undefined')],
    ],
    'does not know its directory': [
      ['a majority changes the durability', set('durability-changes-with-all-voters', '[]')],
    ],
  }),
  ...caughtIn('unit/replication/consensus/election/durability', {
    'starts no state': [['a state starts beside a replica that must close', skip('misfit-blocks-start')]],
  }),
  ...caughtIn('integration/replication/defaults', {
    'needs a directory or memoryOnly': [['the state is in memory by default', rewrite('replica-needs-disk', 'return')]],
  }),
  ...caughtIn('integration/replication/voters', {
    'last with followConfiguration: false': [['the lowest replica decides alone', skip('voter-modes-must-agree')]],
  }),
]
