// Applies the outcome of a merge of primary components to an election, so that all services keep the same side. In: the
// status reports. Out: the same reports, in which the logs of a defeated history count as empty.

import type { PrimaryView } from '../context.js'
import { BASE_LEVEL, hasRule } from '../feature-rules.js'
import type { StatusReport } from '../messages.js'
import { NO_FINGERPRINT, NO_TERM, sameFingerprint } from '../term.js'
import type { ChoiceInput } from './choice.js'
import { restoredAtOf } from './precedence.js'
import { areUnrelated, mayHaveWrites } from './unrelated.js'

type Statuses = ChoiceInput['statuses']
export type LabelledLog = Pick<StatusReport, 'stateId' | 'isUnused' | 'details' | 'root' | 'historyRoot'>

const EMPTY: Partial<StatusReport> = {
  remembers: false,
  sure: false,
  point: { term: NO_TERM, length: 0, fingerprint: NO_FINGERPRINT },
}

/**
 * True if `b` was founded separately under release 0.3.0, and has lost against the upgraded log `a`. That release
 * stores no labels, so `b` has none, or has received the winner's at its upgrade.
 */
export function defeatsOlderLog(primary: PrimaryView, a: LabelledLog, b: LabelledLog): boolean {
  const hasLabel = ({ details }: LabelledLog): boolean => hasRule(details?.level ?? BASE_LEVEL, 'historyLabels')
  if (!hasLabel(a) || hasLabel(b) || !areUnrelated(a, b) || restoredAtOf(a) !== restoredAtOf(b)) return false
  // rule: upgraded-log-defeats-older-one
  return primary.outranksOlderRelease && primary.relationTo(a.historyRoot ?? 0) === 'own' && mayHaveWrites(a)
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
  const older = logs.filter(report => own.some(winner => defeatsOlderLog(primary, winner, report)))
  if (defeated.length + older.length === 0) return statuses
  // A replica of release 0.3.0 must find the same winner, from what a defeated replica reports to it.
  const isShared = older.length === 0 && reports.some(({ historyRoot }) => historyRoot === undefined)
  const change = isShared ? { isUnused: true } : EMPTY
  return new Map(
    [...statuses].map(([key, status]) => [
      key,
      [...defeated, ...older].includes(status.report) ? { ...status, report: { ...status.report, ...change } } : status,
    ]),
  )
}
