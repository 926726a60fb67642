// The rules for a clean stop of the locks, each with a mutation and the history that detects it.

import { type Change, force, set, skip } from '../../support/mutants/edits.js'
import type { CLEAN_STOP_HISTORIES } from '../../support/replication/search/clean-stop-histories.js'

type History = keyof typeof CLEAN_STOP_HISTORIES

const NON_VOTER: History = 'grants wait if a non-voter has stayed when the voters closed'

export const MAJORITY_OF_STOPS = set(
  'clean-stop-of-every-voter',
  '2 * $0.filter(vouches).length > Math.max(1, $0.length)',
)

export const BROKEN_CLEAN_STOP_RULES: readonly (readonly [words: string, history: History, change: Change])[] = [
  [
    'the clean stops of a majority are enough',
    'grants wait if a replica without a directory has voted for a voter that had closed',
    MAJORITY_OF_STOPS,
  ],
  [
    'every start counts as one after a clean stop',
    'grants wait if the voters have crashed before anything of their last run was on disk',
    skip('clean-stop-needs-record'),
  ],
  [
    'a replica records a clean stop without having followed a term',
    'grants wait if the voters have crashed, and closed again before they followed a term',
    skip('clean-stop-needs-term'),
  ],
  [
    'a clean stop is recorded at the level of the previous release',
    'grants wait if the previous release has run between two stops',
    skip('clean-stop-needs-level'),
  ],
  [
    'a clean stop is recorded although a node may take over',
    'grants wait if a voter may take over alone',
    skip('clean-stop-needs-majorities'),
  ],
  ['a clean stop is recorded beside a non-voter', NON_VOTER, set('clean-stop-leaves-only-voters', 'true')],
  ['a clean stop is recorded at the departure of another replica', NON_VOTER, force('clean-stop-follows-leave', true)],
  [
    'the clean stop of an earlier state counts',
    'grants wait if a voter has got back a copy of its disk from an earlier stop',
    force('clean-stop-of-same-state', true),
  ],
  [
    'the clean stop of a replaced directory counts',
    'grants wait if a voter starts with a directory that the log has replaced',
    force('clean-stop-of-recorded-directory', true),
  ],
  [
    'a clean stop counts although its log has a later command',
    'grants wait if only a voter that starts late has the last command',
    force('clean-stop-has-no-later-command', true),
  ],
  [
    'clean stops count during a change of the voters',
    'grants wait if the voters have closed during a change of the voters',
    force('clean-stop-needs-settled-voters', false),
  ],
  [
    'a restored backup counts as a clean stop of no voters',
    'grants wait after a restore',
    force('clean-stop-needs-settled-voters', false),
  ],
  [
    'clean stops count after a forced recovery',
    'grants wait after a forced recovery',
    force('forced-recovery-is-no-clean-stop', false),
  ],
  [
    'a replica reports its clean stop after it has followed a term',
    'grants wait if a voter has taken part since its clean stop, and still runs',
    skip('clean-stop-ends-with-term'),
  ],
  [
    'the report of a clean stop counts in later elections',
    'grants wait if a voter has reported its clean stop only in an earlier election',
    skip('clean-stop-is-reported-again'),
  ],
  [
    'the clean stop of a voter that starts late is ignored',
    'grants do not wait after the voters have closed and started one after another',
    skip('late-voter-ends-pause'),
  ],
]
