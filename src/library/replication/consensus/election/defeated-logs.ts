// Applies the outcome of a merge of primary components to an election, so that all services keep the same side. In: the
// status reports. Out: the same reports, in which the logs of a defeated history count as empty.

import type { PrimaryView } from '../context.js'
import type { StatusReport } from '../messages.js'
import { NO_FINGERPRINT, NO_TERM, sameFingerprint } from '../term.js'
import type { ChoiceInput } from './choice.js'
import { restoredAtOf } from './precedence.js'

type Statuses = ChoiceInput['statuses']

const EMPTY: Partial<StatusReport> = {
  remembers: false,
  sure: false,
  point: { term: NO_TERM, length: 0, fingerprint: NO_FINGERPRINT },
}

/** Returns its argument if no log is defeated. */
export function withoutDefeated(statuses: Statuses, primary: PrimaryView): Statuses {
  const reports = [...statuses.values()].map(({ report }) => report)
  const logs = reports.filter(({ point }) => point.length > 0)
  // A restored backup has rules of its own.
  if (new Set(logs.map(restoredAtOf)).size > 1) return statuses
  const relationOf = ({ historyRoot }: StatusReport): string => primary.relationTo(historyRoot ?? 0)
  const own = logs.filter(report => relationOf(report) === 'own')
  // A replica may have crashed after it received the winner's log, and before it stored the label.
  const defeated = logs.filter(
    report => relationOf(report) === 'defeated' && !own.some(({ stateId }) => sameFingerprint(stateId, report.stateId)),
  )
  if (defeated.length === 0) return statuses
  // A replica of release 0.3.0 must find the same winner, from what a defeated replica reports to it.
  const change = reports.every(({ historyRoot }) => historyRoot !== undefined) ? EMPTY : { isUnused: true }
  return new Map(
    [...statuses].map(([key, status]) => [
      key,
      defeated.includes(status.report) ? { ...status, report: { ...status.report, ...change } } : status,
    ]),
  )
}
