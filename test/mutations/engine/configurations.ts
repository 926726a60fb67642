// Mutations that violate the properties of configurations (C) and their stabilization (L1 and L5).

import { force, rewrite, set, skip } from '../../support/mutants/edits.js'
import type { Mutation } from './mutation.js'

export const CONFIGURATIONS: readonly Mutation[] = [
  {
    property: 'C1',
    words: 'members that lack messages are left out of the transitional configuration',
    on: 'torn',
    within: 3,
    change: [
      ...skip('transitional-member'),
      ...rewrite('member-lacks-messages', 'if ($1) $2 else $(transitional-member)'),
    ],
  },
  {
    property: 'C2',
    words: 'a member that missed one ring is left out of the next ring',
    on: 'torn',
    within: 10,
    change: set('install-all-members', '$it.filter(member => !left.includes(member))'),
  },
  {
    property: 'C3',
    words: 'the stored ring sequence number is not read',
    on: 'alone',
    within: 2,
    change: set('resume-ring-sequence', '1'),
  },
  {
    property: 'C4',
    words: 'there is no transitional configuration when no node has left',
    on: 'parted',
    within: 2,
    change: rewrite('transitional-configuration', 'if (left.length > 0) $it'),
  },
  {
    property: 'C5',
    words: 'the transitional configuration includes former members that come from a different ring',
    on: 'parted',
    within: 12,
    change: force('same-old-ring', false),
  },
  {
    property: 'C6',
    words: 'only the representative installs the ring',
    on: 'idle',
    within: 2,
    change: set('every-member-installs', '$it && this.isRepresentative'),
  },
  {
    property: 'C7',
    words: 'a new ring is installed one token rotation too early',
    on: 'torn',
    within: 15,
    change: set('rotations-to-install', '1'),
  },
  {
    property: 'L1',
    words: 'membership consensus still waits for a member in the failed list',
    on: 'torn',
    within: 2,
    change: force('ignore-failed', true),
  },
  {
    property: 'L1',
    words: 'two rings that can reach each other do not merge',
    on: 'parted',
    within: 6,
    change: skip('merge-rings'),
  },
  {
    property: 'L1',
    words: "a new ring's sequence number is based on the local ring instead of the highest known ring",
    on: 'leftBehind',
    within: 3,
    change: set('highest-ring-sequence', 'this.ring.seq + 4'),
  },
  {
    property: 'L5',
    words: 'a node excluded for a one-way link failure is readmitted by any node that receives its packets',
    on: 'deaf',
    within: 4,
    change: force('only-witness-readmits', true),
  },
  {
    property: 'L5',
    words: 'a node that can send but not receive is mistaken for a node that cannot send',
    on: 'deafPair',
    within: 4,
    change: force('detect-deaf-node', false),
  },
]
