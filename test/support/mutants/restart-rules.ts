// The rules of the check before a restart, each broken, and the test that then fails.
// `npm run campaign mutations` runs them.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { set, skip } from './edits.js'

const CHECK_MUTATIONS = caughtIn('integration/node/health/restart-check', {
  'fails and names the frozen voter': [
    ['an old report counts', set('probe-needs-new-entry', '0')],
    ['a bare majority is enough', set('probe-needs-spare-voter', 'true')],
  ],
  'discounts the stopping node': [['the stopping node counts', set('stop-discounts-node', 'true')]],
  'names a frozen voter when the state': [['a silent holder counts', set('probe-needs-checksum', 'true')]],
  'during a change of the voters': [
    ['an addition is ignored', skip('restart-waits-for-added-voter')],
    ['a removal is ignored', skip('restart-waits-for-removal')],
  ],
  'names each file': [['another key is accepted', skip('restart-needs-running-key')]],
})

export const RESTART_MUTATIONS: readonly TestedMutation[] = [
  ...CHECK_MUTATIONS,
  ...caughtIn('unit/replication/consensus/election/unused-state', {
    'needs the report of every': [['an absent voter counts as empty', set('unused-needs-all-reports', 'true')]],
    'if any report may know': [['a service with data is ready', set('unused-needs-no-data', 'true')]],
  }),
]

export const APPLICATION_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('integration/node/health/application-replicas', {
    'may restart only while the others are healthy': [
      ['a hung replica permits a restart', set('restart-discounts-hung-replica', 'true')],
      ['a hung replica permits a stop', skip('stop-discounts-hung-replica')],
    ],
    'checks its condition again': [
      ['a late request is not checked', set('election-checks-guarded-recovery', 'undefined')],
    ],
    'if no present one has the state': [['an empty replica is recovered', skip('cluster-recovery-needs-state')]],
    'if a voter in the ring does not run it': [
      ['a stopped application is overruled', skip('cluster-recovery-needs-present-voters')],
    ],
  }),
  ...caughtIn('integration/replication/stored-hosts', {
    'keeps the others from creating': [
      ['a stored application is ignored', skip('stored-application-blocks-new-state')],
    ],
    'waits for a voter that cannot report': [
      ['a host without a report counts as empty', skip('unreported-host-blocks-new-state')],
    ],
    'remembers a directory': [['a node forgets the directory of a replica', skip('own-directory-is-reported')]],
  }),
]
