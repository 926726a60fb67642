// The rules for logs that have diverged, each with a mutation and the history that detects it.

import { type Change, force, set, skip } from '../../support/mutants/edits.js'
import type { DIVERGENCE_HISTORIES } from '../../support/replication/search/divergence-histories.js'

type History = keyof typeof DIVERGENCE_HISTORIES

const LONGER: History = 'two equal logs continue although the third is longer'
const IN_MEMORY: History = 'a replica in memory that has missed a command halts'
const THREE: History = 'three different logs wait for a forced recovery'

export const BROKEN_DIVERGENCE_RULES: readonly (readonly [words: string, history: History, change: Change])[] = [
  ['elections compare no checksums', LONGER, force('elections-compare-checksums', false)],
  ['a majority does not outvote a log', LONGER, force('majority-outvotes-diverged-log', true)],
  ['the longest of differing logs continues', THREE, force('diverged-logs-wait', true)],
  ['a forced recovery replaces no differing log', THREE, skip('forced-recovery-replaces-diverged-log')],
  ['followers send no checksums', IN_MEMORY, force('followers-send-checksums', true)],
  ['a difference in an open term is ignored', IN_MEMORY, skip('difference-restarts-election')],
  ['a snapshot replaces a log that has a conflict', IN_MEMORY, force('conflict-stops-transfer', false)],
  [
    'uncommitted entries are never compared',
    'two equal logs continue although the third has other entries that it does not know to be committed',
    set('better-log-has-committed-entries', '$1'),
  ],
  [
    'a minority keeps its term against a later majority',
    'two equal logs continue although the third is that of the open term',
    skip('late-conflict-restarts-election'),
  ],
  [
    'a restart forgets the divergence',
    'a replica that has halted keeps its log when the others can no longer compare it',
    skip('divergence-outlasts-restart'),
  ],
  [
    'only a majority of conflicts outvotes a log',
    'a majority continues although only one of its replicas can compare the third',
    set('later-term-outvotes-diverged-log', '() => false'),
  ],
  [
    'a replica stays in sync beside a differing one',
    'a replica that follows the quorum does not take over from one that differs',
    force('divergence-ends-sync', false),
  ],
  [
    'a snapshot may precede the comparison',
    'a replica that differs does not take the snapshot for another member',
    force('transfer-follows-comparison', true),
  ],
  [
    'a report about another log counts',
    'a report about another log commits nothing, and its uncommitted entries are replaced',
    force('report-must-match-log', true),
  ],
]
