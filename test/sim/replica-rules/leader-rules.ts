// The rules for a leader that is frozen, each with a mutation and the history that detects it.

import { type Change, force, rewrite, skip } from '../../support/mutants/edits.js'
import type { LEADER_HISTORIES } from '../../support/replication/search/leader-histories.js'

type History = keyof typeof LEADER_HISTORIES

const IDLE: History = 'an idle leader keeps its term while a new member is frozen'

export const BROKEN_LEADER_RULES: readonly (readonly [words: string, history: History, change: Change])[] = [
  [
    'a frozen leader stays',
    'a restarted replica gets the state from another holder',
    force('silent-leader-is-replaced', true),
  ],
  ['an idle leader sends no heartbeats', IDLE, force('leader-sends-heartbeats', false)],
  ['heartbeats do not count', IDLE, skip('message-resets-election-timeout')],
  [
    'the election timeout is fixed',
    'a donor that pauses for each snapshot completes one',
    skip('election-timeout-doubles'),
  ],
  [
    'a holder leaves its term before the others know',
    'a write that precedes the request for an election is kept',
    rewrite('holders-leave-term-together', 'this.#beginRound(next)'),
  ],
]
