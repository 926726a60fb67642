// Ranks states that were created independently, as when two clusters meet by mistake. In: the replicas' status reports.
// Out: the state that continues. Terms play no part: they are not comparable between clusters, and differ from service
// to service.

import type { StatusReport } from '../messages.js'
import { sameReplica } from '../replica-id.js'
import { compareLogs, compareTerms, type Fingerprint, NO_FINGERPRINT, NO_TERM, sameFingerprint } from '../term.js'
import { majorityOf } from '../voters.js'
import type { ReplicaStatus } from './choice.js'

type Identified = Pick<StatusReport, 'stateId' | 'details' | 'root'>

interface Standing {
  /** The voters that are present with their recorded directory. */
  readonly directories: number
  readonly hasMajority: boolean
  readonly isUsed: boolean
  readonly lowestNode: number
}

/** True if a log may contain writes. Uncommitted and unreadable entries count: a stored commit index may be stale. */
export function mayHaveWrites({ isUnused, details }: Pick<StatusReport, 'isUnused' | 'details'>): boolean {
  return !isUnused || details?.unreadable !== undefined || compareTerms(details?.written ?? NO_TERM, NO_TERM) !== 0
}

function rootOf({ details, root }: Identified): Fingerprint {
  return details?.root ?? root ?? NO_FINGERPRINT
}

/** True if two logs are known to have no common origin. Logs of older releases do not name theirs. */
export function areUnrelated(a: Identified, b: Identified): boolean {
  const roots = [rootOf(a), rootOf(b)] as const
  if (roots.some(root => sameFingerprint(root, NO_FINGERPRINT))) return false
  return !sameFingerprint(a.stateId, b.stateId) && !sameFingerprint(...roots)
}

/**
 * True if this replica's directory votes for the durable log `best`. It does not if a later state in memory uses it,
 * which started because the first start of `best` had reached too few disks.
 */
export function votesFor(report: StatusReport, best: StatusReport): boolean {
  // rule: reused-directory-abstains
  const isReused = !report.isDurable && report.point.term.era > best.point.term.era && areUnrelated(report, best)
  return !isReused && best.directoryIds.some(directoryId => sameReplica(directoryId, report.directoryId))
}

function standingOf(status: ReplicaStatus, answers: readonly ReplicaStatus[]): Standing {
  const possible = answers.filter(({ report }) => !report.remembers || !areUnrelated(report, status.report))
  const holders = possible.filter(({ report }) => report.remembers)
  const best = holders.reduce((a, b) => (compareLogs(b.report.point, a.report.point) > 0 ? b : a), status)
  const { voters, directoryIds } = best.report
  const directories = directoryIds.filter(
    directoryId =>
      voters.includes(directoryId.nodeId) &&
      possible.some(({ report }) => sameReplica(report.directoryId, directoryId) && votesFor(report, best.report)),
  ).length
  return {
    directories,
    hasMajority: directories >= majorityOf(voters),
    isUsed: holders.some(({ report }) => mayHaveWrites(report)),
    lowestNode: Math.min(...holders.map(({ replica }) => replica.nodeId)),
  }
}

/** True if the state of `a` is durable, and wins over the unrelated state of `b`. Both replicas remember theirs. */
export function winsOverUnrelated(a: ReplicaStatus, b: ReplicaStatus, answers: readonly ReplicaStatus[]): boolean {
  if (!a.report.isDurable || !areUnrelated(a.report, b.report)) return false
  const [first, second] = [standingOf(a, answers), standingOf(b, answers)]
  // rule: working-cluster-outlasts-memory
  if (!b.report.isDurable) return first.hasMajority
  // rule: working-cluster-wins
  if (first.hasMajority !== second.hasMajority) return first.hasMajority
  // rule: larger-cluster-wins
  if (first.directories !== second.directories) return first.directories > second.directories
  // rule: used-cluster-wins
  if (first.isUsed !== second.isUsed) return first.isUsed
  return first.lowestNode < second.lowestNode
}
