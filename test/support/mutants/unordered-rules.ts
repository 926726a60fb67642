// The rules for read barriers, direct receipts and safe sends in the CPG service, each broken, and the unit test that
// then fails. `npm run campaign mutations` runs them.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { force, moveAfter, rewrite, set, skip } from './edits.js'

export const UNORDERED_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('unit/engine/services/unordered', {
    'returns to its sender once all members': [
      [
        'an earlier round completes a read',
        rewrite('barrier-waits-for-own-round', 'for (const { deliver } of this.#barriers.splice(0)) deliver()'),
      ],
    ],
    'is delivered after earlier messages': [
      [
        'a read misses a write',
        rewrite('barrier-follows-held-events', 'this.#listener.deliver(this.#nodeId, pid, barrier, 0, barrier.length)'),
      ],
    ],
    'is returned to its sender with an unknown': [
      ['a barrier survives its ring', skip('barrier-returns-at-ring-end')],
      ['an abandoned round completes a read', moveAfter('uncertain-before-barriers', 'abandoned-barrier-is-uncertain')],
    ],
    'is refused during service synchronisation': [
      ['a round starts before the new ring is announced', set('no-fast-path-during-sync', '$2')],
    ],
    'falls back to total ordering if the CPG': [
      ['a barrier overtakes the join', set('unordered-only-after-join', '$2')],
    ],
    'is discarded when its sender leaves': [
      ['a barrier returns to another group', force('barrier-ends-with-membership', true)],
    ],
    'falls back to total ordering if the fast': [
      ['older replicas get a direct receipt', set('ordered-receipt-is-plain', 'this.#order(buf, off, len, answered)')],
    ],
    'waits until the log records before it': [
      [
        'a command is committed before it is safe',
        rewrite('direct-receipt-waits-for-safe-records', 'this.#tell(receipt)'),
      ],
    ],
    'overtakes a held record': [
      ['a receipt follows a record that is not safe', skip('held-events-follow-direct-receipts')],
      ['a replica without a disk never counts an early receipt', skip('overtaking-receipt-is-repeated')],
    ],
    'does not overtake the join': [
      ['a receipt overtakes a membership event', force('direct-receipt-follows-membership', false)],
    ],
    'is delivered only to connections': [['every replica gets direct receipts', skip('direct-receipt-needs-flag')]],
    'is dropped during a membership change': [
      ['a receipt counts while the ring ends', skip('direct-receipt-only-while-certain')],
    ],
    'is not a member': [['a non-member sends receipts', set('direct-receipt-of-member', '$1')]],
    'is dropped while too many events': [['direct receipts fill the memory', skip('held-direct-receipts-are-bounded')]],
    'is the only kind of service message': [['a command bypasses the order', set('only-receipts-are-direct', '$1')]],
  }),
  ...caughtIn('unit/engine/services/safe-sends', {
    'within or after its first fragment': [
      ['a node that joins between two fragments has the message', skip('late-joiner-lacks-first-fragments')],
    ],
  }),
]
