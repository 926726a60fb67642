// The rules of the snapshots of applications, each broken, and the test that then fails.
// `npm run campaign mutations` runs them.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { force, set, skip } from './edits.js'

export const SNAPSHOT_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('unit/replication/application/snapshots', {
    'cannot be in chunks at version 0': [['chunks lose their boundaries', force('chunks-need-version', false)]],
    'is not restored at version 0 by code': [
      ['code that needs a version takes an older state', force('unversioned-state-needs-whole-snapshot', false)],
    ],
  }),
  ...caughtIn('unit/replication/handover', {
    'departs when its log is committed': [['the last commands stay in the log', skip('close-waits-for-commits')]],
    'announces the departure on that ring': [
      ['a replica closes unannounced', set('departure-outlasts-ring-change', 'false')],
    ],
  }),
  ...caughtIn('integration/node/restarts', {
    'opens its replica late': [
      ['a voter closes before a returning one is ready', set('returning-voter-is-awaited', 'false')],
    ],
  }),
  ...caughtIn('integration/replication/snapshots', {
    'leaves no command to replay': [['a close stores no snapshot', set('close-stores-snapshot', 'false')]],
    'stores no command that follows': [
      ['entries follow the last image', skip('no-entry-after-last-image')],
      ['commands follow the last snapshot', skip('no-command-after-last-snapshot')],
    ],
    'that is too old for it': [['an empty log replaces one that is not read', skip('unread-log-is-not-replaced')]],
    'on the donor is replaced': [
      ['only the lowest holder offers', set('next-holder-replaces-failed-donor', 'holders.find(keepsState)')],
      ['a failed snapshot closes its replica', force('failed-snapshot-closes-no-replica', false)],
    ],
    'at the new version prevents the rise': [['a new version is not tried', set('rise-tries-new-version', 'passed')]],
    'at the old version delays the rise': [['a version rises untried', force('rise-needs-working-snapshot', false)]],
  }),
]
