// The quorum on disk. An entry is committed when a majority of the voters has stored it in the directories that the log
// has recorded, and an election needs a majority of the same directories. Two majorities overlap. A directory keeps its
// entries across a restart, and its stored promise keeps it out of earlier terms, as the persistent term does in Raft.

import { type ChoiceInput, votersWithout, waitForVoters, waitOn } from '../election/input.js'
import { votesFor } from '../election/unrelated.js'
import { sameReplica } from '../replica-id.js'
import { assures, hasDirectory, type StatusReport } from '../status/report.js'
import { compareLogs, compareTerms, sameFingerprint } from '../term.js'
import { blockingOf, majorityOf } from '../voters.js'
import type { CommitQuorum, ElectionQuorum, ElectionVerdict } from './rule.js'

export const DISK_QUORUM: ElectionQuorum & CommitQuorum = {
  commitLimit(log, { group }, directLength) {
    return Math.max(group.storedLength(log.voters, log.directoryIds), directLength)
  },

  verdictOn(best, input) {
    return waitForDirectories(majorityOf(best.log.voters), best, input)
  },
}

/**
 * With an even number of voters, every majority overlaps any half. So if half of the voters have new directories, the
 * other half has every committed entry, and the log continues with the directories that are present. Otherwise one of
 * two nodes would wait for a forced recovery whenever the other gets a new disk.
 */
export const HALF_OF_THE_DISKS: ElectionQuorum = {
  verdictOn(best, input) {
    const wait = waitForDirectories(blockingOf(best.log.voters), best, input)
    // A lost directory may have had the only intact copy of a batch.
    const mayLackBatch = !input.reports.every(report => hasBatchesOf(best, report))
    return wait ?? (mayLackBatch ? { kind: 'loss', loss: 'unreadable batch' } : undefined)
  },
}

/** True if all voters are present with a directory, and exactly half of those are recorded in the best log. */
export function hasHalfOfTheDisks({ log }: StatusReport, { reports, rules }: ChoiceInput): boolean {
  const { voters, directoryIds } = log
  if (log.votersMayChange) return false
  const isSure = (report: StatusReport): boolean =>
    assures(report, 'isSure') && sameFingerprint(report.log.stateId, log.stateId)
  // After a takeover, one lost directory may have had the only copy. The state of an application needs the same proof.
  const needsSure = rules.allowsTakeover || !rules.isService
  if (needsSure && !(/* rule: sure-half-suffices */ reports.some(isSure))) return false
  const onDisk = reports.filter(hasDirectory)
  const recorded = onDisk.filter(({ directoryId }) => directoryIds.some(id => sameReplica(id, directoryId)))
  const count = voters.length - votersWithout(voters, recorded).length
  return votersWithout(voters, onDisk).length === 0 && count >= blockingOf(voters) && count < majorityOf(voters)
}

/** Votes belong to directories, not to processes: a recorded directory votes for its node, even if it is empty. */
function waitForDirectories(needed: number, best: StatusReport, input: ChoiceInput): ElectionVerdict | undefined {
  const { reports, term, isOverdue } = input
  const { voters } = best.log
  const areTooMany = (missing: readonly number[]): boolean => voters.length - missing.length < needed
  const absent = votersWithout(voters, reports)
  if (areTooMany(absent)) return waitForVoters('voters', absent, best, input)

  // Only one directory counts for each voter. Otherwise 2 could start with an empty directory and commit commands with
  // 1, then restart with its old directory, and continue with 3 without those commands.
  // rule: vote-from-known-directory
  const counting = reports.filter(report => votesFor(report, best.log))
  const lost = votersWithout(voters, counting)
  if (areTooMany(lost)) return waitForVoters('memory', lost, best, input)

  // A directory with an unreadable batch counts only if the best log has that batch, or if no absent directory could
  // supply it. Otherwise, if 1 and 2 acknowledge a write and one bit of it flips on 2, 2 and 3 would continue without
  // it.
  // rule: unreadable-batch-abstains
  const intact = counting.filter(report => hasBatchesOf(best, report))
  // If all voters have a directory here, and none has the batch intact, it counts as torn, and is dropped.
  const unheard = votersWithout(lost, reports.filter(hasDirectory))
  if (areTooMany(votersWithout(voters, intact)) && unheard.length > 0)
    return waitForVoters('damaged', unheard, best, input)

  // Each directory first stores a promise. Suppose that 2 and 3 open a term, but only 2 stores it. Without the promise,
  // 3 could lose power and its ring numbers, and open a lower term with 1. The stale log of 2 would later win.
  // rule: promise-on-disk
  const promising = counting.filter(({ promised }) => compareTerms(promised, term) >= 0)
  const late = votersWithout(voters, promising)
  if (!areTooMany(late)) return undefined
  // A disk is blamed only after the timeout.
  return isOverdue ? waitForVoters('disk', late, best, input) : waitOn('answers', late)
}

/** False if the other replica has an unreadable batch that ends beyond the best log. */
function hasBatchesOf({ log: { point } }: StatusReport, other: StatusReport): boolean {
  return compareLogs(point, other.log.unreadable ?? point) >= 0
}
