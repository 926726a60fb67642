// For each checker of whole nodes, a mutation that breaks its guarantee, and the fault that the checker then reports.

import { MAJORITY_OF_STOPS } from '../../sim/replica-rules/clean-stop-rules.js'
import type { FaultName, Focus, StopName } from '../coordination/history/setup.js'
import type { BrokenRule } from '../mutants/broken-rules.js'
import { type Change, force, rewrite, set, skip } from '../mutants/edits.js'
import { APPLICATION_RULES } from './applications/rules.js'
import { OPERATION_RULES } from './operations/rules.js'

type Row = readonly [words: string, change: Change, fault: RegExp, faults: readonly FaultName[], focus?: Focus]

const FAST_NETWORK = { heldLevel: undefined, delayMs: 0.1, loss: 0, largeState: undefined, activity: 1 }
/** The invariants would refuse the wrong grant before a checker could find it. */
const NO_INVARIANTS = set('grant-keeps-invariants', 'true')

const RECOVERIES: Focus = { hasRecoveries: true }
const GOES_BACK = /goes back to/

function rulesOf(services: NonNullable<Focus['services']>, rows: readonly Row[]): readonly BrokenRule[] {
  return rows.map(([words, change, fault, faults, focus]) => ({
    ...{ words, change, fault },
    focus: {
      ...{ services, faults, nodes: [1, 2, 3], tokenMs: 1000, hasSessions: false, isTolerable: false, ...focus },
      engineFocus: { ...FAST_NETWORK, ...focus?.engineFocus },
    },
  }))
}

const TWO_HOLDERS = /has two holders/

const CLEAN_STOP_ROWS: readonly (readonly [words: string, change: Change, fault: RegExp, stop: StopName])[] = [
  ['grants pause after a clean stop', set('clean-stop-ends-pause', '() => !isOver()'), /grants pause for/, 'idle'],
  ['a session does not keep the pause', force('session-keeps-pause', true), /grants do not pause/, 'inUse'],
  ['a clean stop ends a pause', force('unfinished-pause-starts-again', true), TWO_HOLDERS, 'stopInPause'],
  ['an idle log counts as complete', set('idle-state-needs-complete-log', 'true'), TWO_HOLDERS, 'crashBeforeStop'],
  ['a stop counts without a term before it', skip('clean-stop-needs-term'), TWO_HOLDERS, 'crashBeforeStop'],
  ['an old copy of a disk completes a majority of clean stops', MAJORITY_OF_STOPS, TWO_HOLDERS, 'oldCopy'],
]

export const WHOLE_NODE_RULES: readonly BrokenRule[] = [
  ...rulesOf(
    ['maps'],
    [
      [
        'a read is stale',
        rewrite('sync-before-read', 'await this.open()'),
        /no order explains|ms (early|late)/,
        ['partition'],
      ],
      [
        'a transaction ignores its conditions',
        set('transaction-checks-versions', 'true'),
        /no order explains/,
        ['block'],
      ],
      [
        'a write is acknowledged before it is on disk',
        force('commit-waits-for-disks', false),
        /acknowledged write \d+ is lost|stands for two changes|ms early/,
        ['stopAll'],
        { isDurable: true, engineFocus: { syncMs: 20, triggers: ['acknowledgements'] } },
      ],
      [
        'a frozen leader stops a healthy majority',
        force('silent-leader-is-replaced', true),
        /do not serve .* beside a healthy majority/,
        ['hang', 'hang', 'kill'],
        { engineFocus: { triggers: ['election reports'] } },
      ],
      ['a node is never ready', set('ready-with-vote', 'false'), /does not become ready/, ['kill']],
    ],
  ),
  ...rulesOf(
    ['locks'],
    [
      [
        'a lock is granted again during the lease of its holder',
        set('wait-out-the-lease', '0'),
        /has two holders|before the signal/,
        ['partition'],
        { removesSlowNodes: true },
      ],
      [
        'a lock is granted again just when the lease of its holder ends',
        set('wait-out-the-lease', 'Math.ceil(since + leaseMs + 50 - now)'),
        /only \d+ ms after the end of the lease/,
        ['partition'],
        { removesSlowNodes: true },
      ],
      [
        'the last waiter is served first',
        set('grants-in-request-order', '[...$it].reverse()'),
        /which asked first/,
        ['block'],
      ],
      [
        'a fencing token is repeated',
        [...set('increasing-fencing-token', 'Math.max($1 - 1, 1)'), ...NO_INVARIANTS],
        /two holders use|clients hold/,
        ['block'],
      ],
    ],
  ),
  ...rulesOf(
    ['locks', 'maps'],
    [['a former holder writes', force('marked-write-needs-its-mark', true), /guarded write \d+ is lost/, ['block']]],
  ),
  ...rulesOf(
    ['maps'],
    [
      [
        'a former active process overwrites the checkpoint of its successor',
        set('active-marks-its-writes', 'true'),
        /acknowledged step \d+ is lost|of a former active process/,
        ['partition'],
        { isDurable: false, engineFocus: { failover: 'server', activity: 0 } },
      ],
      [
        'a successor leaves the mark of a former active process',
        force('claim-revokes-former-marks', false),
        /acknowledged step \d+ is lost|of a former active process/,
        ['freeze', 'partition'],
        { isDurable: false, engineFocus: { failover: 'map', activity: 0 } },
      ],
    ],
  ),
  ...rulesOf(
    ['maps'],
    [
      ['a forced recovery keeps its history', force('recovery-starts-history', false), GOES_BACK, [], RECOVERIES],
      ['a server states no history', set('history-precedes-reply', 'undefined'), GOES_BACK, [], RECOVERIES],
      ['a client needs no evidence', force('other-history-needs-evidence', false), GOES_BACK, [], RECOVERIES],
      ['a client behind a proxy goes back', set('proxy-client-never-returns', 'false'), GOES_BACK, [], RECOVERIES],
    ],
  ),
  ...rulesOf(
    ['queues'],
    [['a job is lost', skip('requeue-jobs-of-departed'), /is lost|stays with a worker/, ['kill']]],
  ),
  ...rulesOf(
    ['events'],
    [
      [
        'a node skips a message that it has not received',
        rewrite('stop-at-gap', 'if ($1) { this.highDelivered = seq; continue }'),
        /different messages|misses/,
        ['loss'],
      ],
      [
        'a safe send resolves although a node has left without its message',
        set('lost-nodes-are-unknown', '[]'),
        /misses the safe send/,
        ['partition'],
      ],
    ],
  ),
  {
    words: 'a write is acknowledged in memory, although no node has asked for that',
    change: set('data-needs-disk', 'true'),
    fault: /acknowledged write \d+ is lost/,
    focus: {
      ...{ usesDefaults: true, nodes: [1, 2, 3], services: ['maps'], faults: ['closeAll'] },
      engineFocus: { ...FAST_NETWORK, directories: [] },
    },
  },
  {
    words: 'the delayed leave message of an earlier run releases a lock',
    change: set('exit-names-run-in-ring', 'true'),
    fault: /has two holders|before the signal/,
    focus: {
      usesDefaults: true,
      nodes: [1, 2, 3],
      services: ['locks'],
      faults: ['strayRun'],
      engineFocus: FAST_NETWORK,
    },
  },
  ...CLEAN_STOP_ROWS.map(([words, change, fault, stop]) => ({
    ...{ words, change, fault },
    focus: { stops: [stop], nodes: [1, 2, 3], tokenMs: 1000, engineFocus: FAST_NETWORK },
  })),
  ...OPERATION_RULES,
  ...APPLICATION_RULES,
]
