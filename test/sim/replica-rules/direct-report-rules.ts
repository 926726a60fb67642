// The rules for direct reports of storage, each with a mutation and the history that detects it.

import { type Change, force, rewrite, set, skip } from '../../support/mutants/edits.js'
import type { DIRECT_REPORT_HISTORIES } from '../../support/replication/search/direct-report-histories.js'

type History = keyof typeof DIRECT_REPORT_HISTORIES

const DISK_ERROR: History = 'a disk error invalidates the acknowledgements in flight'
const TRANSFER: History = 'acknowledgements fall back to the ring during a state transfer'

export const BROKEN_DIRECT_REPORT_RULES: readonly (readonly [words: string, history: History, change: Change])[] = [
  [
    'disk acknowledgements through the ring are delayed although a C daemon can receive no others',
    'acknowledgements fall back to the ring if a member runs the C daemon',
    skip('direct-reports-need-safe-delivery'),
  ],
  [
    'point-to-point disk acknowledgements stay enabled during a state transfer',
    TRANSFER,
    skip('steady-needs-all-holders'),
  ],
  [
    'point-to-point disk acknowledgements stay enabled during a change of voters',
    'acknowledgements fall back to the ring during a change of voters',
    force('steady-needs-secured-changes', true),
  ],
  [
    'point-to-point disk acknowledgements are sent even while the term is not stable',
    TRANSFER,
    force('unsteady-term-orders-reports', true),
  ],
  [
    'point-to-point disk acknowledgements are counted even while the term is not stable',
    'a direct acknowledgement that arrives during a change of voters is ignored',
    skip('direct-report-needs-steady-term'),
  ],
  [
    'a change of term or voters is acknowledged point-to-point instead of through the ring',
    'a replica with a slow disk acknowledges the start of a term through the ring',
    skip('changes-are-reported-in-order'),
  ],
  [
    'an early disk acknowledgement commits an entry before all nodes have received it',
    'an acknowledgement that arrives before its log entry counts only once all nodes have that entry',
    rewrite('record-is-not-safe-yet', '{ $it; this.#commitDirect() }'),
  ],
  [
    'the log checksum in a point-to-point disk acknowledgement is ignored',
    'an acknowledgement with a different log checksum is ignored',
    force('direct-report-must-match-log', true),
  ],
  [
    'a point-to-point disk acknowledgement stays valid after a disk error',
    DISK_ERROR,
    skip('withdrawal-voids-direct-reports'),
  ],
  ['the announcement of a disk error is deferred', DISK_ERROR, skip('withdrawal-is-ordered')],
  [
    'a delayed disk acknowledgement overrides one that covers more of the log',
    'a delayed acknowledgement does not override one that covers more of the log',
    set('longest-direct-report-counts', 'true'),
  ],
  [
    'point-to-point and ring-ordered disk acknowledgements are not added up for a majority',
    'one acknowledgement through the ring and one direct one add up to a majority',
    skip('ordered-and-direct-reports-add-up'),
  ],
  [
    "a point-to-point disk acknowledgement is counted as one of the view's ordered messages",
    "a late direct acknowledgement is not counted among the view's totally ordered messages",
    skip('direct-report-has-no-place'),
  ],
  [
    'a replica closes without repeating its last disk acknowledgement through the ring',
    'a closing replica repeats its last acknowledgement through the ring',
    set('departure-orders-last-report', 'undefined'),
  ],
  [
    'a lost disk acknowledgement is never requested again',
    'a replica requests lost acknowledgements through the ring',
    skip('lost-report-is-requested'),
  ],
  [
    'a diskless replica does not notice that all disk acknowledgements were lost',
    'a diskless replica that has lost all acknowledgements requests them through the ring',
    set('new-entry-awaits-reports', '0'),
  ],
  [
    'lost disk acknowledgements go unnoticed after a commit through the ring',
    'a replica that has lost all acknowledgements requests them even if its last commit went through the ring',
    set('every-entry-has-a-timeout', '0'),
  ],
  [
    'missing disk acknowledgements are requested only while the term is stable',
    'a replica requests missing acknowledgements on a timeout even if its term is not stable',
    rewrite('unsteady-replica-requests-reports', '{ $it; if (!this.#direct.isSteady) return false }'),
  ],
  [
    'a late disk acknowledgement causes a leader change although no write waits for it',
    'the peer of a replica with a stalled disk starts a new term only when a write waits for that disk',
    skip('committed-write-needs-no-takeover'),
  ],
  [
    'a failed disk is treated as merely slow, and causes no leader change',
    'the peer of a replica with a failed disk starts a new term even if no write is pending',
    set('withdrawn-report-allows-takeover', 'true'),
  ],
  [
    'deferred disk acknowledgements are never sent through the ring',
    'only commands, and one acknowledgement a second, pass through the ring',
    skip('tick-orders-reports'),
  ],
  [
    'a disk acknowledgement is sent through the ring twice',
    'acknowledgements that already went through the ring are not repeated',
    force('ordered-direct-report-is-not-repeated', true),
  ],
  [
    'a log that commits in memory sends needless point-to-point disk acknowledgements',
    'a service that commits in memory sends only its commands, plus one acknowledgement a second',
    set('memory-commits-need-no-direct-report', '$1'),
  ],
  [
    'a flush waits for the periodic disk acknowledgements instead of requesting them',
    'a flush gets the acknowledgements without waiting for a timer, even from a slow disk',
    skip('flush-requests-reports'),
  ],
  [
    'a liveness check of the voters needlessly waits for the periodic disk acknowledgements',
    'a health check of the voters requests their acknowledgements only once',
    skip('probe-requests-reports'),
  ],
  [
    'the disk acknowledgement that completes a majority does not wake the replica',
    'only commands, and one acknowledgement a second, pass through the ring',
    rewrite('last-missing-report-wakes-replica', 'return missing'),
  ],
]
