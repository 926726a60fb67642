// The rules for a leader that is frozen, each with a mutation and the history that detects it.

import { type Change, force, rewrite, set, skip } from '../../support/mutants/edits.js'
import type { LEADER_HISTORIES } from '../../support/replication/search/leader-histories.js'

type History = keyof typeof LEADER_HISTORIES

const IDLE: History = 'an idle leader keeps its term while a new member is frozen'

export const BROKEN_LEADER_RULES: readonly (readonly [words: string, history: History, change: Change])[] = [
  [
    'a frozen leader stays',
    'a restarted replica gets the state from another holder',
    force('silent-leader-is-replaced', true),
  ],
  [
    'no replica sends heartbeats',
    'a transfer restarts if its donor is frozen',
    force('waiting-replicas-send-heartbeats', false),
  ],
  [
    'only a known holder is timed out',
    'a term whose holders have all exited ends although a new member is frozen',
    set('silent-member-may-lead', 'undefined'),
  ],
  [
    'the node of an excluded replica counts as partitioned',
    'the locks stay in service while the other nodes restart in turn',
    rewrite('exclusion-keeps-certainty', 'this.#continuousPeers.cameAlong(along)'),
  ],
  [
    'the copy of a busy non-voter is given up',
    'restarted voters wait for a non-voter that has the only copy in memory',
    set('busy-non-voter-is-awaited', '[]'),
  ],
  ['heartbeats do not count', IDLE, force('message-resets-election-timeout', false)],
  [
    'a minority ends a term',
    'a term in memory keeps committing if the others are no majority',
    skip('replacement-needs-majority'),
  ],
  [
    'the only holder is replaced',
    'a forced recovery outlasts a pause of its only holder',
    force('replacement-needs-copy', true),
  ],
  [
    'the election timeout is fixed',
    'the timeout doubles for donors that pause for each snapshot, and is reset later',
    skip('election-timeout-doubles'),
  ],
  [
    'a holder leaves its term before the others know',
    'a write that precedes the request for an election is kept',
    rewrite('holders-leave-term-together', 'this.#beginRound(next)'),
  ],
]
