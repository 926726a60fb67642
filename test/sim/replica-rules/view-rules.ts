// The rules of views and confirmations, each with a mutation and the history that detects it.

import { force, moveAfter, rewrite, set, skip, unfiltered } from '../../support/mutants/edits.js'
import type { BrokenRule } from './rules.js'

export const BROKEN_VIEW_RULES: readonly BrokenRule[] = [
  {
    words: 'a message counts as received by all replicas before they confirm it',
    shown: 'a command reaches only its sender before a partition',
    deliveries: ['agreed'],
    change: force('wait-for-confirmations', true),
  },
  {
    words: 'unconfirmed messages are dropped at a ring change',
    shown: 'all replicas have a command, but only one receives the confirmations',
    deliveries: ['agreed'],
    change: rewrite('pass-on-at-ring-end', 'this.#waiting = []'),
  },
  {
    words: "unconfirmed messages count as received by all replicas when the replica group's membership changes",
    shown: 'a replica misses a command',
    deliveries: ['agreed'],
    change: moveAfter('view-end-is-uncertain', 'flush-old-view'),
  },
  {
    words: 'replicas on partitioned nodes are treated as having exited',
    shown: 'the only node that has a command is partitioned',
    deliveries: ['agreed'],
    change: force('node-loss-ends-ring', false),
  },
  {
    words: 'a replica that was excluded from the group for a while assumes that it has missed nothing',
    shown: 'a frozen replica keeps its stale log while the others restart empty',
    deliveries: ['agreed'],
    change: set('companions-of-view', 'this.#nodes'),
  },
  {
    words: 'a node counts as present in an election although its replica was excluded from the group',
    shown: 'a frozen replica keeps its stale log while the others restart empty',
    deliveries: ['agreed'],
    change: unfiltered('excluded-nodes-are-absent'),
  },
  {
    words: "an excluded replica casts its node's vote although another replica on that node is still a member",
    shown: 'a replica misses a command that a second replica on its node commits',
    deliveries: ['agreed'],
    change: force('excluded-replica-abstains', false),
  },
  {
    words: 'an unresponsive replica is never excluded, and blocks the others',
    shown: 'a frozen replica keeps its stale log while the others restart empty',
    deliveries: ['agreed'],
    change: force('exclude-silent-replicas', false),
  },
  {
    words: 'the timeout for a slow replica is not increased after its exclusion',
    shown: 'the messages of one replica are delayed',
    deliveries: ['agreed'],
    change: set('double-timeout', '1'),
  },
  {
    words: 'a delivery confirmation from one membership view is counted in another view',
    firstSeed: 9,
    shown: 'members join, leave and freeze in random order',
    change: force('confirmation-of-same-view', false),
  },
  {
    words: 'a replica assigns the same number to two membership views',
    firstSeed: 221,
    shown: 'members join, leave and freeze in random order',
    change: set('unique-view-number', '$1 + 1'),
  },
  {
    words: 'a replica continues although it has missed a change of the membership view',
    shown: 'a replica misses a view change',
    deliveries: ['safe'],
    change: force('missed-view-steps-out', false),
  },
  {
    words: 'the counts of confirmed messages are not adjusted when replicas join the group',
    firstSeed: 7,
    shown: 'members join, leave and freeze in random order',
    change: skip('shift-confirmations'),
  },
  {
    words: 'the membership view mistakes a new process for an earlier one with the same node id and pid',
    firstSeed: 271,
    shown: 'members join, leave and freeze in random order',
    change: force('same-incarnation', true),
  },
  {
    words: 'membership view messages from an earlier ring are accepted',
    firstSeed: 270,
    shown: 'members join, leave and freeze in random order',
    change: force('views-of-current-ring', true),
  },
  {
    words: 'new members are added to an outdated membership view',
    firstSeed: 160,
    shown: 'members join, leave and freeze in random order',
    change: force('extend-latest-view', true),
  },
  {
    words: 'a membership view that starts during a ring change is assumed to have reached all members',
    firstSeed: 486,
    shown: 'members join, leave and freeze in random order',
    change: skip('view-at-ring-end-is-uncertain'),
  },
]
