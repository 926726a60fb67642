// The rules of the versions and the time of an application's log, each broken, and the test that then fails.
// `npm run campaign mutations` runs them.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { force, set, skip } from './edits.js'

export const VERSION_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('integration/replication/versions', {
    'waits for a voter whose replica is stopped': [
      ['a finalize shuts out a voter that restarts', skip('unrecorded-voter-may-return')],
    ],
    'survives a power cut of all nodes': [
      ['old code replays a later version', set('unsupported-level-halts', 'false')],
    ],
  }),
  ...caughtIn('integration/replication/time', {
    'ignores one clock that is off': [['a node stamps with its own clock', set('time-is-median', 'timeOfDay')]],
    'while its replica is alone': [['a lone replica trusts its clock', force('clock-vote-needs-majority', true)]],
    'ignores a clock that is behind': [['the lower clock always wins', set('clock-behind-loses-tie', 'false')]],
    'ignores a clock that drifts': [['readings are never repeated', set('clock-reports-repeat', 'false')]],
    'follows a correction of all clocks': [['the last stamp is the time', set('time-never-goes-back', 'timeMs')]],
    'is undefined at version 0': [['a command in flight at the rise has no time', set('rise-has-time', 'undefined')]],
  }),
]
