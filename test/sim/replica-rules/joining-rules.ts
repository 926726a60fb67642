// The rules for replicas that join a view, each with a mutation and the history that detects it.

import { type Change, force, rewrite, skip } from '../../support/mutants/edits.js'
import type { JOINING_HISTORIES } from '../../support/replication/search/histories.js'

/** Any replica may open a term, as in the releases before 0.4.0. */
export const ANY_REPLICA_OPENS: Change = force('open-needs-whole-view', true)
/** The same, for a mutation of election.ts. */
export const ANY_WINNER_OPENS: Change = force('winner-needs-whole-view', false)

interface JoiningRule {
  readonly words: string
  readonly history: keyof typeof JOINING_HISTORIES
  readonly change: Change
}

export const BROKEN_JOINING_RULES: readonly JoiningRule[] = [
  {
    words: 'a replica opens a term in a view that it has joined',
    history: 'a replica that joins an open term and hears an old report has the write of that term',
    change: ANY_REPLICA_OPENS,
  },
  {
    words: 'a replica returns to a view that it has left',
    history: 'a replica that returns after an overflow follows no OPEN that was sent before',
    change: force('rejoin-needs-new-view', false),
  },
  {
    words: 'a replica enters a view for a HELLO from before its overflow',
    history: 'a replica that returns after an overflow is in no view that was opened before',
    change: skip('view-needs-hello-since-join'),
  },
  {
    words: 'a snapshot after a takeover rolls the state machine back',
    history: 'a replica keeps a write that the holder of a takeover does not know to be committed',
    change: force('takeover-keeps-applied-entries', false),
  },
  {
    words: 'an unused durable state replaces a later one in memory',
    history: 'an interrupted first start does not replace the state that the others have created since',
    change: force('empty-directories-start-era', false),
  },
  {
    words: 'the directory of that later state votes for the unused one',
    history: 'an interrupted first start does not replace the state that the others have created since',
    change: force('reused-directory-abstains', false),
  },
  {
    words: 'a receiver counts only the holders that its donor knew',
    history: 'a replica counts a holder that its donor had not heard from',
    change: force('matching-follower-is-holder', false),
  },
  {
    words: 'a new view drops a forced recovery',
    history: 'a forced recovery succeeds if the replica with the best log has joined last',
    change: skip('new-view-keeps-forced-recovery'),
  },
  {
    words: 'a new view waits for its timeouts again',
    history: 'a replica that has joined creates the state after one timeout for an absent voter',
    change: rewrite('new-view-keeps-timeouts', 'return this.#ownTimeouts'),
  },
  {
    words: 'the node of an arriving process counts as absent',
    history: 'a process that arrives during the new view of a replica does not block the first state',
    change: force('arriving-member-is-not-absent', false),
  },
  {
    words: 'an excluded replica gives up its vote to a replica without a log',
    history: 'a replica keeps its state while a second one on its node is in a view without a term',
    change: force('idle-sibling-takes-no-vote', true),
  },
  {
    words: 'an excluded replica gives up its vote for an OPEN that has no effect',
    history: 'an excluded replica keeps its state when an OPEN of an earlier view arrives',
    change: skip('outdated-opening-takes-no-vote'),
  },
]
