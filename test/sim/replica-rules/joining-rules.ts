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
    words: 'a replica starts a term although it joined the view late and has missed messages',
    history: 'a replica gets the writes of the running term even if it receives an outdated status report',
    change: ANY_REPLICA_OPENS,
  },
  {
    words: 'a replica returns to a view that it has left',
    history: 'a replica that rejoins after a queue overflow ignores earlier start-of-term messages',
    change: force('rejoin-needs-new-view', false),
  },
  {
    words: 'a replica joins a view on the basis of a join request from before its message queue overflowed',
    history: 'a replica that rejoins after a queue overflow ignores membership views from before the overflow',
    change: skip('view-needs-hello-since-join'),
  },
  {
    words: 'a snapshot after a leader change rolls the state machine back',
    history: 'a replica keeps a committed write even if the new leader does not know of the commit',
    change: force('takeover-keeps-applied-entries', false),
  },
  {
    words: 'an initial state on disk that was never used replaces a newer in-memory state',
    history: 'a replica whose first start was interrupted does not replace the state that others have created since',
    change: force('empty-directories-start-era', false),
  },
  {
    words: 'a replica votes for an old, unused state although its directory has since held a newer one',
    history: 'a replica whose first start was interrupted does not replace the state that others have created since',
    change: force('reused-directory-abstains', false),
  },
  {
    words: 'a replica that installs a snapshot overlooks replicas that the sender did not know of',
    history: 'a new replica treats a peer as up to date even if the sender of its snapshot did not know that peer',
    change: force('matching-follower-is-holder', false),
  },
  {
    words: 'a view change cancels a pending forced recovery',
    history: 'a forced recovery succeeds if the replica with the best log has joined last',
    change: skip('new-view-keeps-forced-recovery'),
  },
  {
    words: 'a view change restarts election timeouts that have already expired',
    history: 'the initial state is created after waiting only one timeout for an absent voter',
    change: rewrite('new-view-keeps-timeouts', 'return this.#ownTimeouts'),
  },
  {
    words: 'a node whose replica is still joining counts as absent',
    history: 'a process that joins and then freezes does not block the creation of the initial state',
    change: force('arriving-member-is-not-absent', false),
  },
  {
    words: "a replica that is excluded from a term leaves its node's vote to a replica without a log",
    history: 'a replica keeps its state while a second replica on its node has not yet joined a term',
    change: force('idle-sibling-takes-no-vote', true),
  },
  {
    words: 'a replica that was excluded from a term does not vote because of an outdated message',
    history: 'an excluded replica keeps its state when a start-of-term message of an earlier view arrives',
    change: skip('outdated-opening-takes-no-vote'),
  },
]
