// Mutations that violate the packet properties B and D.

import { type Change, force, moveAfter, rewrite, set, skip } from '../../support/mutants/edits.js'
import type { Mutation } from './mutation.js'

/** Collects the deliveries of the transitional configuration in `steps`, and runs them in the given order. */
function reorderTransitional(order: string): Change {
  return [
    ...rewrite('transitional-packet', 'steps.push(() => { $it })'),
    ...rewrite('transitional-order', `const steps = []; $it; for (const step of ${order}) step()`),
  ]
}

export const PACKETS: readonly Mutation[] = [
  {
    property: 'B1',
    words: 'a message resent in recovery is attributed to the node that resent it',
    on: 'torn',
    within: 4,
    change: set('inner-origin', '{ ...$it, nodeId: wrapper.originNodeId }'),
  },
  {
    property: 'B2',
    words: 'the last packet of the regular phase is delivered again in the transitional phase',
    on: 'torn',
    within: 3,
    change: rewrite('transitional-order', 'this.highDelivered = (this.highDelivered - 1) >>> 0; $it'),
  },
  {
    property: 'B3',
    words: 'packets of the transitional configuration are delivered after the next regular configuration',
    on: 'torn',
    within: 12,
    change: moveAfter('deliver-in-transitional', 'regular-configuration'),
  },
  {
    property: 'B4',
    words: 'a packet is attributed to its target node instead of its sender',
    on: 'torn',
    within: 2,
    change: set('packet-origin', '$0.targetNodeId'),
  },
  {
    property: 'B5',
    words: 'the last byte of a received packet is dropped',
    on: 'torn',
    within: 2,
    change: set('store-whole-packet', '$it.subarray(0, -1)'),
  },
  {
    property: 'B6',
    words: 'packets of the transitional configuration are delivered in reverse',
    on: 'torn',
    within: 12,
    change: reorderTransitional('steps.reverse()'),
  },
  {
    property: 'D1',
    words: "one transitional member's packets are not delivered after a sequence gap",
    on: 'torn',
    within: 12,
    change: set('transitional-senders', '$it && $1 !== $0[0]'),
  },
  {
    property: 'D2',
    words: 'recovered packets are not delivered if their sequence numbers exceed the highest seen on the old ring',
    on: 'torn',
    within: 6,
    change: skip('recovered-raise-high'),
  },
  {
    property: 'D3',
    words: 'packets of nodes outside the transitional configuration are delivered after a sequence gap',
    on: 'torn',
    within: 8,
    change: force('transitional-senders', true),
  },
  {
    property: 'D4',
    words: 'the contiguous packets of the old ring are delivered in the transitional configuration, not before it',
    on: 'torn',
    within: 6,
    change: skip('deliver-old-ring-first'),
  },
  {
    property: 'D5',
    words: 'delivery skips a missing packet instead of waiting for it',
    on: 'torn',
    within: 2,
    change: rewrite('stop-at-gap', 'if ($1) { this.highDelivered = seq; continue }'),
  },
  {
    property: 'D6',
    words: 'messages of the old ring are not recovered after a membership change',
    on: 'torn',
    within: 4,
    change: force('recover-old-messages', true),
  },
  {
    property: 'D7',
    words: 'the last packet of the transitional configuration is delivered first',
    on: 'torn',
    within: 12,
    change: reorderTransitional('[...steps.splice(-1), ...steps]'),
  },
]
