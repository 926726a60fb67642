// An open term on one replica. If the replica has the log, it appends and commits entries; otherwise it receives the
// state (donor.ts, receiver.ts). In: the term's messages in order. Out: messages, committed entries.

import type { ReplicaContext } from './context.js'
import type { ReplicaStatus } from './election/choice.js'
import { followsInterruptedTakeover } from './election/interrupted-takeover.js'
import { hasDurableWrites } from './election/status.js'
import { winsOverUnrelated } from './election/unrelated.js'
import type { LeaderWait } from './election-timeout.js'
import { BASE_LEVEL, hasRule, isUpgrade } from './feature-rules.js'
import { type CommittedEntry, EntryKind, type EntryKindCode } from './log.js'
import {
  type CatchUpMarker,
  type ChecksumMessage,
  type DecodedMessage,
  type DirectStoredMessage,
  type EntryMessage,
  GroupMessage,
  type LogChecksum,
  MarkerFlag,
  type OpenMessage,
  type ResumeMarker,
  type StatusReport,
  type StoredMessage,
  type SubmittedCommand,
  type SubmittedSync,
  type TransferChunk,
  type TransferMarker,
} from './messages.js'
import { keepsState, type ReplicaAddress, type ReplicaId, sameReplica } from './replica-id.js'
import { DirectReports } from './reports/direct-reports.js'
import { LogReports } from './reports/log-reports.js'
import {
  areInOrder,
  compareTerms,
  type LogPoint,
  NO_FINGERPRINT,
  NO_TERM,
  sameFingerprint,
  sameLog,
  type Term,
} from './term.js'
import { ActiveDonors } from './transfer/active-donors.js'
import { Donor } from './transfer/donor.js'
import { IncomingTransfer } from './transfer/incoming-transfer.js'
import { type ReceivingTerm, TransferReceiver } from './transfer/receiver.js'
import { allowedLevelOf, blocksFinalize, commonLevel, durableDirectoryIds, levelLimits } from './upgrade.js'
import { blockingOf } from './voters.js'

/** Defaults for the fields that most entries do not use. */
const NOTHING = { number: 0, data: new Uint8Array(), voters: [], members: [] } as const
const ENTRIES = {
  [GroupMessage.COMMAND]: { kind: EntryKind.COMMAND, voters: NOTHING.voters, members: NOTHING.members },
  [GroupMessage.SYNC]: { kind: EntryKind.SYNC, voters: NOTHING.voters, members: NOTHING.members },
} as const

export type TransferPhase = 'sending' | 'receiving' | 'catching up'

export class OpenTerm {
  readonly id: Term
  readonly donors = new ActiveDonors()
  readonly reports: LogReports
  readonly direct: DirectReports
  readonly #context: ReplicaContext
  /** The end of the continued log before this term opened. */
  #continued: LogPoint | undefined
  /** This replica appends to the log of the term, although it may still have a backlog. */
  #hasLog = false
  #receiver: TransferReceiver | undefined
  readonly #giving: Donor
  /** The holders that OPEN has named, and from which this replica had received nothing because it had just joined. */
  #unheardHolders: readonly ReplicaId[] = []
  /** True once this replica has recorded which members may have the term's committed entries. */
  #hasNotedCopies = false
  /** Identifies the last upgrade that this replica has proposed. */
  #upgraded = ''
  /** The member list that this replica has sent and that is still in flight. */
  #recorded: readonly ReplicaId[] | undefined
  /** The index of the voter list whose replacement this replica has proposed. */
  #replaced = -1
  /** The index of the directory list to which this replica has proposed a change. */
  #proposedDirectoriesAt = -1
  /** True if all members reported in the election of this term, and this replica's state did not win over theirs. */
  #hasLostElection = false

  constructor(context: ReplicaContext, id: Term) {
    this.#context = context
    this.id = id
    this.direct = new DirectReports(context)
    this.reports = new LogReports(context, id, this.direct)
    this.#giving = new Donor(context, id)
  }

  /** This replica has the whole log of the term, and appends to it. */
  get follows(): boolean {
    return this.#hasLog && this.#receiver === undefined
  }

  get isReceiving(): boolean {
    return this.#receiver !== undefined
  }

  get transferPhase(): TransferPhase | undefined {
    if (this.#receiver !== undefined) return this.#receiver.isCatchingUp ? 'catching up' : 'receiving'
    return this.#giving.isSending ? 'sending' : undefined
  }

  get hasSteps(): boolean {
    return this.#receiver?.isCatchingUp || this.#giving.hasSteps
  }

  step(): void {
    this.#receiver?.step()
    this.#giving.step()
  }

  get wait(): LeaderWait {
    const { interrupted } = this.#context
    const isUnsettled = !this.follows || !this.#isSettled
    const leader = isUnsettled ? this.#awaitedLeader : undefined
    const isTakingSnapshot = leader !== undefined && this.donors.isTakingSnapshot(leader)
    const hasTransfer = this.donors.first !== undefined || interrupted.transfer !== undefined
    return { leader, isTakingSnapshot, isUnsettled, hasTransfer }
  }

  /** True if all members are holders, and no change is left to record. */
  get #isSettled(): boolean {
    const { group, memory } = this.#context
    const { members, announced } = memory.log
    const isRecorded = (holder: ReplicaId): boolean => members.some(member => sameReplica(member, holder))
    const hasAll = group.members.length === members.length && group.holders.filter(isRecorded).length === members.length
    return hasAll && announced === undefined && this.#newDirectory === undefined
  }

  /** The leader while it has a transfer to start or a change to record, and otherwise a donor. */
  get #awaitedLeader(): ReplicaId | undefined {
    const { group, interrupted, memory } = this.#context
    if (this.#receiver !== undefined) return this.#receiver.donor
    // It has its own timeout, because it needs no election to choose another donor.
    if (interrupted.transfer !== undefined) return undefined
    if (!this.follows) return group.leader ?? /* rule: silent-member-may-lead */ group.possibleLeader
    const { members, announced, features } = memory.log
    const hasChange =
      announced !== undefined || this.#newDirectory !== undefined || !sameReplicas(members, group.identify(members))
    // rule: idle-leader-is-not-awaited
    return hasChange || group.nextTransfer(features.level) !== undefined ? group.leader : this.donors.first
  }

  tick(): void {
    this.#context.pace.tick()
    this.#giving.tick()
    if (this.follows && this.#context.isCertain) this.reports.tick()
  }

  /** Handles the checksum of a follower. */
  compare(sender: ReplicaId, { term, stateId, committed }: ChecksumMessage): void {
    const { comparison, memory } = this.#context
    if (!this.follows || compareTerms(term, this.id) !== 0 || !sameFingerprint(stateId, memory.log.stateId)) return
    if (comparison.compare(committed) === 'different') this.#differs(sender)
    else if (this.#isUnknownHolder(sender, committed)) this.ready(sender)
  }

  /** A donor passes on only the holders that it has heard from. The checksum of a follower identifies the others. */
  #isUnknownHolder(follower: ReplicaId, checksum: LogChecksum): boolean {
    const { comparison, group, memory } = this.#context
    if (!this.#hasLog || group.isHolder(follower) || checksum.length < memory.log.openedAt) return false
    // rule: matching-follower-is-holder
    return comparison.compare(checksum) === 'equal'
  }

  /** The election finds out whether the difference is in committed entries, and which log continues. */
  #differs(sender: ReplicaId): void {
    const context = this.#context
    if (!this.follows || !context.isCertain) return
    context.options.output.differed?.(sender)
    // rule: difference-restarts-election
    context.electAgain()
  }

  /** Nothing more is sent in this term, but the last chunks of a transfer may still arrive. */
  ringEnds(): void {
    if (this.#receiver?.isCatchingUp || !this.#context.isRingEnding) this.#receiver?.interrupt()
    this.#giving.close()
  }

  /** Another round or term begins. */
  end(): void {
    this.#receiver?.interrupt()
    this.#giving.close()
  }

  close(): void {
    this.#giving.close()
    this.#receiver?.close()
  }

  /** True if no member has the state, so that this replica cannot make progress in this term. */
  get isAbandoned(): boolean {
    const { group, isCertain, options } = this.#context
    const isWaiting = !this.follows || /* rule: witness-leaves-abandoned-term */ !keepsState(options.self)
    return isCertain && isWaiting && !this.isReceiving && group.isWithoutState
  }

  /** True if the replica needs a state transfer. One that has the continued log and saw OPEN follows it without one. */
  lacksLog(replica: ReplicaId, { inTerm, remembers, point }: StatusReport): boolean {
    const { group } = this.#context
    const hasLog = remembers && this.#continued !== undefined && sameLog(point, this.#continued)
    return inTerm || !((hasLog && !group.cameLate(replica)) || group.isHolder(replica))
  }

  /** Counts a named holder, as the other replicas already do, once its report shows that it is still a member. */
  reported(sender: ReplicaId): void {
    const others = this.#unheardHolders.filter(holder => !sameReplica(holder, sender))
    if (others.length === this.#unheardHolders.length) return
    this.#unheardHolders = others
    // rule: unheard-holder-counts-later
    if (!this.#context.group.cameLate(sender)) this.ready(sender)
  }

  /** Handles OPEN. `statuses` are the reports from the election, which members will not repeat. */
  open(sender: ReplicaId, message: OpenMessage, statuses: readonly ReplicaStatus[]): void {
    const { group, journal, memory, options, isCertain, send } = this.#context
    const { self } = options
    const { isNew, stateId, directoryIds, voters } = message
    const holders = isNew ? [sender] : group.present(message.holders)
    group.setHolders(holders)
    this.#unheardHolders = message.holders.filter(holder => !holders.includes(holder))
    const isFull = statuses.length === group.members.length && !this.#hasBusyVoters
    this.#hasLostElection = isFull && !winsOverSender(self, sender, statuses)
    // If the state gets a new id, only the named holders start with it, unless it is known to be complete.
    // rule: late-member-follows-takeover
    const isComplete = !isNew && !message.mayHaveLost && hasRule(message.level ?? BASE_LEVEL, 'lateMembers')
    if (voters.length === 0 || isComplete) this.#continued = message.point
    for (const status of statuses) {
      const { replica, report } = status
      if (group.present([replica]).length > 0 && this.lacksLog(replica, report)) group.needs(status)
    }
    const isHolder = holders.some(holder => sameReplica(holder, self))
    const isBeginning = isNew || !sameFingerprint(stateId, memory.log.stateId)
    const continuesLog = sameLog(memory.log.point, message.point) && areInOrder([memory.log.point.term, this.id])
    const hasLog = isNew || ((memory.remembers || (isBeginning && isHolder)) && continuesLog)
    if (isHolder && isBeginning && !this.#fits(directoryIds.length > 0)) return
    // Create a state only if the other replicas are certain to learn of it. Otherwise its only holder would block the
    // creation of a later state.
    // rule: interrupted-takeover-is-followed
    const mayBegin = isCertain || followsInterruptedTakeover(this.#context, message, statuses)
    const isNamed = isHolder && hasLog && /* rule: new-state-must-be-known */ (mayBegin || !isBeginning)
    // This replica has the log too, but reported too late to be named as a holder. It must have been a member: for one
    // that has just joined, this may not be the first OPEN of the round.
    // rule: late-follower-was-member
    const wasThere = message.members.some(member => sameReplica(member, self))
    const isLate = !isHolder && hasLog && isCertain && wasThere && this.#continued !== undefined
    const historyRoot = this.#context.lineage.rootOf(sender)
    if ((isNamed || isLate) && this.#context.lineage.mayStore(historyRoot)) {
      if (isNew) {
        memory.found(message)
        options.output.founded()
      } else if (isBeginning) memory.continueAs(message)
      if (isBeginning) journal.replace(memory.log)
      if (memory.unreadable !== undefined) options.output.droppedBatch?.()
      const { members, mayHaveLost } = message
      const opening = {
        kind: EntryKind.OPEN,
        term: this.id,
        from: sender,
        ...NOTHING,
        number: mayHaveLost ? 1 : 0,
        members,
      }
      memory.follow(opening, this.#observedNodes)
      this.#begin(historyRoot)
      this.commit()
      if (isLate) send({ type: GroupMessage.READY, incarnation: self.incarnation, term: this.id })
    } else if (isNew && !isHolder && !this.#mustKeepLog) memory.seeBeginning(message)
    // Nothing can be committed in a durable term whose majority needs this replica's directory.
    // rule: void-term-keeps-certainty
    const isVoid = !isNew && isHolder && this.#isNeededIn(message)
    if (!this.follows && !isVoid) memory.stayBehind(group.hasSibling(self))
    // This replica has given up its log since its report. The others would wait for it to lead, and it is not silent.
    // rule: leader-without-log-resigns
    if (!hasLog && isCertain && group.speaks(self)) this.#context.electAgain()
    else this.review()
  }

  /**
   * True if the log is durable or restored, and must survive a new state that this replica joined too late to prevent.
   */
  get #mustKeepLog(): boolean {
    const { memory, options } = this.#context
    if (options.service === undefined) return hasDurableWrites(this.#context.memory)
    return memory.log.isDurable || memory.log.features.restoredAt > 0
  }

  /** The nodes that have every message up to here, and can commit nothing unnoticed while they stay in the ring. */
  get #observedNodes(): readonly number[] | undefined {
    const { isCertain, nodes, totemNodes } = this.#context
    return isCertain ? (totemNodes ?? nodes) : undefined
  }

  #isNeededIn({ voters, directoryIds }: OpenMessage): boolean {
    const { self, directoryId, service } = this.#context.options
    if (
      !service?.followsQuorum ||
      directoryId === undefined ||
      !directoryIds.some(other => sameReplica(other, directoryId))
    )
      return false
    return voters.includes(self.nodeId) && blockingOf(voters) === 1
  }

  membersLeft(left: readonly ReplicaAddress[]): void {
    // rule: departure-keeps-pace
    if (this.donors.remove(left)) this.#context.pace.release()
    this.#receiver?.membersLeft(left)
    this.review()
  }

  // Appending and committing.

  /** Proposes a log entry other than a command. */
  propose(entry: Pick<EntryMessage, 'kind'> & Partial<EntryMessage>): void {
    const { options, send } = this.#context
    const { number, voters, members } = NOTHING
    const { incarnation } = options.self
    send({ type: GroupMessage.ENTRY, incarnation, term: this.id, number, voters, members, ...entry })
  }

  append(from: ReplicaId, message: SubmittedCommand | SubmittedSync | EntryMessage): void {
    const data = message.type === GroupMessage.COMMAND ? message.data : NOTHING.data
    this.#context.pace.commandDelivered(data.length)
    if (this.follows) this.#append(from, message, data)
    else this.#receiver?.postpone(() => this.#append(from, message, data), data.length)
  }

  #append(from: ReplicaId, message: SubmittedCommand | SubmittedSync | EntryMessage, data: Uint8Array): void {
    // Avoid an object spread: it would cost five times as much as the rest of a command's handling.
    const { number } = message
    const { kind, voters, members } = message.type === GroupMessage.ENTRY ? message : ENTRIES[message.type]
    const { memory } = this.#context
    const entry = { kind, term: this.id, from, number, data, voters, members }
    if (kind === EntryKind.UPGRADE) memory.appendAll([entry])
    else memory.append(entry)
    // Entries of a durable state are committed when they are on disk.
    // rule: record-is-not-safe-yet
    if (!this.#waitsForDisks) this.commit()
    if (kind === EntryKind.VOTERS || kind === EntryKind.UPGRADE) this.#upgrade()
    if (kind !== EntryKind.MEMBERS) return
    // The appended member list may be stale, if a previous lowest holder proposed it, so check the members again.
    this.#recorded = undefined
    this.review()
  }

  /**
   * Commits the entries that have reached all nodes of the ring, if the holders form a quorum. A durable state commits
   * only what a majority has on disk, by the ordered reports or up to `directLength`.
   */
  commit(directLength = 0): void {
    const { group, memory, options, pending, isCertain, mayCommit } = this.#context
    const { log } = memory
    if (!this.#hasLog) return
    // rule: commit-only-safe
    if (!isCertain) return
    // rule: commit-needs-majority
    if (!group.isQuorate(log.voters)) return
    // rule: commit-needs-cluster-quorum
    if (!mayCommit) return
    // rule: takeover-of-locks-waits-for-disk
    if (this.#isTakeoverUnstored) return
    // rule: commit-waits-for-disks
    const length = this.#waitsForDisks ? group.storedLength(log.voters, log.directoryIds) : log.point.length
    const { writtenAt } = log
    // Stored lengths come from other members, and may be wrong.
    this.#apply(log.commit(Math.min(Math.max(length, directLength), log.point.length)))
    if (this.#waitsForDisks && this.follows) this.#context.comparison.noteCommit(log.writtenAt > writtenAt)
    if (!this.#hasNotedCopies && log.isOpenCommitted && group.isHolder(options.self)) {
      this.#hasNotedCopies = true
      memory.copies.reset(group.staying)
      memory.hasDiverged = false
    }
    for (const number of pending.takeVoid()) options.output.refused(number)
    if (log.announced !== undefined) this.#replaceVoters()
  }

  /** True while a durable log has a takeover that is not known to be committed. */
  get isTakingOver(): boolean {
    const { memory, options } = this.#context
    const { isDurable, votersAt, directoryIdsAt, committed } = memory.log
    // Only a change of the state id sets the voters and the directories in one entry.
    return votersAt > committed && votersAt === directoryIdsAt && isDurable && options.service?.followsQuorum === true
  }

  /** Even a state that commits in memory must record a takeover, or a power cut would leave no trace of its commits. */
  get #isTakeoverUnstored(): boolean {
    const { group, memory } = this.#context
    const { voters, votersAt, directoryIds } = memory.log
    return this.isTakingOver && group.storedLength(voters, directoryIds) < votersAt
  }

  get #waitsForDisks(): boolean {
    const { memory, options } = this.#context
    return memory.log.isDurable && !options.service?.commitsInMemory
  }

  #apply(entries: readonly CommittedEntry[]): void {
    const { journal, memory, options, pending } = this.#context
    const { output, self } = options
    const { log } = memory
    journal.committed(log.committed)
    if (journal.isStopped) return
    for (const committed of entries) {
      const { kind, from, number } = committed.entry
      if (isSubmitted(kind) && sameReplica(from, self)) pending.committed(number)
      if (log.features.risesAt(committed.index)) output.levelChanged?.(log.features.levelOf(committed.index))
      // Append one more entry, so that the logs on disk record that the switch to durable storage is committed.
      if (committed.index === log.features.durableAt) pending.addSync()
      // The log of a backup ends at index 1. Do not report its start as a loss: the administrator has just restored it.
      const isRestore = committed.index === 2 && log.features.restoredAt > 0
      if (kind === EntryKind.OPEN && number === 1 && !log.isUnused && !isRestore) output.lost?.({ kind: 'recovered' })
      if (keepsState(self)) output.committed(committed)
    }
  }

  /**
   * Proposes a higher feature level or the switch to durable storage. Any holder with all members' reports may do so.
   */
  #upgrade(): void {
    const { group, memory, options } = this.#context
    const { features, voters, isDurable } = memory.log
    if (options.service === undefined || !this.follows) return
    // This runs for every receipt, and the allowed level depends on the free space, which is slow to compute.
    if (isDurable && !isUpgrade(features.level, options.service.level)) return
    if (isDurable && !isUpgrade(features.level, allowedLevelOf(options.service))) return
    const statuses = group.statusesOfAll
    if (statuses === undefined) return
    const level = commonLevel(this.#context, voters, statuses)
    this.#proposeUpgrade(level, isDurable ? [] : durableDirectoryIds(level, voters, statuses))
  }

  finalize(): void {
    const { service } = this.#context.options
    if (service === undefined || !this.follows) return
    // rule: finalize-spares-older-replicas
    if (levelLimits(this.#context).some(blocksFinalize)) return
    this.#proposeUpgrade(service.level, [])
  }

  #proposeUpgrade(level: number, directoryIds: readonly ReplicaId[]): void {
    const { memory, securedLength } = this.#context
    const { features, membersAt, openedAt, votersMayChange } = memory.log
    if (!isUpgrade(features.level, level) && directoryIds.length === 0) return
    if (votersMayChange || securedLength < Math.max(openedAt, features.levelAt)) return
    const proposal = `${membersAt} ${level} ${directoryIds.length}`
    if (this.#upgraded === proposal) return
    this.#upgraded = proposal
    this.propose({ kind: EntryKind.UPGRADE, number: membersAt, voters: [level], members: directoryIds })
  }

  /**
   * Once an announced voter list is committed, any later term includes it, and the lowest holder puts it into effect.
   */
  #replaceVoters(): void {
    const { group, memory, options, securedLength } = this.#context
    const { votersAt, announcedAt } = memory.log
    if (announcedAt > securedLength || this.#replaced === votersAt || !group.speaks(options.self)) return
    this.#replaced = votersAt
    this.propose({ kind: EntryKind.VOTERS, number: votersAt })
  }

  /** Records membership changes in the log. Only the lowest holder calls this. */
  #recordMembers(): void {
    const { group, memory } = this.#context
    const { members, membersAt } = memory.log
    const present = group.identify(members)
    if (sameReplicas(this.#recorded ?? members, present)) return
    this.#recorded = present
    this.propose({ kind: EntryKind.MEMBERS, number: membersAt, members: present })
  }

  // Reports of stored log lengths.

  stored(sender: ReplicaId, message: StoredMessage): void {
    const { comparison, group, memory, options } = this.#context
    const { directoryId, fingerprint, length } = message
    const { committed } = memory.log
    if (sameReplica(sender, options.self)) this.reports.returned(length)
    // The same report has come with a checksum. An older donor has dropped that one, so a receiver needs this copy.
    if (fingerprint === undefined && this.follows && comparison.isComparing(sender)) return
    if (fingerprint !== undefined) comparison.heard(sender)
    let isDifferent = false
    this.#changeGroup(() => {
      const result = this.reports.check(message)
      isDifferent = result === 'different'
      if (fingerprint !== undefined && this.#isUnknownHolder(sender, { length, fingerprint })) group.addHolder(sender)
      // rule: report-must-match-log
      if (result === 'counts') group.addStored({ replica: sender, directoryId, length })
    })
    // rule: ordered-and-direct-reports-add-up
    this.#commitDirect()
    if (memory.log.committed > committed) this.direct.hasCommitted = false
    this.#recordNewDirectory()
    this.#upgrade()
    if (isDifferent) this.#differs(sender)
  }

  /** Replicas get different direct reports, so these change nothing but the commit index. */
  storedDirect(sender: ReplicaId, message: DirectStoredMessage): void {
    if (!this.follows || !this.#waitsForDisks || compareTerms(message.term, this.id) !== 0) return
    this.direct.hear(sender, message)
    if (this.#commitDirect()) this.direct.hasCommitted = true
  }

  #commitDirect(): boolean {
    const length = this.direct.takeLength()
    if (length <= this.#context.memory.log.committed) return false
    this.commit(length)
    return true
  }

  /**
   * Records a node's new or replaced directory in the log, one change at a time. This includes non-voters, which may
   * become voters later.
   */
  #recordNewDirectory(): void {
    const { group, memory, options, securedLength } = this.#context
    const { directoryIdsAt } = memory.log
    if (!this.follows || !group.speaks(options.self) || this.#proposedDirectoriesAt === directoryIdsAt) return
    // rule: one-directory-change-at-a-time
    if (directoryIdsAt > securedLength) return
    const directoryId = this.#newDirectory
    if (directoryId === undefined) return
    this.#proposedDirectoriesAt = directoryIdsAt
    this.propose({ kind: EntryKind.DIRECTORY, number: directoryIdsAt, members: [directoryId] })
  }

  get #newDirectory(): ReplicaId | undefined {
    const { stored } = this.#context.group
    const { directoryIds } = this.#context.memory.log
    const directoryIdOf = (nodeId: number) => directoryIds.find(directoryId => directoryId.nodeId === nodeId)
    const isLost = (directoryId: ReplicaId) => !stored.some(other => sameReplica(other.directoryId, directoryId))
    // Add missing directories first, because the changes that follow may need their votes.
    const first = stored.find(({ replica }) => directoryIdOf(replica.nodeId) === undefined)
    const newcomer = first ?? stored.find(({ replica }) => isLost(directoryIdOf(replica.nodeId)!))
    return newcomer?.directoryId
  }

  // Holders and state transfers.

  ready(sender: ReplicaId): void {
    const { group, memory, options } = this.#context
    const { self } = options
    this.#receiver?.holderAdded(sender)
    if (sameReplica(sender, self)) memory.heldBy(this.#observedNodes)
    this.#changeGroup(() => group.addHolder(sender))
    this.review()
  }

  /** A receiver repeats the change in its backlog, which starts from the holders at the marker. */
  #changeGroup(change: () => void): void {
    if (!this.#receiver?.isCatchingUp) {
      change()
      this.commit()
    }
    this.#receiver?.postpone(() => {
      change()
      this.commit()
    })
  }

  /** Call this when members may need the state, or the lowest holder may have changed. */
  review(): void {
    const { group, memory, options } = this.#context
    const isLeader = this.follows && group.speaks(options.self)
    if (isLeader) {
      if (memory.log.announced !== undefined) this.#replaceVoters()
      this.#recordMembers()
      this.#giving.offerMissed()
    }
    this.#giving.resume(this.follows)
    if (isLeader) this.#giving.offerSnapshot()
    this.#upgrade()
  }

  marked(sender: ReplicaId, { counter, isForWitnesses }: TransferMarker): void {
    const { group, options } = this.#context
    const served = group.transferBegan(replica => keepsState(replica) !== isForWitnesses)
    this.donors.marked(sender, !isForWitnesses)
    if (sameReplica(sender, options.self)) this.#giving.sendSnapshot(counter, isForWitnesses, served)
    else if (keepsState(options.self) !== isForWitnesses && this.#isCompared) this.#expect(sender, counter, false)
  }

  /** If false, the report of this replica is still in flight, and causes another transfer. */
  get #isCompared(): boolean {
    const { comparison, memory } = this.#context
    // rule: transfer-follows-comparison
    return comparison.isReported || !memory.remembers
  }

  resumeMarked(sender: ReplicaId, marker: ResumeMarker): void {
    const { interrupted, options } = this.#context
    this.donors.marked(sender, false)
    if (sameReplica(sender, options.self)) this.#giving.sendResumed(marker)
    const transfer = this.#isCompared ? interrupted.resume(sender, marker.previous, marker.counter) : undefined
    if (transfer !== undefined) this.#startReceiver(transfer)
  }

  catchUpMarked(sender: ReplicaId, marker: CatchUpMarker): void {
    const { comparison, group, memory, options } = this.#context
    const { target, base, counter } = marker
    const { point } = memory.log
    group.transferBegan(replica => sameReplica(replica, target))
    this.donors.marked(sender, false)
    if (sameReplica(sender, options.self)) this.#giving.sendMissed(marker)
    if (!sameReplica(target, options.self) || this.follows || !memory.remembers) return
    if (point.length !== base.length || compareTerms(point.term, base.term) !== 0) return
    if (sameLog(point, base)) this.#expect(sender, counter, true)
    else {
      if (!this.#mayDifferInTailOnly(sender)) comparison.contradictedBy(sender)
      // Ask again, which yields a snapshot and the holders of the log.
      this.#context.reportStatus()
    }
  }

  /**
   * Uncommitted entries may differ: those of a term that has committed nothing here, and those after a message gap. A
   * donor from version 0.4.0 on has compared the committed ones, and has reported any conflict.
   */
  #mayDifferInTailOnly(donor: ReplicaId): boolean {
    const { comparison, memory, mayHaveGaps } = this.#context
    const { tail, isOpenCommitted } = memory.log
    // rule: only-committed-entries-diverge
    return tail.length > 0 && (mayHaveGaps || !isOpenCommitted || comparison.isComparing(donor))
  }

  #expect(sender: ReplicaId, counter: number, hasEntries: boolean): void {
    const { interrupted, options } = this.#context
    if (this.#hasLog || this.isReceiving || interrupted.transfer !== undefined) return
    this.#startReceiver(new IncomingTransfer(sender, counter, hasEntries, options.output))
  }

  #startReceiver(transfer: IncomingTransfer): void {
    const { lineage, memory } = this.#context
    const { donor: sender, counter } = transfer
    const historyRoot = lineage.rootOf(sender)
    if ((counter & MarkerFlag.IN_USE) !== 0) memory.usedState ??= NO_FINGERPRINT
    const term: ReceivingTerm = {
      id: this.id,
      historyRoot,
      fits: isStateDurable => this.#fits(isStateDurable),
      refuseOtherCluster: () => this.#refuseOtherCluster(),
      refuseDonor: () => this.#refuseDonor(sender),
      apply: entries => this.#apply(entries),
      begin: () => this.#begin(historyRoot),
      ended: follows => {
        this.#receiver = undefined
        this.#hasLog = follows
      },
    }
    // rule: keep-log-during-transfer
    this.#receiver = new TransferReceiver(this.#context, term, transfer)
  }

  takeChunk(): TransferChunk | undefined {
    return this.#giving.takeChunk(this.#reviewAgain)
  }

  readonly #reviewAgain = (): void => this.review()

  receive(sender: ReplicaId, chunk: TransferChunk): void {
    const { memory, pace } = this.#context
    pace.chunkDelivered(chunk, !hasRule(memory.log.features.level, 'transferProgress'))
    this.donors.chunkDelivered(sender, chunk)
    this.#giving.chunkDelivered(chunk)
    this.#receiver?.receive(sender, chunk)
  }

  reportDecoded(): void {
    const { interrupted, options, isCertain, send } = this.#context
    const transfer = this.#receiver?.transfer ?? interrupted.transfer
    const progress = isCertain && options.service !== undefined ? transfer?.takeProgress() : undefined
    if (progress === undefined) return
    send({ type: GroupMessage.DECODED, incarnation: options.self.incarnation, term: this.id, ...progress })
  }

  decoded(message: DecodedMessage): void {
    this.#giving.decoded(message)
  }

  /**
   * Halts only after an election that has heard this replica's own cluster. A stray node may have opened this term
   * while the replicas of a working cluster were slow to report.
   */
  #refuseOtherCluster(): void {
    const context = this.#context
    const { isCertain, halt } = context
    // This replica asks for the state again after a timeout.
    if (!isCertain || this.#hasBusyVoters) return
    // rule: halt-after-full-election
    if (this.#hasLostElection) halt('other cluster')
    else context.electAgain()
  }

  /** A donor of release 0.3.0 would open the next term too. It stops, because it lacks the level of this log. */
  #refuseDonor(donor: ReplicaId): void {
    const context = this.#context
    if (!context.isCertain) return
    if (context.lineage.rootOf(donor) === undefined) this.#giving.refuse(donor)
    context.electAgain()
  }

  get #hasBusyVoters(): boolean {
    const { memory, options } = this.#context
    // rule: halt-waits-for-busy-voters
    return options.excluded?.().some(node => memory.log.voters.includes(node)) ?? false
  }

  #begin(historyRoot: number | undefined): void {
    const { comparison, interrupted, lineage, memory, options, pending } = this.#context
    const { self, output } = options
    const { log } = memory
    this.#hasLog = true
    interrupted.close()
    comparison.reset()
    memory.caughtUp()
    lineage.follow(historyRoot)
    const wasOtherInUse = memory.usedState !== undefined && !sameFingerprint(memory.usedState, log.stateId)
    // rule: report-emptied-state
    if (wasOtherInUse && log.isUnused && compareTerms(log.written, NO_TERM) === 0) output.lost?.({ kind: 'emptied' })
    memory.usedState = undefined
    const tail = new Set<number>()
    for (const { kind, from, number } of log.tail) {
      if (isSubmitted(kind) && sameReplica(from, self)) tail.add(number)
    }
    const lost = pending.termOpened(log.lastNumber(self), tail, this.#context.departures)
    for (const number of lost) output.resultLost(number)
  }

  /** Refuses a state whose durability differs from this replica's. A coordination service accepts both. */
  #fits(isStateDurable: boolean): boolean {
    const { options, refuse } = this.#context
    if (options.service !== undefined || isStateDurable === (options.directoryId !== undefined)) return true
    refuse(isStateDurable)
    return false
  }
}

function winsOverSender(self: ReplicaId, sender: ReplicaId, statuses: readonly ReplicaStatus[]): boolean {
  const [own, other] = [self, sender].map(id => statuses.find(({ replica }) => sameReplica(replica, id)))
  return own !== undefined && other !== undefined && winsOverUnrelated(own, other, statuses)
}

function sameReplicas(a: readonly ReplicaId[], b: readonly ReplicaId[]): boolean {
  return a.length === b.length && a.every((replica, i) => sameReplica(replica, b[i]!))
}

function isSubmitted(kind: EntryKindCode): boolean {
  return kind === EntryKind.COMMAND || kind === EntryKind.SYNC
}
