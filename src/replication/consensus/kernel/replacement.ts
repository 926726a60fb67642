// Whether a received log may replace the log of this replica. In Raft, a follower always takes the leader's snapshot.
// Here the donor's election may have missed this replica, or belong to another cluster, so the receiver checks again.
// These functions are pure; kernel.ts applies their results.

import type { ConsensusOptions, HaltReason } from '../context.js'
import { isDispensable, isOnePrimary, outlasts, outranksTermOf, winsMerge } from '../election/precedence.js'
import { areUnrelated } from '../election/unrelated.js'
import { hasRule, supportsLevel } from '../feature-rules.js'
import type { ReadonlyLog } from '../log.js'
import type { ReplicaQuorum } from '../quorum/rules.js'
import { reportedLog } from '../status/codec.js'
import { sameFingerprint } from '../term.js'
import { supportedLevelOf } from '../upgrade.js'
import type { ReplacementLoss } from './losses.js'

/** A received log, and what the replica has learned about its own log from the other members. */
export interface OfferedLog {
  readonly log: ReadonlyLog
  /** The decision of the primary component about this replica's log, if any (../election/primary-lineage.ts). */
  readonly merge: 'keep' | 'refuse' | 'yield' | undefined
  /** A holder of the received log lacks an entry that this replica has committed. */
  readonly isContradicted: boolean
  /** This replica has stopped as diverged, and has committed nothing since. */
  readonly hasDiverged: boolean
  /** Its committed writes are known to be those of a majority. */
  readonly isCompared: boolean
}

export type ReplacementVerdict =
  | {
      readonly kind: 'replace'
      readonly loss: { readonly cause: ReplacementLoss; readonly entries: number } | undefined
    }
  /** The replica asks again after a timeout, and its report may then start an election. */
  | { readonly kind: 'keep' }
  /** This log would win an election against the donor's. */
  | { readonly kind: 'elect again' }
  /** The same, but the donor does not know that it has lost a merge. */
  | { readonly kind: 'refuse donor' }
  /** This log must never be replaced by that one. */
  | { readonly kind: 'conflict'; readonly reason: HaltReason }

/** The receiving replica. kernel.ts describes these members. */
interface Facts {
  readonly kernel: {
    readonly log: ReadonlyLog
    readonly remembers: boolean
    readonly hasDurableWrites: boolean
    readonly mayHaveAcknowledgedTail: boolean
    isPrefixOf(other: ReadonlyLog, length: number): boolean
  }
  readonly options: Pick<ConsensusOptions, 'self' | 'service' | 'versions'>
  readonly rules: ReplicaQuorum
}

export function verdictOnOffer(offer: OfferedLog, facts: Facts): ReplacementVerdict {
  const { kernel, options, rules } = facts
  const { log, merge } = offer
  if (merge === 'refuse') return { kind: 'refuse donor' }
  if (merge === 'keep') return { kind: 'keep' }
  const isDefeated = merge === 'yield'
  const [own, given] = [reportedLog(kernel.log), reportedLog(log)]
  if (!isDefeated && kernel.remembers && outranksTermOf(own, given, rules)) return { kind: 'keep' }
  const reason = conflictWith(offer, facts)
  if (reason !== undefined) return { kind: 'conflict', reason }
  // rule: longer-history-is-kept
  if (!isDefeated && hasWonMerge(log, facts)) return { kind: 'elect again' }
  // A service without writes waits until the other services of this process have found out which cluster is theirs.
  const isForeign = kernel.log.isDurable && kernel.remembers && isOfOtherCluster(log, facts)
  if (isForeign && options.service?.mayBeOfOtherCluster?.()) return { kind: 'keep' }

  // Logs of one state id have the same committed entries, or `conflictWith` would have objected.
  if (sameFingerprint(own.stateId, given.stateId)) return { kind: 'replace', loss: undefined }
  const entries = kernel.log.writesMissingIn(log, /* rule: report-tail-from-disk */ mustReportTail(log, facts))
  return { kind: 'replace', loss: entries > 0 ? { cause: lossTo(log, facts), entries } : undefined }
}

function lossTo(log: ReadonlyLog, { kernel, rules }: Facts): ReplacementLoss {
  if (outlasts(reportedLog(log), reportedLog(kernel.log))) return 'early start'
  return rules.allowsMerges ? 'lost merge' : 'superseded log'
}

function conflictWith(offer: OfferedLog, facts: Facts): HaltReason | undefined {
  const { kernel, options } = facts
  const { log } = offer
  const own = kernel.log
  if (!supportsLevel(supportedLevelOf(options), log.features.level)) return 'outdated'
  const byRestore = own.features.restoredAt - log.features.restoredAt
  // Without this rule, the old cluster would overwrite a restored directory, and the restore would be ignored silently.
  // rule: keep-restored-directory
  if (byRestore > 0) return 'restored'
  // rule: refuse-old-cluster
  if (byRestore < 0 && kernel.hasDurableWrites) return 'old cluster'
  // Without this rule, if 1 has run alone for a year and gets the node list of 2 and 3 by mistake, its data would be
  // overwritten.
  // rule: refuse-other-cluster
  if (byRestore === 0 && kernel.hasDurableWrites && isOfOtherCluster(log, facts)) return 'other cluster'
  // A replica that has stopped as diverged accepts only a log that is known to have its committed entries. Otherwise it
  // would be overwritten if it restarts after the others have dropped the checksum at its commit index.
  // rule: conflict-stops-transfer
  const isContradicted = offer.isContradicted || (offer.hasDiverged && !kernel.isPrefixOf(log, own.committed))
  if (!sameFingerprint(own.stateId, log.stateId)) return isContradicted ? 'diverged' : undefined
  const common = Math.min(own.committedIn(log), log.point.length)
  const reason = common < own.writtenAt ? 'ahead' : 'diverged'
  // Without this rule, if 1 has committed entries that the disks of 2 and 3 have lost, it would drop them silently, or
  // stay active with a diverged state.
  // rule: stop-when-diverged
  return common < own.committed || own.differsFrom(log) || isContradicted ? reason : undefined
}

function isOfOtherCluster(log: ReadonlyLog, { kernel, options, rules }: Facts): boolean {
  const { voters } = kernel.log
  if (rules.allowsMerges || !areUnrelated(reportedLog(kernel.log), reportedLog(log))) return false
  // A non-voter has only a copy, and follows its voters. Otherwise, if all voters get new disks, every other node would
  // need an administrator.
  // rule: directory-of-non-voter-yields
  const yields = rules.isService && !voters.includes(options.self.nodeId) && voters.every(id => log.voters.includes(id))
  return !yields
}

/**
 * True if this log would have won the merge, had the election not missed it. For example, only 1 has written in a
 * partition, and is busy for 0.1 s at the merge. 2 opens a term alone, and its state would replace that of 1.
 */
function hasWonMerge(log: ReadonlyLog, facts: Facts): boolean {
  const { kernel, rules } = facts
  const [own, given] = [reportedLog(kernel.log), reportedLog(log)]
  // These rules come first in an election, which would choose the given log again.
  const isOutranked = outlasts(given, own) || given.restoredAt > own.restoredAt
  const hasWrites = kernel.hasDurableWrites || (kernel.remembers && !own.isUnused)
  const isRival = areUnrelated(own, given) || /* rule: late-writer-keeps-its-log */ isOfOtherSide(log, facts)
  return rules.allowsMerges && hasWrites && !isOutranked && isRival && winsMerge(own, given)
}

/** True if the given log is another branch of this state, and an election would decide by their last writes. */
function isOfOtherSide(log: ReadonlyLog, { kernel, options, rules }: Facts): boolean {
  const own = reportedLog(kernel.log)
  if (!hasRule(own.level, 'lateWriters') || sameFingerprint(own.stateId, log.stateId)) return false
  if (rules.hasPrimary && isOnePrimary(own, reportedLog(log))) return false
  return kernel.log.isDurable || !isDispensable(own, options.self)
}

/**
 * True if entries beyond the commit index count as lost writes. In a merge, a non-voter leaves them to the voters,
 * whose disks have every acknowledged write. Otherwise non-voter 3 would report the loss of a write that no voter has
 * stored, and that was never acknowledged.
 */
function mustReportTail(log: ReadonlyLog, { kernel, options, rules }: Facts): boolean {
  const isMerge = rules.allowsTakeover && sameFingerprint(kernel.log.features.root, log.features.root)
  // rule: only-voters-report-tail
  if (isMerge && !kernel.log.voters.includes(options.self.nodeId)) return false
  return kernel.mayHaveAcknowledgedTail
}
