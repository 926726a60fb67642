// The rules of views and confirmations, each with a mutation and the history that detects it.

import { force, moveAfter, rewrite, set, skip, unfiltered } from '../../support/mutants/edits.js'
import type { BrokenRule } from './rules.js'

export const BROKEN_VIEW_RULES: readonly BrokenRule[] = [
  {
    words: 'what others may lack counts as safe',
    shown: 'a command that reaches only its sender',
    deliveries: ['agreed'],
    change: force('wait-for-confirmations', true),
  },
  {
    words: 'what waits when the ring ends is forgotten',
    shown: 'a command that all have, and only one knows',
    deliveries: ['agreed'],
    change: rewrite('pass-on-at-ring-end', 'this.#waiting = []'),
  },
  {
    words: 'what waits when a view ends is safe',
    shown: 'a command that a stopped program lacks',
    deliveries: ['agreed'],
    change: moveAfter('view-end-is-uncertain', 'flush-old-view'),
  },
  {
    words: 'members that are lost with their nodes count as dead',
    shown: 'a command that only one has when its node is cut off',
    deliveries: ['agreed'],
    change: force('node-loss-ends-ring', false),
  },
  {
    words: 'a replica that was left out takes the others for its companions',
    shown: 'a stopped program that remembers, and others that restart empty',
    deliveries: ['agreed'],
    change: set('companions-of-view', 'this.#nodes'),
  },
  {
    words: 'the node of a replica that was left out counts as present',
    shown: 'a stopped program that remembers, and others that restart empty',
    deliveries: ['agreed'],
    change: unfiltered('excluded-nodes-are-absent'),
  },
  {
    words: 'a replica that was left out speaks for its node, though another one took part',
    shown: 'a stopped program, and another one of its node that has what was committed',
    deliveries: ['agreed'],
    change: force('excluded-replica-abstains', false),
  },
  {
    words: 'silent replicas hold up the others',
    shown: 'a stopped program that remembers, and others that restart empty',
    deliveries: ['agreed'],
    change: force('exclude-silent-replicas', false),
  },
  {
    words: 'a replica that was left out gets no more time than before',
    shown: 'messages of a replica that take long',
    deliveries: ['agreed'],
    change: set('double-timeout', '1'),
  },
  {
    words: 'a confirmation counts in another view',
    firstSeed: 9,
    shown: 'members that come, go and stop in any order',
    change: force('confirmation-of-same-view', false),
  },
  {
    words: 'an opener gives two views one number',
    firstSeed: 221,
    shown: 'members that come, go and stop in any order',
    change: set('unique-view-number', '$1 + 1'),
  },
  {
    words: 'a replica that has missed a view goes on',
    shown: 'a view that a replica misses',
    deliveries: ['safe'],
    change: force('missed-view-steps-out', false),
  },
  {
    words: 'places count on when others join',
    firstSeed: 7,
    shown: 'members that come, go and stop in any order',
    change: skip('shift-confirmations'),
  },
  {
    words: 'a process counts as the one that had its address before',
    firstSeed: 271,
    shown: 'members that come, go and stop in any order',
    change: force('same-incarnation', true),
  },
  {
    words: 'messages of views on an earlier ring count',
    firstSeed: 270,
    shown: 'members that come, go and stop in any order',
    change: force('views-of-current-ring', true),
  },
  {
    words: 'a view is extended that is no longer the latest',
    firstSeed: 160,
    shown: 'members that come, go and stop in any order',
    change: force('extend-latest-view', true),
  },
  {
    words: 'a view that opens while the ring ends is certain',
    firstSeed: 486,
    shown: 'members that come, go and stop in any order',
    change: skip('view-at-ring-end-is-uncertain'),
  },
]
