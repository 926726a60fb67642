// The rules that keep the default guarantees of `replicate()`, each broken, and the test that then fails.
// `npm run campaign mutations` runs them.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { rewrite, set, skip } from './edits.js'

export const GUARANTEE_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('integration/library/replication/guarantees', {
    'on node 4 continues or names their option, and leaves them undisturbed: optimistic': [
      ['an empty replica waits beside an optimistic state', skip('optimistic-state-stops-empty-replica')],
    ],
    'on node 4 continues or names their option, and leaves them undisturbed: memory': [
      ['an optimistic replica waits beside a majority', skip('majority-stops-empty-optimistic-replica')],
    ],
    'if node 3 differs and starts first': [
      ['a durable state starts beside a witness', skip('witness-prevents-durable-state')],
    ],
    'survives a start with other guarantees on 2 and 3, in both orders: unsynced': [
      ['a state starts beside a replica that must close', skip('misfit-blocks-start')],
    ],
    'in the default folder is named by every call': [
      ['the default folder is ignored', skip('default-folder-is-not-ignored')],
    ],
    'does not stop a running state in memory': [
      ['a directory outranks a running state', set('running-state-decides-durability', 'undefined')],
    ],
    'if node 3 stops last and starts late': [
      ['a majority changes the durability', set('durability-changes-with-all-voters', '[]')],
    ],
  }),
  ...caughtIn('integration/library/replication/defaults', {
    'needs a directory or memoryOnly': [['the state is in memory by default', rewrite('replica-needs-disk', 'return')]],
  }),
  ...caughtIn('integration/library/replication/voters', {
    'last with followConfiguration: false': [['the lowest replica decides alone', skip('voter-modes-must-agree')]],
  }),
]
