// Decides which of two states with different ids continues, in the cases where their terms must not decide. In: the
// status reports. Out: the same reports, in which the replicas of a losing state are superseded.

import { hasRule } from '../feature-rules.js'
import type { ReplicaQuorum } from '../quorum/rules.js'
import type { ReplicaAddress } from '../replica-id.js'
import { isDurableLog, isVoter, type ReportedLog, remembers, type StatusReport, superseded } from '../status/report.js'
import { compareTerms, sameFingerprint } from '../term.js'
import { winsOverUnrelated } from './unrelated.js'

export function withoutSuperseded(reports: readonly StatusReport[], rules: ReplicaQuorum): readonly StatusReport[] {
  const competing = reports.filter(remembers)
  const winners = competing.filter(b => !competing.some(a => supersedes(a, b, reports, rules)))
  // Among the logs of one state, the terms decide.
  const losers = competing.filter(b => !winners.some(a => sameFingerprint(a.log.stateId, b.log.stateId)))
  // The rules below are not transitive. If they eliminate every state, the terms decide instead.
  if (losers.length === competing.length) return reports
  return reports.map(report => (losers.includes(report) ? superseded(report) : report))
}

function supersedes(a: StatusReport, b: StatusReport, reports: readonly StatusReport[], rules: ReplicaQuorum): boolean {
  if (sameFingerprint(a.log.stateId, b.log.stateId)) return false
  const byRestore = a.log.restoredAt - b.log.restoredAt
  // Without this rule, if 3 returns with its directory from before a restore, its later term would replace the restored
  // state.
  // rule: restored-cluster-wins
  if (byRestore !== 0) return byRestore > 0
  // rule: rank-unrelated-states
  if (!rules.allowsMerges) {
    if (winsOverUnrelated(a, b, reports)) return true
    if (winsOverUnrelated(b, a, reports)) return false
  }
  if (hasRecoveredFrom(a.log, b.log, rules)) return true
  if (hasRecoveredFrom(b.log, a.log, rules)) return false
  if (outlasts(a.log, b.log)) return true
  if (outlasts(b.log, a.log)) return false
  if (rules.hasPrimary && isOnePrimary(a.log, b.log)) return false
  if (rules.allowsMerges) return winsMerge(a.log, b.log) || outlivesTakeover(a.log, b)
  // A service creates a state without its non-voters. If non-voter 4 returns with an earlier state, that must lose, or
  // the two states would block all nodes.
  if (!rules.isService || !isVoter(a) || isVoter(b)) return false
  // The voters may have restarted and lost their ring numbers, so the non-voter's terms may appear later.
  // rule: state-of-voters-wins
  if (!isDurableLog(b.log)) return a.log.point.term.era >= b.log.point.term.era || isOrphaned(b.log, reports)
  return false
}

/** True if log `a` must not give way to `b`, whose term has opened without the replica of `a`. */
export function outranksTermOf(a: ReportedLog, b: ReportedLog, rules: ReplicaQuorum): boolean {
  return outlasts(a, b) || isOfLaterEra(a, b) || hasRecoveredFrom(a, b, rules)
}

/**
 * True if `a` has committed a recovery from the history that `b` still has. The era of that recovery is not enough: 2
 * is recovered alone in era 1, and commits a write. 3 hears its report, and loses it again. 1 and 3 then open a later
 * term of era 1 with their old log, which would win.
 *
 * This applies only to commits on disk. In memory, recoveries are automatic, and may have missed the replicas that
 * remember. Where both sides may have quorum, their writes decide instead.
 */
function hasRecoveredFrom(a: ReportedLog, b: ReportedLog, rules: ReplicaQuorum): boolean {
  if (rules.allowsMerges || !rules.commitsOnDisk || !isDurableLog(a) || !isDurableLog(b)) return false
  if (!sameFingerprint(a.root, b.root) || !hasRule(Math.min(a.level, b.level), 'recordedRecoveries')) return false
  // Earlier recoveries may be uncommitted too.
  if (a.isRecovering) return false
  const abandoned = a.histories?.slice(0, -1) ?? []
  // rule: recovery-outranks-later-terms
  return abandoned.some(id => sameFingerprint(id, b.histories?.at(-1) ?? b.root))
}

/** An unused state, a non-voter's copy or an interrupted recovery can be dropped without a forced recovery. */
export function isDispensable(log: ReportedLog, { nodeId }: ReplicaAddress): boolean {
  return log.isUnused || !log.voters.includes(nodeId) || /* rule: repeat-interrupted-recovery */ log.isRecovering
}

/**
 * True if `a` is a durable state that wins over the memory-only state `b`. After a power cut, clients on 1 and 2 may
 * start before servers that could not write their markers, and their empty state would otherwise replace the one on
 * disk. A state in memory wins only from a later era, as after a forced recovery.
 */
export function outlasts(a: ReportedLog, b: ReportedLog): boolean {
  const isDurableService = isDurableLog(a) && hasRule(a.level, 'durableState')
  // rule: durable-state-outlasts-memory
  return (
    isDurableService &&
    !isDurableLog(b) &&
    !sameFingerprint(a.stateId, b.stateId) &&
    a.point.term.era >= b.point.term.era
  )
}

/**
 * True if log `a` has continued as another state in a later era, as after a forced recovery. Any election that includes
 * its replica opens a term of at least that era, so `b` comes from an election that the replica has missed.
 */
function isOfLaterEra(a: ReportedLog, b: ReportedLog): boolean {
  // rule: later-era-restarts-election
  return !sameFingerprint(a.stateId, b.stateId) && a.point.term.era > b.point.term.era
}

/**
 * True if `a` wins a merge. Between branches of one state, the later write wins, so an idle or stopped side never does.
 * Between independently created states, the longer log wins, so a node that started empty does not.
 */
export function winsMerge(a: ReportedLog, b: ReportedLog): boolean {
  if (a.written === undefined || b.written === undefined) return false
  // rule: later-write-wins
  if (sameFingerprint(a.root, b.root)) return compareTerms(a.written, b.written) > 0
  return a.isUnused === b.isUnused ? a.point.length > b.point.length : b.isUnused
}

/** True if a primary component has allowed only one of these logs to continue at a time, so that their terms decide. */
export function isOnePrimary(a: ReportedLog, b: ReportedLog): boolean {
  // A node that does not have the setting yet starts an era when it takes over.
  if (a.point.term.era !== b.point.term.era) return false
  return sameFingerprint(a.root, b.root) && hasRule(Math.min(a.level, b.level), 'primaryComponent')
}

/**
 * True if `b` is a non-voter with a takeover that its voters may never have stored, and `a` has continued on a later
 * ring. For example, 1 takes over and crashes, and only non-voter 3 has stored that. 1 and 2 continue, and commit a
 * write that was in flight on 2. Without this rule, 3 would win by the era of the takeover, and the write would be
 * lost.
 */
function outlivesTakeover(a: ReportedLog, b: StatusReport): boolean {
  const { log } = b
  if (isVoter(b) || !log.votersMayChange || !isDurableLog(log) || winsMerge(log, a)) return false
  // rule: forgotten-takeover-loses
  return hasRule(log.level, 'interruptedTakeovers') && a.point.term.seq > log.point.term.seq
}

/** True if all voters of this state are present, and none of them remembers it. */
function isOrphaned({ voters, stateId }: ReportedLog, reports: readonly StatusReport[]): boolean {
  const hasState = (report: StatusReport): boolean => remembers(report) && sameFingerprint(report.log.stateId, stateId)
  return voters.every(voter => {
    const ofVoter = reports.filter(({ replica }) => replica.nodeId === voter)
    return ofVoter.length > 0 && !ofVoter.some(hasState)
  })
}
