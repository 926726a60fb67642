// The rules for voters that return with a new directory, which does not vote until the log has recorded it. In: a
// replica of a durable state. Out: whether the other voters can continue without this replica's directory.
//
// Example: node 1 of three returns with an empty directory. Only 2 and 3 together can record it. If 2 closes before
// that and is replaced too, one recorded directory is left, and the state needs a forced recovery.

import type { ReplicaContext } from '../context.js'
import { compareAddresses, NO_REPLICA, type ReplicaAddress, type ReplicaId, sameReplica } from '../replica-id.js'
import { blockingOf, countVoters, majorityOf } from '../voters.js'

/** The other voters whose replicas have a directory and are not closing. */
interface OtherDirectories {
  /** The voters whose directory counts. */
  readonly recorded: number
  /** The voters whose new directory is not recorded yet. */
  readonly unrecorded: number
  /** The voters that may not have written the latest change of the directories. */
  readonly writing: number
}

function isRecorded(directoryIds: readonly ReplicaId[], directoryId: ReplicaId | undefined): boolean {
  return directoryId !== undefined && directoryIds.some(other => sameReplica(other, directoryId))
}

function directoryOf({ group, kernel }: ReplicaContext, member: ReplicaAddress): keyof OtherDirectories | undefined {
  const stored = group.stored.find(({ replica }) => compareAddresses(replica, member) === 0)
  const directoryId = stored?.directoryId ?? group.reportOf(member)?.directoryId ?? NO_REPLICA
  if (sameReplica(directoryId, NO_REPLICA)) return undefined
  const { directoryIds, directoryIdsAt, committed } = kernel.log
  if (!isRecorded(directoryIds, directoryId)) return 'unrecorded'
  // rule: new-directory-is-committed
  const isChanging = directoryIdsAt > committed
  return isChanging ? 'writing' : 'recorded'
}

/** True if the member is a voter, and is known to use the directory that the log has recorded for it. */
export function hasRecordedDirectory(context: ReplicaContext, member: ReplicaAddress): boolean {
  return context.kernel.log.voters.includes(member.nodeId) && directoryOf(context, member) === 'recorded'
}

/** Undefined unless this replica has the recorded directory of a voter. */
function otherDirectories(context: ReplicaContext): OtherDirectories | undefined {
  const { self, directoryId } = context.options
  const { isDurable, voters, directoryIds } = context.kernel.log
  if (!isDurable || !voters.includes(self.nodeId) || !isRecorded(directoryIds, directoryId)) return undefined
  const counts = { recorded: 0, unrecorded: 0, writing: 0 }
  const { staying } = context.group
  for (const voter of voters) {
    if (voter === self.nodeId) continue
    const kinds = staying.filter(({ nodeId }) => nodeId === voter).map(member => directoryOf(context, member))
    const best = (['recorded', 'writing', 'unrecorded'] as const).find(kind => kinds.includes(kind))
    if (best !== undefined) counts[best]++
  }
  return counts
}

/** True if other voters have new directories, and have no majority until those count. */
export function awaitsNewDirectories(context: ReplicaContext): boolean {
  const others = otherDirectories(context)
  if (others === undefined) return false
  return others.unrecorded + others.writing > 0 && others.recorded < majorityOf(context.kernel.log.voters)
}

/** True if new directories of the absent voters can be recorded with this replica, but not without it. */
export function hasLastNeededDirectory(context: ReplicaContext): boolean {
  const others = otherDirectories(context)
  if (others === undefined) return false
  const { voters } = context.kernel.log
  const known = others.recorded + others.writing
  // 3 has a new directory, and the view has excluded 2, whose event loop is blocked. 2 is about to return, and can
  // record that directory only together with 1.
  const excluded = others.unrecorded > 0 ? countVoters(voters, new Set(context.options.excluded?.())) : 0
  const needed = blockingOf(voters) - 1
  return known <= needed && needed <= known + excluded
}

/** True if all voters are present, and so many have new directories that only an election can record them. */
export function needsElectionForDirectories(context: ReplicaContext): boolean {
  const others = otherDirectories(context)
  const { voters } = context.kernel.log
  return (
    others !== undefined &&
    2 * others.unrecorded === voters.length &&
    others.recorded + others.writing === others.unrecorded - 1
  )
}
