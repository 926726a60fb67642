// Mutations of locks, maps and queues, each with the fault that random histories find.

import type { Focus } from '../../support/coordination/history/setup.js'
import type { BrokenRule } from '../../support/mutants/broken-rules.js'
import { force, rewrite, set, skip } from '../../support/mutants/edits.js'

const SMALL = {
  nodes: [1, 2, 3],
  faults: ['kill', 'stopAll', 'partition'],
  isDurable: false,
  hasWrongClocks: false,
} as const
const LOCKS: Focus = { ...SMALL, services: ['locks'] }
const PARTITIONS: Focus = { ...LOCKS, faults: ['partition'] }
const MAPS: Focus = { ...SMALL, services: ['maps'] }
const QUEUES: Focus = { ...SMALL, services: ['queues'] }

/** The invariants would refuse the wrong grant before the checker of the history could find it. */
const NO_INVARIANTS = set('grant-keeps-invariants', 'true')

export const BROKEN_RULES: readonly BrokenRule[] = [
  {
    words: 'a lock is still held by a client that has exited',
    firstSeed: 5,
    change: skip('release-locks-of-departed'),
    focus: LOCKS,
    fault: /wait for ever|stays locked/,
  },
  {
    words: 'two holders have the same fencing token',
    change: [...set('increasing-fencing-token', 'Math.max($1 - 1, $2)'), ...NO_INVARIANTS],
    focus: LOCKS,
    fault: /two holders use|clients hold/,
  },
  {
    words: 'fencing tokens are reset after a stop of all nodes',
    change: [...set('increasing-fencing-token', '$1'), ...NO_INVARIANTS],
    focus: LOCKS,
    // A reused fencing token can also be reported as a violation of mutual exclusion.
    fault: /is lower than an earlier one|two holders use|clients hold/,
  },
  {
    words: 'a lock is held in exclusive and shared mode at once',
    change: [...set('only-shared-holders-coexist', '$1 || $2'), ...NO_INVARIANTS],
    focus: LOCKS,
    fault: /clients hold|before the signal/,
  },
  {
    words: 'a lock has two holders',
    change: [...force('only-shared-holders-coexist', true), ...NO_INVARIANTS],
    focus: LOCKS,
    fault: /clients hold|before the signal/,
  },
  {
    words: 'a partitioned client keeps its lock',
    firstSeed: 5,
    change: skip('lose-claims-without-quorum'),
    focus: PARTITIONS,
    fault: /is partitioned, and believes/,
  },
  {
    words: 'a lock that was released without quorum stays held',
    firstSeed: 32,
    change: skip('send-releases-on-resume'),
    focus: PARTITIONS,
    fault: /wait for ever|stays locked/,
  },
  {
    words: 'a read does not wait for earlier acknowledged writes',
    firstSeed: 7,
    change: rewrite('sync-before-read', 'await this.open()'),
    focus: MAPS,
    fault: /no order explains|ms (early|late)|ephemeral entry/,
  },
  {
    words: 'a conditional write replaces an entry that has changed',
    firstSeed: 4,
    change: set('transaction-checks-versions', 'true'),
    focus: MAPS,
    fault: /no order explains/,
  },
  {
    words: 'an ephemeral entry outlives its client',
    firstSeed: 25,
    change: skip('delete-ephemeral-entries'),
    focus: MAPS,
    fault: /has outlived it/,
  },
  {
    words: 'a job is still held by a client that has exited',
    firstSeed: 4,
    change: skip('requeue-jobs-of-departed'),
    focus: QUEUES,
    fault: /is lost|stays with a worker/,
  },
  {
    words: 'a completed job is redelivered when its client exits',
    change: skip('remove-acknowledged-job'),
    focus: QUEUES,
    fault: /was done, and comes again|stays with a worker/,
  },
  {
    words: 'job ids are reset after a stop of all nodes',
    change: set('increasing-job-id', '$1'),
    focus: QUEUES,
    fault: /comes after job/,
  },
]
