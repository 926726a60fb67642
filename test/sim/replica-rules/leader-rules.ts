// The rules for a leader that is frozen, each with a mutation and the history that detects it.

import { type Change, force, rewrite, set, skip } from '../../support/mutants/edits.js'
import type { LEADER_HISTORIES } from '../../support/replication/search/leader-histories.js'

type History = keyof typeof LEADER_HISTORIES

const IDLE: History = 'a leader that waits for the disks keeps its term'

export const BROKEN_LEADER_RULES: readonly (readonly [words: string, history: History, change: Change])[] = [
  [
    'a frozen leader is never replaced',
    'a restarted replica gets the state from a peer that is not frozen',
    force('silent-leader-is-replaced', true),
  ],
  [
    'no replica sends heartbeats',
    'a state transfer restarts if its sender is frozen',
    force('waiting-replicas-send-heartbeats', false),
  ],
  [
    'an unresponsive replica is timed out only if it is known to have the log',
    'a term ends when all replicas with its log have exited, even if a new member is frozen',
    set('silent-member-may-lead', 'undefined'),
  ],
  [
    'a node counts as partitioned because its replica is excluded from the term',
    'the lock service stays available while the other nodes restart one by one',
    rewrite('exclusion-keeps-certainty', 'this.#continuousPeers.cameAlong(along)'),
  ],
  [
    'the only copy of the state is abandoned because its non-voting replica is busy',
    'restarted voters wait for a non-voter that has the only copy in memory',
    set('busy-non-voter-is-awaited', '[]'),
  ],
  ['heartbeats do not reset the election timeout', IDLE, force('message-resets-election-timeout', false)],
  [
    'a minority of replicas can depose the leader',
    'a service that commits in memory keeps committing if only a minority requests an election',
    skip('replacement-needs-majority'),
  ],
  [
    'the leader is replaced although it has the only copy of the state',
    'a forced recovery survives a pause of the only replica that has the state',
    force('replacement-needs-copy', true),
  ],
  [
    'the election timeout never backs off',
    'the election timeout doubles if taking a snapshot keeps freezing its sender, and is reset later',
    skip('election-timeout-doubles'),
  ],
  [
    'a replica leaves its term before the others learn of the new election',
    'a write that is submitted before a replica requests an election is not lost',
    rewrite('holders-leave-term-together', 'this.#beginRound(next)'),
  ],
]
