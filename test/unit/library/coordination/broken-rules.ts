// Mutations of locks, maps and queues, each with the fault that random histories find.

import type { BrokenRule } from '../../../support/mutants/broken-rules.js'
import { force, rewrite, set, skip } from '../../../support/mutants/edits.js'

export const BROKEN_RULES: readonly BrokenRule[] = [
  {
    words: 'a lock stays with a program that has gone',
    change: skip('release-locks-of-departed'),
    fault: /wait for ever|stays locked/,
  },
  {
    words: 'two holders have the same fence',
    change: set('increasing-fencing-token', 'Math.max($1 - 1, $2)'),
    fault: /two holders use/,
  },
  {
    words: 'fences begin again after a stop of all nodes',
    change: set('increasing-fencing-token', '$1'),
    // A fence that comes again can look like one of a lock that nobody else may hold.
    fault: /is lower than an earlier one|two holders use|programs hold/,
  },
  {
    words: 'a lock is held by one alone and by others',
    change: set('only-shared-holders-coexist', '$1 || $2'),
    fault: /programs hold/,
  },
  {
    words: 'a lock has two holders',
    change: force('only-shared-holders-coexist', true),
    fault: /programs hold|wait for ever/,
  },
  {
    words: 'a program that is cut off keeps its lock',
    change: skip('lose-claims-without-quorum'),
    fault: /cut off believes to hold/,
  },
  {
    words: 'what was given back without a quorum stays locked',
    change: skip('send-releases-on-resume'),
    fault: /wait for ever|stays locked/,
  },
  {
    words: 'a read does not wait for what was answered before',
    change: rewrite('sync-before-read', 'await this.#open()'),
    fault: /no order explains/,
  },
  {
    words: 'an entry is replaced that has changed since',
    change: skip('compare-version'),
    fault: /no order explains/,
  },
  {
    words: 'an entry outlives its program',
    change: skip('delete-ephemeral-entries'),
    fault: /has outlived it/,
  },
  {
    words: 'a job stays with a program that has gone',
    change: skip('requeue-jobs-of-departed'),
    fault: /is lost|nobody gets/,
  },
  {
    words: 'a job that is done comes back when its program goes',
    change: skip('remove-acknowledged-job'),
    fault: /was done, and comes again/,
  },
  {
    words: 'ids of jobs begin again after a stop of all nodes',
    change: set('increasing-job-id', '$1'),
    fault: /comes after job/,
  },
]
