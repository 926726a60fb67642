// The rules of the versions and the time of an application's log, each broken, and the test that then fails.
// `npm run campaign mutations` runs them.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { set } from './edits.js'

export const VERSION_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('integration/library/replication/versions', {
    'survives a power cut of all nodes': [
      ['old code replays a later version', set('unsupported-level-halts', 'false')],
    ],
  }),
  ...caughtIn('integration/library/replication/time', {
    'ignores one clock that is off': [['a node stamps with its own clock', set('time-is-median', 'timeOfDay')]],
    'follows a correction of all clocks': [['the last stamp is the time', set('time-never-goes-back', 'timeMs')]],
    'is undefined at version 0': [['a command in flight at the rise has no time', set('rise-has-time', 'undefined')]],
  }),
]
