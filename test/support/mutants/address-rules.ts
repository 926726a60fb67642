// The rules for late and changed addresses, each broken, and the unit test that then fails.
// `npm run campaign mutations` runs them.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { force, set, skip } from './edits.js'

export const ADDRESS_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('unit/engine/config/address-choice', {
    'never moves to a secondary address': [
      ['a ring follows a secondary address', force('never-an-additional-address', false)],
    ],
    'never moves to a floating IP that the availability': [
      ['a ring follows a managed floating address', skip('never-a-short-lived-address')],
    ],
  }),
  ...caughtIn('unit/daemon/address-follower', {
    'restarts if its protocol identity': [
      ['a node keeps the id of its old address', set('id-follows-address', 'true')],
    ],
    'does not restart while its other': [['a member restarts for a new address', force('restart-only-alone', true)]],
    'stops at once if another host': [['two nodes share a name', force('yield-a-taken-address', true)]],
  }),
  ...caughtIn('unit/runtime/executive/second-address', {
    'is not used while another member': [['two members share an address', set('second-address-is-free', 'false')]],
  }),
]
