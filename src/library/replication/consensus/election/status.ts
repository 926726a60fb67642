// Builds the status report of a replica from its memory. choice.ts reads the reports.

import type { ReplicaContext } from '../context.js'
import { BASE_LEVEL, hasRule } from '../feature-rules.js'
import type { LogBound } from '../journal.js'
import type { ReplicaLog } from '../log.js'
import { GroupMessage, type ReleaseMessage, type StatusReport } from '../messages.js'
import { NO_REPLICA } from '../replica-id.js'
import { compareTerms, NO_TERM, type Term } from '../term.js'
import { allowedLevelOf } from '../upgrade.js'
import { mayHaveWrites } from './unrelated.js'

type ReportedLog = Pick<
  StatusReport,
  | 'stateId'
  | 'point'
  | 'voters'
  | 'votersMayChange'
  | 'isDurable'
  | 'directoryIds'
  | 'isUnused'
  | 'isBecomingDurable'
  | 'isRecovering'
  | 'details'
  | 'root'
>

export function reportedLog(log: ReplicaLog, unreadable?: LogBound): ReportedLog {
  const {
    stateId,
    point,
    voters,
    votersMayChange,
    isDurable,
    directoryIds,
    isUnused,
    isBecomingDurable,
    isRecovering,
    written,
  } = log
  const { level, restoredAt, root } = log.features
  const details =
    hasRule(level, 'reportedLevel') || unreadable ? { level, restoredAt, root, written, unreadable } : undefined
  return {
    stateId,
    point,
    voters,
    votersMayChange,
    isDurable,
    directoryIds,
    isUnused,
    isBecomingDurable,
    isRecovering,
    details,
    root: details === undefined ? root : undefined,
  }
}

export function reportedLevels({
  service,
}: ReplicaContext['options']): Pick<ReleaseMessage, 'supportedLevel' | 'heldBack'> {
  const supportedLevel = service?.level ?? BASE_LEVEL
  return { supportedLevel, heldBack: supportedLevel - allowedLevelOf(service) }
}

export function hasDurableWrites({ log, remembers, unreadable }: ReplicaContext['memory']): boolean {
  // At the base feature level a report has no `details`, which show the writes beyond the commit index.
  const hasWrites = mayHaveWrites(reportedLog(log, unreadable)) || compareTerms(log.written, NO_TERM) !== 0
  return log.isDurable && remembers && hasWrites
}

/**
 * Builds this replica's status report. If it has details at the base feature level, a copy without them is sent first,
 * so that replicas that predate feature levels can read it and send the state.
 */
export function statusReports(
  { memory, options, journal, lineage, transferPhase, isQuorate }: ReplicaContext,
  ring: Term,
  extra: Parameters<ReplicaContext['reportStatus']>[0] & Pick<StatusReport, 'inTerm'>,
): readonly StatusReport[] {
  const { log, remembers, sawBeginning, isSure, seen, hasRestarted, isDamaged, unreadable } = memory
  // Any voter may take over, so it is not enough that fewer than a majority have been away.
  // rule: takeover-ends-certainty
  const mayBeOvertaken = options.service?.followsQuorum && log.isDurable && !memory.copies.areAccountedFor
  const report: StatusReport = {
    type: GroupMessage.STATUS,
    incarnation: options.self.incarnation,
    term: ring,
    remembers,
    sawBeginning,
    sure: isSure && !mayBeOvertaken,
    seen,
    hasRestarted,
    isDamaged,
    isCommitted: log.tail.length === 0,
    // Other replicas rely on this, so it waits until the ring has been checked for quorum and for pauses.
    isInSync: memory.isInSync && /* rule: report-sync-after-check */ isQuorate,
    ...options.service?.hosts?.local,
    directoryId: options.directoryId ?? NO_REPLICA,
    promised: journal.promised,
    ...reportedLevels(options),
    ...reportedLog(log, unreadable),
    // Release 0.3.0 knows no defeated histories, but prefers a log that is in use.
    ...(lineage.isDefeated && { isUnused: true }),
    hasTransfer: transferPhase === 'receiving' || transferPhase === 'catching up',
    answered: 0,
    asks: false,
    forcesRecovery: false,
    isTakeover: false,
    ...extra,
  }
  if (report.details === undefined || hasRule(report.details.level, 'reportedLevel')) return [report]
  // The report without details names no directory, so that it does not count toward a majority.
  return [{ ...report, directoryId: NO_REPLICA, details: undefined, root: report.details.root }, report]
}
