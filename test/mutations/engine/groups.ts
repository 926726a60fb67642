// Mutations that violate the guarantees to clients: S, and B, D and L2 for their messages.

import { rewrite, set, skip, unfiltered } from '../../support/mutants/edits.js'
import type { Mutation } from './mutation.js'

export const GROUPS: readonly Mutation[] = [
  {
    property: 'B2',
    words: 'the reassembly buffer is not cleared between two messages of a sender',
    on: 'groups',
    within: 10,
    change: skip('reset-assembly'),
  },
  {
    property: 'D2',
    words: 'fragments of all senders are reassembled in one buffer',
    on: 'groups',
    within: 4,
    change: set('assembly-per-origin', '$it ?? $0.values().next().value'),
  },
  {
    property: 'L2',
    words: 'packed messages are not sent at the next token visit',
    on: 'groups',
    within: 2,
    change: skip('flush-on-token'),
  },
  {
    property: 'S1',
    words: 'clients may send while service synchronisation is still running',
    on: 'groups',
    within: 3,
    change: skip('no-sends-during-sync'),
  },
  {
    property: 'S2',
    words: 'a process that leaves is still a member in the event that reports it',
    on: 'groups',
    within: 2,
    change: unfiltered('exclude-leaving-member'),
  },
  {
    property: 'S3',
    words: 'the order of a CPG member list depends on when the local node confirmed each member',
    on: 'groups',
    within: 4,
    change: set('member-order', '$it.sort((a, b) => a.confirmedIn - b.confirmedIn)'),
  },
  {
    property: 'S4',
    words: 'a client gets group messages as soon as it requests to join, before it has joined',
    on: 'groups',
    within: 2,
    change: rewrite('no-delivery-before-join', 'this.joinDelivered(); $it'),
  },
  {
    property: 'S4',
    words: 'a message that is being packed when a ring is installed is queued after the installation',
    on: 'restless',
    within: 10,
    change: skip('flush-before-transitional'),
  },
  {
    property: 'S5',
    words: 'the crash of a client is reported as a leave',
    on: 'groups',
    within: 2,
    change: set('procdown-reason', '$0.LEAVE'),
  },
]
