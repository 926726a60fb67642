// The rules for direct reports of storage, each with a mutation and the history that detects it.

import { type Change, force, rewrite, set, skip } from '../../support/mutants/edits.js'
import type { DIRECT_REPORT_HISTORIES } from '../../support/replication/search/direct-report-histories.js'

type History = keyof typeof DIRECT_REPORT_HISTORIES

const DISK_ERROR: History = 'a disk error voids the reports in flight'
const TRANSFER: History = 'reports are ordered during a transfer'

export const BROKEN_DIRECT_REPORT_RULES: readonly (readonly [words: string, history: History, change: Change])[] = [
  [
    'reports are put off beside a C daemon',
    'reports are ordered beside a C daemon',
    skip('direct-reports-need-this-release'),
  ],
  ['a term is steady during a transfer', TRANSFER, skip('steady-needs-all-holders')],
  [
    'a term is steady during a change of voters',
    'reports are ordered during a change of voters',
    force('steady-needs-secured-changes', true),
  ],
  ['direct reports are sent in any term', TRANSFER, force('unsteady-term-orders-reports', true)],
  [
    'direct reports count in any term',
    'a report that arrives during a change of voters does not count',
    skip('direct-report-needs-steady-term'),
  ],
  [
    'a change that a majority has stored is reported directly',
    'a slow disk reports the opening of a term in order',
    skip('changes-are-reported-in-order'),
  ],
  [
    'an early report counts when its entry is appended',
    'reports that overtake their entry count only when it is safe',
    rewrite('record-is-not-safe-yet', '{ $it; this.#commitDirect() }'),
  ],
  [
    'the checksum of a direct report is ignored',
    'a report with another checksum does not count',
    force('direct-report-must-match-log', true),
  ],
  ['a direct report outlasts a disk error', DISK_ERROR, skip('withdrawal-voids-direct-reports')],
  ['the report of a disk error is put off', DISK_ERROR, skip('withdrawal-is-ordered')],
  [
    'the latest direct report counts',
    'a late report does not replace a longer one',
    set('longest-direct-report-counts', 'true'),
  ],
  [
    'direct reports count only at a direct one',
    'an ordered report and a direct one are a majority',
    skip('ordered-and-direct-reports-add-up'),
  ],
  [
    'a direct report has a place in the view',
    'a late report is not confirmed as a message of the view',
    skip('direct-report-has-no-place'),
  ],
  [
    'a replica closes with a report that may be lost',
    'a replica that closes repeats its last report in order',
    set('departure-orders-last-report', 'undefined'),
  ],
  [
    'a lost report is not requested',
    'a replica that has lost reports asks for ordered ones',
    skip('lost-report-is-requested'),
  ],
  [
    'a replica without a directory waits only after a report',
    'so does a replica without a directory that has lost all of them',
    set('new-entry-awaits-reports', '0'),
  ],
  [
    'direct reports count only after a checksum from every member',
    'a replica that has no checksum from a frozen one counts direct reports',
    rewrite('steady-needs-all-holders', '{ $it; if (!context.comparison.areAllComparing) return false }'),
  ],
  [
    'reports are requested only in a steady term',
    'so does a replica whose term is not steady when its timer expires',
    rewrite('unsteady-replica-requests-reports', '{ $it; if (!this.#direct.isSteady) return false }'),
  ],
  [
    'a late ordered report causes a takeover',
    'a stalled disk causes a takeover only when a write waits for it',
    skip('committed-write-needs-no-takeover'),
  ],
  [
    'a withdrawn report counts as late',
    'a failed disk causes a takeover without a write',
    set('withdrawn-report-allows-takeover', 'true'),
  ],
  [
    'reports are put off for good',
    'writes order nothing but their commands, and one report a second',
    skip('tick-orders-reports'),
  ],
  [
    'a report is ordered twice',
    'reports that the engine has ordered are not repeated',
    force('ordered-direct-report-is-not-repeated', true),
  ],
  [
    'a log that commits in memory sends direct reports',
    'a commit in memory sends only its command, and one report a second',
    set('memory-commits-need-no-direct-report', '$1'),
  ],
  [
    'a flush waits for the next second',
    'a flush gets the reports at once, even from a disk that is late',
    skip('flush-requests-reports'),
  ],
  [
    'a probe waits for the next second',
    'a probe of the voters asks for the reports once',
    skip('probe-requests-reports'),
  ],
]
