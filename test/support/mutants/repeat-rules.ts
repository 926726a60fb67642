// The rules for repeating lost packets, each broken, and the unit test that then fails.
// `npm run campaign mutations` runs them.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { force, set, skip } from './edits.js'

export const REPEAT_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('sim/engine/totem/ordering/early-repeats', {
    'receives large frames split into': [['frames are retransmitted whole', force('retransmit-in-parts', true)]],
    'gets unsplit retransmissions if any': [['parts need no agreement', set('all-members-read-parts', 'true')]],
    'is reported once': [['a repeat stays marked', skip('repeat-mark-lasts-one-rotation')]],
    'is retransmitted on an idle ring': [['a hold cancel starts no timer', skip('hold-cancel-starts-repeats')]],
    'does not break an idle ring': [['an idle ring has four attempts', skip('lossy-idle-ring-repeats')]],
    'if it is a hold cancel': [['a hold cancel is sent once', skip('repeat-hold-cancel')]],
    'if it is a commit token': [
      ['a commit token waits for token_retransmit', skip('repeat-commit-token')],
      ['a duplicate commit token starts the ring', skip('ignore-repeated-commit-token')],
    ],
    'is requested after a short timeout': [
      ['requests wait for miss_count_const', force('request-overdue-messages', false)],
    ],
    'keeps the token rotating until it': [
      ['the token is held while a message is missing', skip('no-hold-while-repairing')],
    ],
    'gets the node that misses it removed': [
      ['early repeats never end', set('repeats-end-after-grace', 'this.isEnabled')],
      ['fast visits count towards fail_recv_const', set('grace-visits-do-not-count', '$1')],
    ],
    'add no packet': [['an idle ring repeats its token', set('no-repeats-while-idle', '$2')]],
    'are bounded while': [['repeats keep their interval', skip('repeats-back-off')]],
    'consider a busy ring idle': [
      ['duplicates count towards the hold', force('duplicates-are-not-idle-visits', false)],
    ],
    'do not make a C daemon representative': [['no hold cancel follows a duplicate', skip('cancel-after-duplicate')]],
    'adapts to slow rotations only if they': [['the last rotation is the estimate', set('shortest-rotation', '$2')]],
  }),
  ...caughtIn('unit/runtime/executive/last-messages', {
    'are not considered delivered merely': [
      ['a new ring makes the last messages safe', force('safety-watch-ends-with-ring', true)],
    ],
  }),
]
