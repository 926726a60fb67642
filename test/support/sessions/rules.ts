// The safety rules of sessions, each broken, with the fault that random histories then find.

import type { BrokenRule } from '../mutants/broken-rules.js'
import { force, rewrite, set, skip } from '../mutants/edits.js'
import { SET_TRANSFERS, TRANSFERS } from './transfers.js'

export const SESSION_RULES: readonly BrokenRule[] = [
  {
    words: 'a write under a lock is applied without checking that the lock still authorises it',
    change: force('marked-write-needs-its-mark', true),
    fault: /transfer \d+ is lost/,
    focus: TRANSFERS,
  },
  {
    words: 'a write under several locks is checked against only the last lock',
    change: set('write-needs-every-mark', '($it).slice(-1)'),
    fault: /transfer \d+ is lost/,
    firstSeed: 32,
    focus: SET_TRANSFERS,
  },
  {
    words: 'a holder of several locks registers only the first lock for its writes',
    change: set('set-places-every-mark', '[await place(holders[0])]'),
    fault: /transfer \d+ is lost/,
    firstSeed: 18,
    focus: SET_TRANSFERS,
  },
  {
    words: 'a retried write is applied twice',
    change: [...force('session-write-applies-once', true), ...force('session-keeps-invariants', true)],
    fault: /is applied twice/,
    focus: { services: ['maps'] },
  },
  {
    words: 'resuming a session does not fence its old connection',
    change: set('session-epoch-fences', 'session === undefined'),
    fault: /an earlier connection writes/,
  },
  {
    words: 'a client counts its lease from the reply instead of from its request',
    firstSeed: 425,
    change: set('session-lease-from-sending', 'performance.now()'),
    fault: /two holders/,
    focus: { services: ['locks'] },
  },
  {
    words: 'revoking a session releases its locks before its lease has expired',
    firstSeed: 20,
    change: rewrite('revocation-releases-nothing', 'this.#release([this.#remove(session)])'),
    fault: /two holders/,
    focus: { services: ['locks'], isTolerable: false },
  },
  {
    words: 'a revoked session can be renewed',
    change: force('revoked-session-is-unusable', false),
    fault: /an ended session is renewed/,
    focus: { isTolerable: false },
  },
  {
    words: 'a session expires after half of its lease',
    change: set('session-expiry-waits', '$it / 2'),
    fault: /expires within its lease/,
  },
  {
    words: 'a session expires although its renewal was committed first',
    firstSeed: 36,
    change: set('renewal-voids-expiry', 'session ? $2 : $3'),
    fault: /expires within its lease/,
  },
  {
    words: 'a job delivery is not counted as an attempt if the worker leaves or times out',
    change: force('attempt-returns-on-evidence', true),
    fault: /is delivered twice/,
    focus: { services: ['queues'] },
  },
  {
    words: 'a server requeues a job that it has already sent to a worker',
    change: force('sent-job-keeps-attempt', true),
    fault: /is delivered twice|two holders|loses job/,
    focus: { services: ['queues'] },
  },
  {
    words: 'locks are granted again immediately after the lock state was lost',
    firstSeed: 18,
    change: skip('pause-waits-for-sessions'),
    fault: /two holders/,
    focus: { services: ['locks'], faults: ['stopAll'], isTolerable: false },
  },
]
