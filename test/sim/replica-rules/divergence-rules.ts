// The rules for logs that have diverged, each with a mutation and the history that detects it.

import { type Change, force, set, skip } from '../../support/mutants/edits.js'
import type { DIVERGENCE_HISTORIES } from '../../support/replication/search/divergence-histories.js'

type History = keyof typeof DIVERGENCE_HISTORIES

const LONGER: History = 'two equal logs outvote a third that is longer'
const IN_MEMORY: History = 'an in-memory replica that has missed a command halts'
const THREE: History = 'three different logs wait for a forced recovery'

export const BROKEN_DIVERGENCE_RULES: readonly (readonly [words: string, history: History, change: Change])[] = [
  ['elections do not compare log checksums', LONGER, force('elections-compare-checksums', false)],
  ['a majority of equal logs does not outvote a diverged log', LONGER, force('majority-outvotes-diverged-log', true)],
  ['the longest of several diverged logs wins without a majority', THREE, force('diverged-logs-wait', true)],
  ['a forced recovery does not replace a diverged log', THREE, skip('forced-recovery-replaces-diverged-log')],
  ['followers send no log checksums', IN_MEMORY, force('followers-send-checksums', true)],
  ['a log checksum mismatch during a running term is ignored', IN_MEMORY, skip('difference-restarts-election')],
  ['a snapshot silently overwrites a diverged log', IN_MEMORY, force('conflict-stops-transfer', false)],
  [
    'uncommitted log entries are never compared between replicas',
    'two equal logs outvote a third whose differing entries are not known to be committed',
    set('better-log-has-committed-entries', '$1'),
  ],
  [
    'a minority with a diverged log keeps its term when the majority joins later',
    'two equal logs outvote a third, even if the third is in use in the current term',
    skip('late-conflict-restarts-election'),
  ],
  [
    'a replica forgets in a restart that its log has diverged',
    'the halted replica keeps its log even after the other replicas have restarted',
    skip('divergence-outlasts-restart'),
  ],
  [
    'a diverged log is overruled only if a majority of replicas can compare it with their own',
    'two of three replicas continue even if only one of them can compare its log with the diverged log',
    set('later-term-outvotes-diverged-log', '() => false'),
  ],
  [
    "a replica counts as in sync although its log differs from its peer's",
    'both replicas of a two-node service that uses votequorum wait, and neither continues alone',
    force('divergence-ends-sync', false),
  ],
  [
    'a snapshot may be installed before the logs have been compared',
    'a diverged replica does not install a snapshot meant for another member',
    force('transfer-follows-comparison', true),
  ],
  [
    'a disk acknowledgement for a different log counts towards a commit',
    'an acknowledgement for a different log commits nothing, and the uncommitted entries are replaced',
    force('report-must-match-log', true),
  ],
]
