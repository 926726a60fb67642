// Decides which of two states with different ids continues, in the cases where their terms must not decide. In: the
// replicas' status reports. Out: the same reports, with `remembers` cleared for replicas of the losing state.

import { BASE_LEVEL, hasRule } from '../feature-rules.js'
import type { StatusReport } from '../messages.js'
import { compareTerms, sameFingerprint } from '../term.js'
import type { ReplicaStatus } from './choice.js'
import { winsOverUnrelated } from './unrelated.js'

export interface PrecedenceRules {
  /**
   * True for a coordination service. It creates a state once the voters are present, so a non-voter may return with an
   * earlier one.
   */
  readonly isService?: boolean | undefined
  /** True if commits follow the cluster's quorum, in which case both sides of a partition may have continued. */
  readonly followsQuorum?: boolean | undefined
  /** True with a primary component, in which case only independent states and older levels can have two sides. */
  readonly hasPrimary?: boolean | undefined
}

type Reported = Pick<StatusReport, 'stateId' | 'isDurable' | 'isUnused' | 'point' | 'details'>

export function restoredAtOf({ details }: Pick<StatusReport, 'details'>): number {
  return details?.restoredAt ?? 0
}

export function isVoter({ replica, report }: ReplicaStatus): boolean {
  return report.voters.includes(replica.nodeId)
}

/** An unused state, a non-voter's copy or an interrupted recovery can be dropped without a forced recovery. */
export function isDispensable(
  log: Pick<StatusReport, 'isUnused' | 'voters' | 'isRecovering'>,
  nodeId: number,
): boolean {
  return log.isUnused || !log.voters.includes(nodeId) || /* rule: repeat-interrupted-recovery */ log.isRecovering
}

/**
 * True if `a` is a durable state that wins over the memory-only state `b`. Clients without a directory may create such
 * a state before the servers are up. It wins only if it comes from a forced recovery, which starts a later era.
 */
export function outlasts(a: Reported, b: Reported): boolean {
  const isDurableService = a.isDurable && hasRule(a.details?.level ?? BASE_LEVEL, 'durableState')
  // rule: durable-state-outlasts-memory
  return (
    isDurableService && !b.isDurable && !sameFingerprint(a.stateId, b.stateId) && a.point.term.era >= b.point.term.era
  )
}

/**
 * True if log `a` has continued as another state in a later era, as after a forced recovery. Any election that includes
 * its replica opens a term of at least that era, so `b` comes from an election that the replica has missed.
 */
export function isOfLaterEra(a: Reported, b: Reported): boolean {
  // rule: later-era-restarts-election
  return !sameFingerprint(a.stateId, b.stateId) && a.point.term.era > b.point.term.era
}

/**
 * True if `a` wins a merge. Between branches of one state, the later write wins, so an idle or stopped side never does.
 * Between independently created states, the longer log wins, so a node that started empty does not.
 */
export function winsMerge(a: Reported, b: Reported): boolean {
  if (a.details === undefined || b.details === undefined) return false
  // rule: later-write-wins
  if (sameFingerprint(a.details.root, b.details.root)) return compareTerms(a.details.written, b.details.written) > 0
  return a.isUnused === b.isUnused ? a.point.length > b.point.length : b.isUnused
}

/**
 * True if `b` is a non-voter with a takeover that its voters may never have stored, and `a` has continued on a later
 * ring. The era of that takeover must not decide then, because `a` may have committed more writes of the same term.
 */
function outlivesTakeover(a: StatusReport, b: ReplicaStatus): boolean {
  const { report } = b
  if (isVoter(b) || !report.votersMayChange || !report.isDurable || winsMerge(report, a)) return false
  // rule: forgotten-takeover-loses
  return (
    hasRule(report.details?.level ?? BASE_LEVEL, 'interruptedTakeovers') && a.point.term.seq > report.point.term.seq
  )
}

/** True if a primary component has allowed only one of these logs to continue at a time, so that their terms decide. */
export function isOnePrimary(a: Reported, b: Reported): boolean {
  // A node that does not have the setting yet starts an era when it takes over.
  if (a.details === undefined || b.details === undefined || a.point.term.era !== b.point.term.era) return false
  return (
    sameFingerprint(a.details.root, b.details.root) &&
    hasRule(Math.min(a.details.level, b.details.level), 'primaryComponent')
  )
}

/** The replica has a restored backup that has not started yet. */
export function isBackup(report: StatusReport): boolean {
  return restoredAtOf(report) > 0 && report.voters.length === 0
}

/** True if all voters of this replica's state are present, and none of them holds that state. */
function isOrphaned({ report }: ReplicaStatus, answers: readonly ReplicaStatus[]): boolean {
  const hasState = (other: StatusReport) => other.remembers && sameFingerprint(other.stateId, report.stateId)
  return report.voters.every(voter => {
    const reports = answers.filter(({ replica }) => replica.nodeId === voter).map(status => status.report)
    return reports.length > 0 && !reports.some(hasState)
  })
}

function supersedes(
  a: ReplicaStatus,
  b: ReplicaStatus,
  answers: readonly ReplicaStatus[],
  { isService, followsQuorum, hasPrimary }: PrecedenceRules,
): boolean {
  const [first, second] = [a.report, b.report]
  if (sameFingerprint(first.stateId, second.stateId)) return false
  const byRestore = restoredAtOf(first) - restoredAtOf(second)
  // rule: restored-cluster-wins
  if (byRestore !== 0) return byRestore > 0
  // Both sides of a cluster that follows its quorum may create a state, so unrelated states are no mistake there.
  // rule: rank-unrelated-states
  if (!followsQuorum && !hasPrimary) {
    if (winsOverUnrelated(a, b, answers)) return true
    if (winsOverUnrelated(b, a, answers)) return false
  }
  if (outlasts(first, second)) return true
  if (outlasts(second, first)) return false
  if (hasPrimary && isOnePrimary(first, second)) return false
  if (followsQuorum || hasPrimary) return winsMerge(first, second) || outlivesTakeover(first, b)
  if (!isService || !isVoter(a) || isVoter(b)) return false
  // The voters may have restarted and lost their ring numbers, so the non-voter's terms may appear later.
  // rule: state-of-voters-wins
  if (!second.isDurable) return first.point.term.era >= second.point.term.era || isOrphaned(b, answers)
  return false
}

export function withoutSuperseded(answers: readonly ReplicaStatus[], rules: PrecedenceRules): readonly ReplicaStatus[] {
  const remembering = answers.filter(({ report }) => report.remembers)
  const winners = remembering.filter(b => !remembering.some(a => supersedes(a, b, answers, rules)))
  // Among the logs of one state, the terms decide.
  const losers = remembering.filter(b => !winners.some(a => sameFingerprint(a.report.stateId, b.report.stateId)))
  // The precedence rules are not transitive. If they eliminate every state, the terms decide instead.
  if (losers.length === remembering.length) return answers
  return answers.map(status =>
    losers.includes(status) ? { ...status, report: { ...status.report, remembers: false } } : status,
  )
}
