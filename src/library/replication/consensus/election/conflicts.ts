// Decides an election among logs of one state that have diverged. In: the status reports, and the conflicts that the
// replicas have found (../comparison.ts). Out: the reports that count, and whether the chosen log may continue.

import type { ConflictMessage } from '../messages.js'
import { addressKey, type ReplicaId, sameReplica } from '../replica-id.js'
import { sameLog } from '../term.js'
import { countVoters, majorityOf } from '../voters.js'
import type { Choice, ReplicaStatus } from './choice.js'

/** A CONFLICT message with its sender. */
export interface Conflict extends Pick<ConflictMessage, 'other' | 'isSettled'> {
  readonly sender: ReplicaId
}

type Statuses = ReadonlyMap<string, ReplicaStatus>

/** A replica may be unable to compare its log, but a conflict holds for all logs that are equal. */
function opponentsOf(own: ReplicaStatus, statuses: Statuses, conflicts: readonly Conflict[]): readonly ReplicaStatus[] {
  const all = [...statuses.values()].filter(({ report }) => report.remembers)
  const hasLogOf = ({ report }: ReplicaStatus, replica: ReplicaId): boolean =>
    all.some(other => sameReplica(other.replica, replica) && sameLog(other.report.point, report.point))
  return all.filter(other =>
    conflicts.some(
      ({ sender: a, other: b }) => (hasLogOf(own, a) && hasLogOf(other, b)) || (hasLogOf(own, b) && hasLogOf(other, a)),
    ),
  )
}

/** Clears `remembers` for each replica that has a majority of the voters against it. */
export function withoutOutvoted(statuses: Statuses, conflicts: readonly Conflict[]): Statuses {
  if (conflicts.length === 0) return statuses
  const all = [...statuses.values()].filter(({ report }) => report.remembers)
  const opponents = (status: ReplicaStatus): readonly ReplicaStatus[] => opponentsOf(status, statuses, conflicts)
  const isMajority = (side: readonly ReplicaStatus[]): boolean => {
    const agreeing = side.filter(each => !opponents(each).some(other => side.includes(other)))
    const nodes = new Set(agreeing.map(({ replica }) => replica.nodeId))
    return agreeing.some(({ report: { voters } }) => countVoters(voters, nodes) >= majorityOf(voters))
  }
  const hasMajorityAgainst = (status: ReplicaStatus): boolean => {
    const settled = conflicts.filter(({ other, isSettled }) => isSettled && sameReplica(other, status.replica))
    const later = all.find(({ replica }) => settled.some(({ sender }) => sameReplica(sender, replica)))
    // A majority has had that later log, so a replica without a conflict counts for it, even if it cannot compare.
    // rule: later-commit-outvotes-diverged-log
    if (later !== undefined && isMajority(all.filter(each => !opponents(later).includes(each)))) return true
    return isMajority(opponents(status))
  }
  const counted = new Map(statuses)
  for (const status of statuses.values()) {
    // Both sides have a majority if they have recorded different voters, or if one node has a replica of each.
    // rule: majority-outvotes-diverged-log
    if (!hasMajorityAgainst(status) || opponents(status).some(hasMajorityAgainst)) continue
    counted.set(addressKey(status.replica), { ...status, report: { ...status.report, remembers: false } })
  }
  return counted
}

/** Blocks a log that has an opponent. Until the timeout, a conflict that outvotes one of them may be in flight. */
export function unlessDiverged(
  choice: Choice,
  statuses: Statuses,
  conflicts: readonly Conflict[],
  isOverdue: boolean,
): Choice {
  if (choice.kind !== 'log' || conflicts.length === 0) return choice
  const opponents = opponentsOf(choice.best, statuses, conflicts)
  // rule: diverged-logs-wait
  if (opponents.length === 0) return choice
  const nodes = [...new Set([choice.best, ...opponents].map(({ replica }) => replica.nodeId))].sort((a, b) => a - b)
  return { kind: 'none', blockingReason: { kind: isOverdue ? 'diverged' : 'answers', nodes } }
}
