// The rules that refuse the writes of a former active process, each broken, and the test that then fails.
// `npm run campaign mutations` runs them.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { force, set, skip } from './edits.js'

export const ROLE_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('unit/coordination/fencing/role-marks', {
    'ends with the claim of its successor': [
      ['a former role is claimed again', set('older-role-is-refused', "'current'")],
      ['a conflict needs no challenge', force('conflict-needs-challenge', false)],
    ],
    'is not replaced with a challenge from before': [
      ['an old challenge counts', set('new-role-drops-challenges', 'known?.challenges ?? []')],
    ],
  }),
  ...caughtIn('unit/failover/manager/recovered', {
    'numbers its activations above': [['a recovery repeats numbers', skip('recovery-skips-numbers')]],
  }),
  ...caughtIn('integration/coordination/fencing/role-calls', {
    'commit their writes before a handover': [
      ['a handover leaves writes behind', force('handover-waits-for-writes', true)],
    ],
    'takes over from a role with a higher number': [
      ['a former active process wins a conflict', force('manager-confirms-conflicting-role', false)],
    ],
    'cannot write to a map after': [['a read leaves the former mark', set('first-read-claims-roles', 'send()')]],
  }),
]
