// Ranks states that were created independently, as when two clusters meet by mistake. In: the status reports. Out: the
// state that continues. Terms play no part, because they are not comparable between clusters. Otherwise a stray node 1
// with a later term would stop the working cluster of 2, 3 and 4, or the maps would choose one side and the queues the
// other.

import { sameReplica } from '../replica-id.js'
import { isDurableLog, mayHaveWrites, type ReportedLog, remembers, type StatusReport } from '../status/report.js'
import { compareLogs, NO_FINGERPRINT, sameFingerprint } from '../term.js'
import { majorityOf } from '../voters.js'

interface Rank {
  /** The voters that are present with their recorded directory. */
  readonly directories: number
  readonly hasMajority: boolean
  readonly isUsed: boolean
  readonly lowestNode: number
}

/** True if two logs are known to have no common origin. Logs of older releases do not name theirs. */
export function areUnrelated(a: ReportedLog, b: ReportedLog): boolean {
  if (sameFingerprint(a.root, NO_FINGERPRINT) || sameFingerprint(b.root, NO_FINGERPRINT)) return false
  return !sameFingerprint(a.stateId, b.stateId) && !sameFingerprint(a.root, b.root)
}

/**
 * True if this replica's directory votes for the durable log `best`. It does not if a later state in memory uses it,
 * which started because the first start of `best` had reached too few disks.
 */
export function votesFor({ log, directoryId }: StatusReport, best: ReportedLog): boolean {
  // rule: reused-directory-abstains
  const isReused = !isDurableLog(log) && log.point.term.era > best.point.term.era && areUnrelated(log, best)
  return !isReused && best.directoryIds.some(recorded => sameReplica(recorded, directoryId))
}

/** True if the state of `a` is durable, and wins over the unrelated state of `b`. Both replicas remember theirs. */
export function winsOverUnrelated(a: StatusReport, b: StatusReport, reports: readonly StatusReport[]): boolean {
  if (!isDurableLog(a.log) || !areUnrelated(a.log, b.log)) return false
  const [first, second] = [rankOf(a, reports), rankOf(b, reports)]
  // Without this rule, if a stray node 1 without a directory has had a forced recovery, its later era would stop all
  // other nodes.
  // rule: working-cluster-outlasts-memory
  if (!isDurableLog(b.log)) return first.hasMajority
  // rule: working-cluster-wins
  if (first.hasMajority !== second.hasMajority) return first.hasMajority
  // rule: larger-cluster-wins
  if (first.directories !== second.directories) return first.directories > second.directories
  // rule: used-cluster-wins
  if (first.isUsed !== second.isUsed) return first.isUsed
  return first.lowestNode < second.lowestNode
}

/** The rank only chooses between states. The winner still needs its quorum, for which `votesFor` alone decides. */
function rankOf(own: StatusReport, reports: readonly StatusReport[]): Rank {
  const possible = reports.filter(report => !remembers(report) || !areUnrelated(report.log, own.log))
  const holders = possible.filter(remembers)
  const { log } = holders.reduce((a, b) => (compareLogs(b.log.point, a.log.point) > 0 ? b : a), own)
  const directories = log.directoryIds.filter(
    recorded =>
      log.voters.includes(recorded.nodeId) &&
      possible.some(report => sameReplica(report.directoryId, recorded) && votesFor(report, log)),
  ).length
  return {
    directories,
    hasMajority: directories >= majorityOf(log.voters),
    isUsed: holders.some(holder => mayHaveWrites(holder.log)),
    lowestNode: Math.min(...holders.map(({ replica }) => replica.nodeId)),
  }
}
