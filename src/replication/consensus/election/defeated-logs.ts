// Applies the outcome of a merge of primary components to an election, so that all services keep the same side. In: the
// status reports. Out: the same reports, in which the logs of a defeated history count as empty.

import type { PrimaryView } from '../context.js'
import { defeatsOlderLog } from '../older/unlabelled-logs.js'
import { type ReportedLog, type StatusReport, superseded } from '../status/report.js'
import { type LogPoint, NO_FINGERPRINT, NO_TERM, sameFingerprint } from '../term.js'

const EMPTY: LogPoint = { term: NO_TERM, length: 0, fingerprint: NO_FINGERPRINT }

/** Returns its argument if no log is defeated. */
export function withoutDefeated(reports: readonly StatusReport[], primary: PrimaryView): readonly StatusReport[] {
  const logs = reports.map(({ log }) => log).filter(({ point }) => point.length > 0)
  // A restored backup has rules of its own.
  if (new Set(logs.map(({ restoredAt }) => restoredAt)).size > 1) return reports
  const relationOf = ({ historyRoot }: ReportedLog): string => primary.relationTo(historyRoot ?? 0)
  const own = logs.filter(log => relationOf(log) === 'own')
  // A replica may have crashed after it received the winner's log, and before it stored the label.
  const defeated = logs.filter(
    log => relationOf(log) === 'defeated' && !own.some(({ stateId }) => sameFingerprint(stateId, log.stateId)),
  )
  const older = logs.filter(log => own.some(winner => defeatsOlderLog(primary, winner, log)))
  if (defeated.length + older.length === 0) return reports
  // A replica without a primary component must find the same winner, from what a defeated replica reports to it.
  const isShared = older.length === 0 && reports.some(({ log }) => log.historyRoot === undefined)
  return reports.map(report => {
    const { log } = report
    if (!defeated.includes(log) && !older.includes(log)) return report
    if (isShared) return { ...report, log: { ...log, isUnused: true } }
    return { ...superseded(report, { isSure: false }), log: { ...log, point: EMPTY } }
  })
}
