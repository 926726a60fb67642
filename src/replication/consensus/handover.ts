// The clean shutdown of a replica. In: the core of a replica that wants to close, and the LEAVE messages of others.
// Out: whether it should stay for a while, and what the remaining replicas may conclude from a departure.

import type { ReplicaContext } from './context.js'
import type { ConsensusCore } from './core.js'
import { awaitsNewDirectories, hasLastNeededDirectory } from './election/new-directories.js'
import type { LeaveMessage } from './messages.js'
import { compareAddresses, keepsState, type ReplicaAddress, type ReplicaId, sameReplica } from './replica-id.js'
import { hasDirectory, standsAs } from './status/report.js'
import { compareLogs, sameLog } from './term.js'

/**
 * Whether this replica can close without loss. `done`: staying longer would not help the group. `busy`: other members
 * are about to receive the state. `last`: this replica has the only copy of commands that were committed in memory,
 * or absent voters need its directory if they return with new ones.
 */
export type HandoverState = 'done' | 'busy' | 'last'

export function handoverOf(core: ConsensusCore): HandoverState {
  const { certainty, group, kernel, options, rules, follows } = core
  const { log } = kernel
  if (!kernel.remembers || !keepsState(options.self)) return 'done'
  const others = group.staying.filter(
    member => compareAddresses(member, options.self) !== 0 && !group.isOutdated(member, log.features.level),
  )
  const waitsFor = core.blockingReason?.kind ?? 'answers'
  const isOnDisks = rules.waitsForDisks || (log.isDurable && kernel.hasRestarted)
  const mayTakeOver = rules.allowsTakeoverAt(log.features.level)
  // A replica that is in sync is about to continue, or to learn that its ring is inquorate.
  const isBrief = waitsFor === 'answers' || (waitsFor === 'disk' && (!isOnDisks || mayTakeOver)) || certainty.isInSync
  const isElecting = core.round !== undefined && !core.hasOpenTerm && isBrief
  if (others.length > 0 && (!core.isCertain || isElecting)) return 'busy'
  const isBecomingHolder = follows && !group.isHolder(options.self)
  const isProgressing = waitsFor === 'answers' || waitsFor === 'disk' || isBecomingHolder
  // Recording the new directories of other voters may need this vote. election/new-directories.ts has an example.
  // rule: hand-over-to-new-directories
  if (isProgressing && awaitsNewDirectories(core)) return 'busy'
  // A term that opens while the ring ends may have no holder at all.
  const isBehind = !follows && (core.isReceiving || others.some(member => group.isHolder(member)))
  // rule: term-needs-another-holder
  if (isBehind) return 'done'
  // Members may still lack the state. For example, 1 and 2 have restarted, and are receiving the state. If 3 closed
  // now, the state would be lost.
  // rule: hand-over-before-leaving
  if (follows && others.some(member => !group.isHolder(member))) return 'busy'
  const regainsVote = (member: ReplicaAddress): boolean =>
    awaitsVote(core, member) && !group.sickDisks.has(member.nodeId)
  // rule: hand-over-the-vote
  if (follows && isProgressing && others.some(regainsVote)) return 'busy'
  // Absent voters may return with new disks. For example, 1 has a new disk, and is still on a ring of its own. Only 2
  // and 3 together can record that disk, so if 2 closed at once, 1 would stay without a vote.
  // rule: last-directory-waits
  if (hasLastNeededDirectory(core)) return 'last'
  // Suppose that the ring changes while 2 records the new disk of 1. Without this wait, 2 would close with the only
  // copy before the next quorum decision. The wait is brief, because the ring may never become quorate.
  // rule: new-directories-wait-for-quorum
  if (waitsFor === 'quorum' && awaitsNewDirectories(core)) return 'last'
  // The last holder waits briefly for absent voters (../handover.ts). For example, `startNode` has resolved on 1 and 2,
  // but they are still on rings of their own. If 3 closed at once, the state would be lost.
  return isOnDisks || log.isUnused || others.some(member => hasCopy(core, member)) ? 'done' : 'last'
}

function hasCopy({ group, kernel, follows }: ReplicaContext, member: ReplicaAddress): boolean {
  if (follows) return group.holders.some(holder => keepsState(holder) && compareAddresses(holder, member) === 0)
  const report = group.reportOf(member)
  return report !== undefined && standsAs(report, 'continuous') && compareLogs(report.log.point, kernel.log.point) >= 0
}

/** True if this member is a configured voter that still has to regain its vote after a takeover. */
export function awaitsVote(context: ReplicaContext, member: ReplicaAddress): boolean {
  const { group, kernel, options, rules } = context
  const { log } = kernel
  if (!rules.allowsTakeoverAt(log.features.level) || !options.voters.includes(member.nodeId)) return false
  const report = group.reportOf(member)
  if (log.isDurable && (report === undefined || !hasDirectory(report))) return false
  return !log.voters.includes(member.nodeId) || log.votersMayChange || context.securedLength < log.votersAt
}

export function hearDeparture(core: ConsensusCore, sender: ReplicaId, { isSure, point }: LeaveMessage): void {
  const { group, kernel, survivors, follows } = core
  const { copies } = core.certainty
  group.departs(sender)
  copies.remove(sender)
  // rule: clean-stop-follows-leave
  if (sameReplica(sender, core.options.self)) core.cleanStops.departed()
  // A replica with the log of a sure sender is sure too. Otherwise, if 1 has just received the state from 3, which
  // leaves, 1 and the empty replica on 2 would wait for a forced recovery.
  // rule: departure-passes-on-certainty
  const hasAll = kernel.remembers && (follows || sameLog(point, kernel.log.point))
  if (!isSure || !hasAll) return
  if (core.isCertain) {
    copies.reset(group.staying)
    return
  }
  // LEAVE counts even while the ring ends. For example, 3 has a safe delivery of its LEAVE and exits, which ends the
  // ring before 1 has one. 3 cannot repeat the message, so if 1 ignored it, 1 would not become sure.
  // rule: departure-counts-at-ring-end
  if (survivors !== undefined && (follows || !core.hasOpenTerm)) {
    copies.reset(group.staying)
    // rule: partitioned-copies-still-count
    copies.ringEnds(survivors)
  }
}
