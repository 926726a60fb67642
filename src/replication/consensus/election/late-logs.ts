// Decides whether a report that arrives in an open term ends that term. In: the report, and the log that this replica
// follows. Out: whether an election with that member would choose its log instead.

import type { ReplicaContext } from '../context.js'
import { reportedLog } from '../status/codec.js'
import { isBackup, remembers, type StatusReport } from '../status/report.js'
import { sameFingerprint } from '../term.js'
import { isOnePrimary, outranksTermOf, winsMerge } from './precedence.js'

export function outranksOpenTerm(report: StatusReport, { group, kernel, lineage, rules }: ReplicaContext): boolean {
  const { log, replica, request } = report
  if (!remembers(report)) return isBackup(log) && kernel.log.isUnused && !request.inTerm
  const { level, restoredAt } = kernel.log.features
  if (lineage.hasLost(log) && log.restoredAt === restoredAt) return false
  const own = reportedLog(kernel.log)
  // Suppose that 3 has continued after a forced recovery, and 1 and 2 return first. Without a new election, they would
  // overwrite the state of 3 when it joins.
  if (outranksTermOf(log, own, rules)) return true
  const mayMerge = rules.allowsTakeoverAt(level) || (rules.hasPrimary && !isOnePrimary(log, own))
  const isOtherSide = mayMerge && !sameFingerprint(log.stateId, own.stateId)
  // rule: late-side-restarts-election
  return isOtherSide && group.cameLate(replica) && !request.inTerm && winsMerge(log, own)
}
