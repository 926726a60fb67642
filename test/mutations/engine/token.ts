// Mutations that violate the token rules (T), and the properties of an idle ring and of a node's memory (L3 and L4).

import { force, set, skip } from '../../support/mutants/edits.js'
import type { Mutation } from './mutation.js'

export const TOKEN: readonly Mutation[] = [
  {
    property: 'T1',
    words: 'a token that arrives again is accepted again',
    on: 'torn',
    within: 3,
    change: skip('drop-old-token'),
  },
  {
    property: 'T2',
    words: 'numbers continue from the packets received here, not from the token',
    on: 'torn',
    within: 8,
    change: force('number-from-token', true),
  },
  {
    property: 'T3',
    words: "this node's own messages do not raise the highest number seen",
    on: 'torn',
    within: 2,
    change: skip('own-messages-raise-high'),
  },
  {
    property: 'T3',
    words: "this node's own messages do not count as received before the token leaves",
    on: 'torn',
    within: 2,
    change: skip('own-messages-advance-aru'),
  },
  {
    property: 'T4',
    words: 'messages are released by the aru of one token',
    on: 'torn',
    within: 2,
    change: skip('release-after-two-visits'),
  },
  {
    property: 'T5',
    words: 'retransmissions do not count among the messages of a visit',
    on: 'torn',
    within: 3,
    change: skip('count-retransmissions'),
  },
  {
    property: 'T5',
    words: 'the window does not limit what is sent in a rotation',
    on: 'torn',
    within: 3,
    change: skip('window-limit'),
  },
  {
    property: 'T6',
    words: 'the message after the last one is requested too',
    on: 'torn',
    within: 8,
    change: set('request-up-to-seq', '$it + 1'),
  },
  {
    property: 'T6',
    words: 'a request does not name the ring of the message',
    on: 'torn',
    within: 3,
    change: skip('request-names-ring'),
  },
  {
    property: 'T7',
    words: 'a message is requested one visit too early',
    on: 'torn',
    within: 3,
    change: set('miss-count', '$it - 1'),
  },
  {
    property: 'L3',
    words: 'the token of an idle ring is never held',
    on: 'idle',
    within: 2,
    change: force('hold-idle-token', true),
  },
  {
    property: 'L4',
    words: 'the frames of released messages are not returned to the pool',
    on: 'torn',
    within: 2,
    change: skip('free-released-frame'),
  },
  {
    property: 'L4',
    words: 'the frame of an old message that another node has sent is not returned to the pool',
    on: 'torn',
    within: 2,
    change: skip('free-recovered-frame'),
  },
  {
    property: 'L4',
    words: 'incomplete messages of nodes that have left are kept',
    on: 'groups',
    within: 4,
    change: skip('drop-partial-messages'),
  },
]
