// Proposes the entries of an open term that change more than the state machine: members, voters, directories, the
// feature level and the switch to disks. In: the group and the log. Out: ENTRY messages. Each names the list that it
// replaces, so the log ignores one that is outdated when it arrives.

import type { ReplicaContext } from './context.js'
import { isUpgrade, isVersioned } from './feature-rules.js'
import { EntryKind } from './log.js'
import { type EntryMessage, GroupMessage } from './messages.js'
import { keepsState, type ReplicaId, sameReplica } from './replica-id.js'
import type { Term } from './term.js'
import { upgradeFields } from './time-stamps.js'
import {
  allowedLevelOf,
  blocksFinalize,
  commonLevel,
  durableDirectoryIds,
  hasOldLog,
  levelLimits,
  levelOfOldLog,
  supportedLevelOf,
  unblockedLevel,
} from './upgrade.js'

export class LogChanges {
  readonly #context: ReplicaContext
  readonly #term: Term
  /** Identifies the last upgrade that this replica has proposed. */
  #upgraded = ''
  /** The member list that this replica has sent and that is still in flight. */
  #recorded: readonly ReplicaId[] | undefined
  /** The index of the voter list whose replacement this replica has proposed. */
  #replaced = -1
  /** The index of the directory list to which this replica has proposed a change. */
  #proposedDirectoriesAt = -1

  constructor(context: ReplicaContext, term: Term) {
    this.#context = context
    this.#term = term
  }

  /** True if all members are holders, and no change is left to record. */
  get areRecorded(): boolean {
    const { group, kernel } = this.#context
    const { members, announced } = kernel.log
    const isRecorded = (holder: ReplicaId): boolean => members.some(member => sameReplica(member, holder))
    const hasAll = group.members.length === members.length && group.holders.filter(isRecorded).length === members.length
    return hasAll && announced === undefined && this.#newDirectory === undefined
  }

  /** True if the leader has a change to record. */
  get areDue(): boolean {
    const { group, kernel } = this.#context
    const { members, announced } = kernel.log
    return (
      announced !== undefined || this.#newDirectory !== undefined || !sameReplicas(members, group.identify(members))
    )
  }

  /** Starts a change of the voters, which takes effect when this announcement is committed. */
  announceVoters(voters: readonly number[]): void {
    this.#propose({ kind: EntryKind.ANNOUNCE, number: this.#context.kernel.log.votersAt, voters })
  }

  /** Once an announced voter list is committed, any later term includes it, and the leader puts it into effect. */
  replaceVoters(): void {
    const { group, kernel, options } = this.#context
    const { votersAt, announced, announcedAt } = kernel.log
    if (announced === undefined || announcedAt > this.#context.securedLength) return
    if (this.#replaced === votersAt || !group.speaks(options.self)) return
    this.#replaced = votersAt
    this.#propose({ kind: EntryKind.VOTERS, number: votersAt })
  }

  /** Records membership changes in the log. Only the leader calls this. */
  recordMembers(): void {
    const { group, kernel } = this.#context
    const { members, membersAt } = kernel.log
    const present = group.identify(members)
    if (sameReplicas(this.#recorded ?? members, present)) return
    this.#recorded = present
    this.#propose({ kind: EntryKind.MEMBERS, number: membersAt, members: present })
  }

  /** The appended list may be stale, if a previous leader has proposed it. */
  membersAppended(): void {
    this.#recorded = undefined
  }

  /** Records a node's new or replaced directory. This includes non-voters, which may become voters later. */
  recordNewDirectory(): void {
    const { group, kernel, options, follows } = this.#context
    const { directoryIdsAt } = kernel.log
    if (!follows || !group.speaks(options.self) || this.#proposedDirectoriesAt === directoryIdsAt) return
    // rule: one-directory-change-at-a-time
    if (directoryIdsAt > this.#context.securedLength) return
    const directoryId = this.#newDirectory
    if (directoryId === undefined) return
    this.#proposedDirectoriesAt = directoryIdsAt
    this.#propose({ kind: EntryKind.DIRECTORY, number: directoryIdsAt, members: [directoryId] })
  }

  get #newDirectory(): ReplicaId | undefined {
    const { stored } = this.#context.group
    const { directoryIds } = this.#context.kernel.log
    const directoryIdOf = (nodeId: number) => directoryIds.find(directoryId => directoryId.nodeId === nodeId)
    const isLost = (directoryId: ReplicaId) => !stored.some(other => sameReplica(other.directoryId, directoryId))
    // Add missing directories first, because the changes that follow may need their votes.
    const first = stored.find(({ replica }) => directoryIdOf(replica.nodeId) === undefined)
    const newcomer = first ?? stored.find(({ replica }) => isLost(directoryIdOf(replica.nodeId)!))
    return newcomer?.directoryId
  }

  /** Proposes a higher level or the switch to disks. Any full replica with the reports of all members may do so. */
  upgrade(): void {
    const { group, kernel, options, follows } = this.#context
    const { features, voters, isDurable } = kernel.log
    if (!follows || !keepsState(options.self)) return
    // rule: old-log-switches-with-majority
    if (hasOldLog(this.#context)) {
      this.#proposeUpgrade(levelOfOldLog(this.#context), [])
      return
    }
    const mayBecomeDurable = !isDurable && options.service !== undefined
    // This runs for every receipt, and the allowed level depends on the free space, which is slow to compute.
    if (!mayBecomeDurable && !isUpgrade(features.level, supportedLevelOf(options))) return
    if (!mayBecomeDurable && !isUpgrade(features.level, allowedLevelOf(options))) return
    // After a rolling restart only a witness may have all reports. An application's RELEASE has all that counts.
    if (options.service === undefined) {
      this.#proposeUpgrade(unblockedLevel(this.#context), [])
      return
    }
    const reports = group.reportsOfAll
    if (reports === undefined) return
    const level = commonLevel(this.#context, voters, reports)
    this.#proposeUpgrade(level, mayBecomeDurable ? durableDirectoryIds(level, voters, reports) : [])
  }

  /** Proposes the level that this replica supports in spite of holds, unless that could shut out a replica. */
  finalize(): void {
    const { options, follows } = this.#context
    if (!follows || hasOldLog(this.#context)) return
    // rule: finalize-spares-older-replicas
    if (levelLimits(this.#context).some(blocksFinalize)) return
    this.#proposeUpgrade(supportedLevelOf(options), [])
  }

  #proposeUpgrade(level: number, directoryIds: readonly ReplicaId[]): void {
    const { clocks, kernel, options, securedLength } = this.#context
    const { features, membersAt, openedAt, votersMayChange } = kernel.log
    if (!isUpgrade(features.level, level) && directoryIds.length === 0) return
    if (votersMayChange || securedLength < Math.max(openedAt, features.levelAt)) return
    const proposal = `${membersAt} ${level} ${directoryIds.length}`
    if (this.#upgraded === proposal) return
    const isRise = isUpgrade(features.level, level)
    // rule: rise-needs-working-snapshot
    if (isRise && !(options.output.mayRise?.(level) ?? true)) return
    this.#upgraded = proposal
    // rule: rise-has-time
    const timeMs = isVersioned(level) ? clocks?.timeMs() : undefined
    const voters = upgradeFields(level, timeMs)
    this.#propose({ kind: EntryKind.UPGRADE, number: membersAt, voters, members: directoryIds })
  }

  #propose(entry: Pick<EntryMessage, 'kind' | 'number'> & Partial<EntryMessage>): void {
    const { options, send } = this.#context
    const { incarnation } = options.self
    send({ type: GroupMessage.ENTRY, incarnation, term: this.#term, voters: [], members: [], ...entry })
  }
}

function sameReplicas(a: readonly ReplicaId[], b: readonly ReplicaId[]): boolean {
  return a.length === b.length && a.every((replica, i) => sameReplica(replica, b[i]!))
}
