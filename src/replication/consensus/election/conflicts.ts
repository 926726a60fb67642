// Decides an election among logs of one state that have diverged. In: the status reports, and the conflicts that the
// replicas have found (../comparison.ts). Out: the reports that count, and whether the chosen log may continue.

import { type ReplicaId, sameReplica } from '../replica-id.js'
import { remembers, type StatusReport, superseded } from '../status/report.js'
import { compareTerms, sameLog } from '../term.js'
import { countVoters, majorityOf } from '../voters.js'
import { type Choice, type ChoiceInput, reportingNodes, waitOn } from './input.js'

/** Two replicas of which one has committed an entry that the log of the other lacks. */
export type Conflict = readonly [ReplicaId, ReplicaId]

type Reports = readonly StatusReport[]

/** A replica may be unable to compare its log, but a conflict holds for all logs that are equal. */
function opponentsOf(own: StatusReport, reports: Reports, conflicts: readonly Conflict[]): Reports {
  const all = reports.filter(remembers)
  const hasLogOf = ({ log }: StatusReport, replica: ReplicaId): boolean =>
    all.some(other => sameReplica(other.replica, replica) && sameLog(other.log.point, log.point))
  return all.filter(other =>
    conflicts.some(([a, b]) => (hasLogOf(own, a) && hasLogOf(other, b)) || (hasLogOf(own, b) && hasLogOf(other, a))),
  )
}

/**
 * Supersedes each log that has a majority of the voters against it. Otherwise, if the log of 2 differs and is the
 * longest, it would win, and 1 and 3 would stop.
 */
export function withoutOutvoted(reports: Reports, conflicts: readonly Conflict[]): Reports {
  if (conflicts.length === 0) return reports
  const all = reports.filter(remembers)
  const table = new Map(all.map(report => [report, opponentsOf(report, reports, conflicts)]))
  const opponents = (report: StatusReport): Reports => table.get(report)!
  const isMajority = (side: Reports): boolean => {
    const agreeing = side.filter(each => !opponents(each).some(other => side.includes(other)))
    const nodes = new Set(reportingNodes(agreeing))
    return agreeing.some(({ log: { voters } }) => countVoters(voters, nodes) >= majorityOf(voters))
  }
  const majorityAgainst = (report: StatusReport): Reports | undefined => {
    const known = opponents(report)
    // A log of a later term would win anyway, so it counts as an opponent even if it cannot be compared.
    // rule: later-term-outvotes-diverged-log
    const isLater = ({ log }: StatusReport): boolean => compareTerms(log.point.term, report.log.point.term) > 0
    const against = all.filter(each => known.includes(each) || isLater(each))
    const sideOf = (opponent: StatusReport): Reports => against.filter(each => !opponents(opponent).includes(each))
    return known.map(sideOf).find(isMajority)
  }
  const majorities = new Map(all.map(report => [report, majorityAgainst(report)]))
  return reports.map(report => {
    const majority = majorities.get(report)
    // Both sides have a majority if they have recorded different voters, or if one node has a replica of each.
    // rule: majority-outvotes-diverged-log
    if (majority === undefined || majority.some(each => majorities.get(each) !== undefined)) return report
    return superseded(report)
  })
}

/**
 * Blocks a log that still has an opponent until a recovery is forced. Otherwise one of two nodes would overwrite the
 * other. Divergence is reported only after the timeout, because a CONFLICT that outvotes one log may be in flight.
 */
export function unlessDiverged(choice: Choice, { reports, conflicts, isOverdue }: ChoiceInput): Choice {
  if (choice.kind === 'none' || choice.kind === 'new' || conflicts.length === 0) return choice
  const opponents = opponentsOf(choice.best, reports, conflicts)
  // rule: diverged-logs-wait
  if (opponents.length === 0) return choice
  const nodes = reportingNodes([choice.best, ...opponents]).toSorted((a, b) => a - b)
  return waitOn(isOverdue ? 'diverged' : 'answers', nodes)
}
