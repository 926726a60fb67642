// The rules of leases, absent owners, the service time, watches and retries, each broken, with the fault that random
// histories then find. `npm run campaign mutations` runs them.

import type { BrokenRule } from '../mutants/broken-rules.js'
import { type Change, force, set, skip } from '../mutants/edits.js'
import type { FaultName, Focus } from './history/setup.js'

const NO_CAUSE = /without a cause/
/** The evicted holder is still blocked at the next grant, or has just resumed. */
const EVICTION = /without a cause|before the signal/
const OVERLAP = /before the signal|the list disagrees/
const STAYS = /stays locked|wait for ever/
const SLOW_CALL = /takes .* ms, not at most/
const EARLY = /ms early/
const LATE = /ms late/

type Row = readonly [
  words: string,
  change: Change,
  fault: RegExp,
  faults: readonly FaultName[],
  focus?: Focus,
  firstSeed?: number,
]

function rulesOf(service: 'locks' | 'maps' | 'queues', rows: readonly Row[]): readonly BrokenRule[] {
  const common = { services: [service], nodes: [1, 2, 3], tokenMs: 1000 }
  return rows.map(([words, change, fault, faults, focus, firstSeed = 1]) => ({
    words,
    change,
    fault,
    firstSeed,
    focus: { ...common, faults, ...focus },
  }))
}

const DAEMON: Focus = { kind: 'daemon' }
const SERVER: Focus = { kind: 'server' }

export const TIMED_RULES: readonly BrokenRule[] = [
  ...rulesOf('locks', [
    [
      'locks are dropped when a node restarts beside a busy one',
      skip('recovery-waits-for-busy-replica'),
      NO_CAUSE,
      ['blockInRestart'],
      { kind: 'embedded', isDurable: true },
    ],
    [
      'a replica that is left out loses its locks',
      force('absent-owners-keep-their-stakes', false),
      /without a cause|before the signal/,
      ['blockInRingChange'],
      DAEMON,
    ],
    [
      'a holder aborts when its replica is left out',
      skip('left-out-keeps-claims'),
      NO_CAUSE,
      ['blockInRingChange', 'overflow'],
    ],
    ['a busy process is evicted', skip('busy-process-is-not-evicted'), EVICTION, ['blockInRingChange']],
    ['an overflow closes the replica', force('overflow-rejoins', true), NO_CAUSE, ['overflow'], DAEMON],
    ['a blocked event loop ends the lease', skip('stall-extends-lease'), NO_CAUSE, ['blockInRingChange']],
    ['a holder sends no heartbeats', skip('holder-sends-heartbeats'), NO_CAUSE, ['block']],
    ['a lease never expires', force('lease-expires', true), /before the signal|knows a leader/, ['freeze'], DAEMON],
    ['the others do not wait for the lease', set('wait-out-the-lease', '0'), OVERLAP, ['freeze'], DAEMON],
    ['the others never evict a lost holder', set('wait-out-the-lease', 'Infinity'), STAYS, ['partition']],
    [
      'the lease counts from the start of the replica',
      skip('lease-counts-from-last-entry'),
      OVERLAP,
      ['freeze'],
      DAEMON,
    ],
    ['a lost node counts as an exit', force('exit-frees-at-once', true), OVERLAP, ['freeze'], DAEMON],
    ['an exit frees a lock only after the lease', skip('exit-frees-at-once'), STAYS, ['kill'], DAEMON],
    [
      'a partitioned holder waits for its lease',
      set('partition-ends-ownership', 'true'),
      /is partitioned|knows a leader/,
      ['partition'],
    ],
    [
      'a follower keeps its leader without a majority',
      set('no-leader-without-majority', 'true'),
      /knows a leader/,
      ['partition'],
    ],
    ['calls to a frozen daemon hang', force('stalled-calls-fail', true), SLOW_CALL, ['freeze'], DAEMON],
    ['calls to a frozen server hang', force('frozen-server-fails-calls', true), SLOW_CALL, ['blockReplica'], SERVER],
    [
      'a restarted process inherits the locks of its id',
      skip('other-incarnation-ends-ownership'),
      STAYS,
      ['kill'],
      { reusesPids: true },
    ],
    [
      'an eviction takes any absence',
      set('evict-only-that-absence', '$0[0]'),
      /without a cause|before the signal/,
      ['blockInRingChange', 'kill'],
      { nodes: [1, 2, 3, 4, 5], changesVoters: false },
      33,
    ],
  ]),
  ...rulesOf('maps', [
    [
      'commands are stamped before the time is known',
      set('ask-before-stamping', 'true'),
      /ms early|ms late/,
      ['rollingRestart', 'kill'],
    ],
    [
      'downtime does not count',
      set('service-time-counts-downtime', '{ ...$it, micros: state.micros || timeOfDay }'),
      LATE,
      ['stopAll'],
      { kind: 'embedded', isDurable: true, hasWrongClocks: false },
    ],
    [
      'a command of a replica that was left out is void',
      set('absent-owner-keeps-its-commands', 'log.departuresOf(self)'),
      /was left out/,
      ['blockInRingChange'],
    ],
    [
      'a watch skips what it has missed',
      set('watch-replays-history', 'undefined'),
      /resync|cannot resume/,
      ['partition'],
    ],
    ['a resumed watch starts at the present', skip('resume-replays-history'), /skips/, ['block']],
    [
      'a transaction ignores its conditions',
      set('transaction-checks-versions', 'true'),
      /no order explains/,
      ['block'],
    ],
    ['an update clears the expiry', force('write-keeps-expiry', false), LATE, ['block']],
  ]),
  ...rulesOf('queues', [
    [
      'a deadline starts again on each replica',
      set('deadline-travels-with-state', 'local + graceMs'),
      /still delayed|no worker gets/,
      ['rollingRestart'],
    ],
    ['a delayed job does not wait', set('delayed-job-waits', 'Number.MAX_SAFE_INTEGER'), EARLY, ['block']],
    ['a repeated put adds a job', force('duplicate-put-adds-nothing', true), /added twice/, ['block']],
    ['attempts have no maximum', force('last-attempt-ends-job', false), /too many attempts/, ['block']],
  ]),
]
