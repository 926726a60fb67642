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

/** Clears `remembers` for each replica that has a majority against it: a settled conflict, or opponents that agree. */
export function withoutOutvoted(statuses: Statuses, conflicts: readonly Conflict[]): Statuses {
  if (conflicts.length === 0) return statuses
  const opponents = (status: ReplicaStatus): readonly ReplicaStatus[] => opponentsOf(status, statuses, conflicts)
  const hasMajorityAgainst = (status: ReplicaStatus): boolean => {
    const side = opponents(status)
    const isAgainst = ({ sender, other }: Conflict): boolean =>
      sameReplica(other, status.replica) && side.some(({ replica }) => sameReplica(replica, sender))
    // rule: later-commit-outvotes-diverged-log
    if (conflicts.some(conflict => conflict.isSettled && isAgainst(conflict))) return true
    const agreeing = side.filter(each => !opponents(each).some(other => side.includes(other)))
    const nodes = new Set(agreeing.map(({ replica }) => replica.nodeId))
    return agreeing.some(({ report: { voters } }) => countVoters(voters, nodes) >= majorityOf(voters))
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
  return { kind: 'none', blockingReason: isOverdue ? { kind: 'diverged', nodes } : { kind: 'answers', nodes: [] } }
}
