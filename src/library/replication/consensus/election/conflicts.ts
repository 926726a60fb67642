// Decides an election among logs of one state that have diverged. In: the status reports, and the conflicts that the
// replicas have found (../comparison.ts). Out: the reports that count, and whether the chosen log may continue.

import { addressKey, type ReplicaId, sameReplica } from '../replica-id.js'
import { compareTerms, sameLog } from '../term.js'
import { countVoters, majorityOf } from '../voters.js'
import type { Choice, ReplicaStatus } from './choice.js'

/** Two replicas of which one has committed an entry that the log of the other lacks. */
export type Conflict = readonly [ReplicaId, ReplicaId]

type Statuses = ReadonlyMap<string, ReplicaStatus>

/** A replica may be unable to compare its log, but a conflict holds for all logs that are equal. */
function opponentsOf(own: ReplicaStatus, statuses: Statuses, conflicts: readonly Conflict[]): readonly ReplicaStatus[] {
  const all = [...statuses.values()].filter(({ report }) => report.remembers)
  const hasLogOf = ({ report }: ReplicaStatus, replica: ReplicaId): boolean =>
    all.some(other => sameReplica(other.replica, replica) && sameLog(other.report.point, report.point))
  return all.filter(other =>
    conflicts.some(([a, b]) => (hasLogOf(own, a) && hasLogOf(other, b)) || (hasLogOf(own, b) && hasLogOf(other, a))),
  )
}

/** Clears `remembers` for each replica that has a majority of the voters against it. */
export function withoutOutvoted(statuses: Statuses, conflicts: readonly Conflict[]): Statuses {
  if (conflicts.length === 0) return statuses
  const all = [...statuses.values()].filter(({ report }) => report.remembers)
  const table = new Map(all.map(status => [status, opponentsOf(status, statuses, conflicts)]))
  const opponents = (status: ReplicaStatus): readonly ReplicaStatus[] => table.get(status)!
  const isMajority = (side: readonly ReplicaStatus[]): boolean => {
    const agreeing = side.filter(each => !opponents(each).some(other => side.includes(other)))
    const nodes = new Set(agreeing.map(({ replica }) => replica.nodeId))
    return agreeing.some(({ report: { voters } }) => countVoters(voters, nodes) >= majorityOf(voters))
  }
  const majorityAgainst = (status: ReplicaStatus): readonly ReplicaStatus[] | undefined => {
    const known = opponents(status)
    // A log of a later term would win anyway, so it counts even if it cannot be compared.
    // rule: later-term-outvotes-diverged-log
    const isLater = ({ report }: ReplicaStatus): boolean =>
      compareTerms(report.point.term, status.report.point.term) > 0
    const against = all.filter(each => known.includes(each) || isLater(each))
    const sideOf = (opponent: ReplicaStatus): readonly ReplicaStatus[] => {
      const rivals = opponents(opponent)
      return against.filter(each => !rivals.includes(each))
    }
    return known.map(sideOf).find(isMajority)
  }
  const majorities = new Map(all.map(status => [status, majorityAgainst(status)]))
  const counted = new Map(statuses)
  for (const [status, majority] of majorities) {
    // Both sides have a majority if they have recorded different voters, or if one node has a replica of each.
    // rule: majority-outvotes-diverged-log
    if (majority === undefined || majority.some(each => majorities.get(each) !== undefined)) continue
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
