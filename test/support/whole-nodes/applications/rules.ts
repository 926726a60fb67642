// For each checker of the histories of applications, a mutation that breaks its guarantee, and where to look for it.

import type { ApplicationSetup, Focus } from '../../coordination/history/setup.js'
import type { BrokenRule } from '../../mutants/broken-rules.js'
import { type Change, force, set, skip } from '../../mutants/edits.js'

/** The seed only saves time. */
type Row = readonly [words: string, change: Change, fault: RegExp, firstSeed?: number]

const EARLY_RISE = /rises to \d+ under a hold or beside older code/
const REPLAY = /replays command \d+ after a clean close/

function rulesOf(application: Partial<ApplicationSetup>, more: Focus, rows: readonly Row[]): readonly BrokenRule[] {
  const focus: Focus = { nodes: [1, 2, 3], ...more, application: { mode: 'defaults', firstRelease: 1, ...application } }
  return rows.map(([words, change, fault, firstSeed = 1]) => ({ words, change, fault, firstSeed, focus }))
}

export const APPLICATION_RULES: readonly BrokenRule[] = [
  ...rulesOf({ procedures: ['deployment'], mishaps: ['crash'] }, {}, [
    [
      'only the sender of a command has its new version',
      set('command-has-version-of-log', 'entry.own ? $it : Math.min($it, 1)'),
      /differs: command \d+ has version/,
    ],
    [
      'the commands of one node keep an old version',
      set('command-has-version-of-log', 'nodeId === 1 ? Math.min($it, 1) : $it'),
      /the version goes back/,
    ],
    ['a version rises under a hold', set('hold-limits-level', 'undefined'), EARLY_RISE],
    ['a version rises while a voter is down', set('absent-voter-limits-level', '[]'), EARLY_RISE],
    ['a version never rises', force('rise-needs-working-snapshot', true), /the version does not rise/],
    ['old code gets a later version', set('unsupported-level-halts', 'false'), /and is called with version/],
    ['a clean close stores no snapshot', set('close-stores-snapshot', 'false'), REPLAY],
    ['commands follow the snapshot of a clean close', skip('no-command-after-last-snapshot'), REPLAY],
  ]),
  ...rulesOf({ procedures: ['mishaps'], mishaps: ['crash', 'emptyDisks'] }, { hasWrongClocks: true }, [
    ['a command has the time of its sender', set('time-never-goes-back', 'timeMs'), /the time goes back/],
    ['the time stands still', set('time-never-goes-back', '$1 || $2'), /stays behind/],
    ['one wrong clock sets the time', set('time-is-median', 'timeOfDay'), /ms ahead/],
  ]),
  ...rulesOf({ procedures: ['mishaps'], mishaps: ['crash'], compactionMs: 20 }, { engineFocus: { syncMs: 20 } }, [
    [
      'commands change the state between two chunks',
      set('commands-wait-for-release', '{ released: Promise.resolve() }'),
      /restores a state that did not exist/,
    ],
    [
      'commands wait for ever after a snapshot',
      set('commands-wait-for-release', '{ released: new Promise(() => {}) }'),
      /does not serve after the faults have ended/,
    ],
    ['a restore sets the time forward', set('restore-keeps-time', '$it + 1000'), /differs: command \d+ has timeMs/],
    [
      'verify reads each replica at another index',
      force('digest-waits-for-commit', true),
      /false difference: .*verify\(\) has found different states/,
      16,
    ],
  ]),
  ...rulesOf({ procedures: ['mishaps'], mishaps: ['blackout'] }, { engineFocus: { syncMs: 20 } }, [
    [
      'a command is acknowledged before it is on disk',
      force('commit-waits-for-disks', false),
      /acknowledged command \d+ is lost/,
    ],
  ]),
  ...rulesOf({ procedures: ['mishaps'], mishaps: ['partition', 'loss'] }, {}, [
    ['a command that is sent again is applied twice', set('deduplicate-commands', '0'), /is applied twice/],
    ['an aborted command counts as unsent', set('sent-command-may-be-applied', '$it && false'), /its error says/],
    ['an outdated command stays pending', skip('outdated-command-fails'), /neither succeeds nor fails/],
  ]),
  ...rulesOf({ procedures: ['mishaps'], mishaps: ['close', 'failingSnapshots'], refusesCommands: true }, {}, [
    ['a restore forgets which commands threw', set('restore-keeps-tally', '0'), /reports a false difference/],
    ['a failed snapshot closes its replica', force('failed-snapshot-closes-no-replica', false), /ends without a cause/],
  ]),
  ...rulesOf({ procedures: ['difference'], mishaps: ['crash'], isAsync: false, refusesCommands: false }, {}, [
    ['a command that throws is not compared', skip('throw-is-recorded'), /no replica reports that node \d+ differs/],
    ['verify accepts any states', force('verify-compares-states', false), /verify does not report/],
  ]),
]
