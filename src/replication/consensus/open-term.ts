// An open term on one replica. In: the term's messages in order. Out: requests to the kernel, messages, and committed
// entries. A replica that has the log appends and commits; any other receives the state (transfer/).

import type { ReplicaContext } from './context.js'
import { followsInterruptedTakeover } from './election/interrupted-takeover.js'
import { winsOverUnrelated } from './election/unrelated.js'
import type { LeaderWait } from './election-timeout.js'
import { admitsLateHolders, changesStateId } from './kernel/opening.js'
import { type CommittedEntry, EntryKind, type EntryKindCode } from './log.js'
import { LogChanges } from './log-changes.js'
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
  type StoredMessage,
  type SubmittedCommand,
  type SubmittedSync,
  type TransferChunk,
  type TransferMarker,
} from './messages.js'
import { refuseOlderReplica } from './older/refusal.js'
import { keepsState, type ReplicaAddress, type ReplicaId, sameReplica } from './replica-id.js'
import { DirectReports } from './reports/direct-reports.js'
import { LogReports } from './reports/log-reports.js'
import { remembers, type StatusReport } from './status/report.js'
import { compareTerms, type LogPoint, sameFingerprint, sameLog, type Term } from './term.js'
import { ActiveDonors } from './transfer/active-donors.js'
import { Donor } from './transfer/donor.js'
import { IncomingTransfer } from './transfer/incoming-transfer.js'
import { type ReceivingTerm, TransferReceiver } from './transfer/receiver.js'
import { hasOldLog } from './upgrade.js'
import { blockingOf } from './voters.js'

/** Defaults for the fields that most entries do not use. */
const NOTHING = { data: new Uint8Array(), voters: [], members: [] } as const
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
  readonly changes: LogChanges
  readonly #context: ReplicaContext
  /** The end of the continued log before this term opened. */
  #continued: LogPoint | undefined
  #receiver: TransferReceiver | undefined
  readonly #giving: Donor
  /** The holders that OPEN has named, and from which this replica had received nothing because it had just joined. */
  #unheardHolders: readonly ReplicaId[] = []
  /** True once this replica has recorded which members may have the term's committed entries. */
  #hasNotedCopies = false
  /** True if all members reported in the election of this term, and this replica's state did not win over theirs. */
  #hasLostElection = false

  constructor(context: ReplicaContext, id: Term) {
    this.#context = context
    this.id = id
    this.direct = new DirectReports(context)
    this.reports = new LogReports(context, id, this.direct)
    this.changes = new LogChanges(context, id)
    this.#giving = new Donor(context, id)
  }

  /** This replica has the whole log of the term, and appends to it. */
  get follows(): boolean {
    return this.#context.kernel.hasTermLog && this.#receiver === undefined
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
    const isUnsettled = !this.follows || !this.changes.areRecorded
    const leader = isUnsettled ? this.#awaitedLeader : undefined
    const isTakingSnapshot = leader !== undefined && this.donors.isTakingSnapshot(leader)
    const hasTransfer = this.donors.first !== undefined || interrupted.transfer !== undefined
    return { leader, isTakingSnapshot, isUnsettled, hasTransfer }
  }

  /** The leader while it has a transfer to start or a change to record, and otherwise a donor. */
  get #awaitedLeader(): ReplicaId | undefined {
    const { group, interrupted, kernel } = this.#context
    if (this.#receiver !== undefined) return this.#receiver.donor
    // It has its own timeout, because it needs no election to choose another donor.
    if (interrupted.transfer !== undefined) return undefined
    if (!this.follows) return group.leader ?? /* rule: silent-member-may-lead */ group.possibleLeader
    const hasChange = this.changes.areDue
    // rule: idle-leader-is-not-awaited
    return hasChange || group.nextTransfer(kernel.log.features.level) !== undefined ? group.leader : this.donors.first
  }

  tick(): void {
    this.#context.pace.tick()
    this.#giving.tick()
    // No event reports that the volume has room again, or that an excluded replica of an application has exited.
    const hasNoEvent = hasOldLog(this.#context) || this.#context.options.versions !== undefined
    if (this.#context.isCertain && hasNoEvent) this.changes.upgrade()
    if (this.follows && this.#context.isCertain) this.reports.tick()
  }

  /** Handles the checksum of a follower. */
  compare(sender: ReplicaId, { term, stateId, committed }: ChecksumMessage): void {
    const { kernel } = this.#context
    if (!this.follows || compareTerms(term, this.id) !== 0 || !sameFingerprint(stateId, kernel.log.stateId)) return
    if (kernel.compare(committed) === 'different') this.#differs(sender)
    else if (this.#isUnknownHolder(sender, committed)) this.ready(sender)
  }

  /** A donor passes on only the holders that it has heard from. The checksum of a follower identifies the others. */
  #isUnknownHolder(follower: ReplicaId, checksum: LogChecksum): boolean {
    const { group, kernel } = this.#context
    if (!kernel.hasTermLog || group.isHolder(follower) || checksum.length < kernel.log.openedAt) return false
    // Suppose that 3 has joined during the election, and has not heard from the busy holder 2. It passes its list on to
    // 1, which would otherwise wait for 2 in `ready()` forever.
    // rule: matching-follower-is-holder
    return kernel.compare(checksum) === 'equal'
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

  /**
   * True if no member has the state, so that this replica cannot make progress in this term. A witness leaves such a
   * term too, or replicas that join later would wait in it for a state that no member can send.
   */
  get isAbandoned(): boolean {
    const { group, isCertain, options } = this.#context
    const isWaiting = !this.follows || /* rule: witness-leaves-abandoned-term */ !keepsState(options.self)
    return isCertain && isWaiting && !this.isReceiving && group.isWithoutState
  }

  /** True if the replica needs a state transfer. One that has the continued log and saw OPEN follows it without one. */
  lacksLog(report: StatusReport): boolean {
    const { group } = this.#context
    const { replica, log, request } = report
    const hasLog = remembers(report) && this.#continued !== undefined && sameLog(log.point, this.#continued)
    return request.inTerm || !((hasLog && !group.cameLate(replica)) || group.isHolder(replica))
  }

  /** Counts a named holder, as the other replicas already do, once its report shows that it is still a member. */
  reported(sender: ReplicaId): void {
    const others = this.#unheardHolders.filter(holder => !sameReplica(holder, sender))
    if (others.length === this.#unheardHolders.length) return
    this.#unheardHolders = others
    // rule: unheard-holder-counts-later
    if (!this.#context.group.cameLate(sender)) this.ready(sender)
  }

  /** Handles OPEN. `reports` are those of the election, which members will not repeat. */
  open(sender: ReplicaId, message: OpenMessage, reports: readonly StatusReport[]): void {
    const context = this.#context
    const { certainty, group, kernel, lineage, options, isCertain, send } = context
    const { self } = options
    const holders = message.isNew ? [sender] : group.present(message.holders)
    group.setHolders(holders)
    this.#unheardHolders = message.holders.filter(holder => !holders.includes(holder))
    const isFull = reports.length === group.members.length && !this.#hasBusyVoters
    this.#hasLostElection = isFull && !winsOverSender(self, sender, reports)
    if (admitsLateHolders(message)) this.#continued = message.point
    for (const report of reports) {
      if (group.present([report.replica]).length > 0 && this.lacksLog(report)) group.needs(report)
    }
    const isHolder = holders.some(holder => sameReplica(holder, self))
    if (isHolder && changesStateId(message, kernel.log) && !this.#fits(message.directoryIds.length > 0)) return

    const historyRoot = lineage.rootOf(sender)
    const isSafeTakeover = followsInterruptedTakeover(context, message, reports)
    const role = kernel.open(sender, message, {
      isHolder,
      isCertain,
      isSafeTakeover,
      mayStore: lineage.mayStore(historyRoot),
    })
    if (role === 'holder' || role === 'late holder') {
      certainty.heldBy(this.#observedNodes)
      this.#begin(historyRoot)
      this.commit()
    }
    if (role === 'late holder') send({ type: GroupMessage.READY, incarnation: self.incarnation, term: this.id })
    // Nothing can be committed in a durable term whose majority needs this replica's directory, so it stays sure. For
    // example, 1 closes, and the ring changes while 2 takes over beside a non-voter. If 2 were no longer sure, and 1
    // returned with a new disk, both would wait.
    // rule: void-term-keeps-certainty
    const isVoid = !message.isNew && isHolder && this.#isNeededIn(message)
    if (!this.follows && !isVoid) context.stayBehind(group.hasSibling(self))
    // This replica has given up its log since its report, because READY of a second replica on its node has crossed the
    // election. The others would wait for it to lead, and it is not silent.
    // rule: leader-without-log-resigns
    if (role === 'other log' && isCertain && group.speaks(self)) context.electAgain()
    else this.review()
  }

  /** The nodes that have every message up to here, and can commit nothing unnoticed while they stay in the ring. */
  get #observedNodes(): readonly number[] | undefined {
    const { isCertain, nodes, totemNodes } = this.#context
    return isCertain ? (totemNodes ?? nodes) : undefined
  }

  #isNeededIn({ voters, directoryIds }: OpenMessage): boolean {
    const { options, rules } = this.#context
    const { self, directoryId } = options
    if (!rules.allowsTakeover || directoryId === undefined) return false
    if (!directoryIds.some(other => sameReplica(other, directoryId))) return false
    return voters.includes(self.nodeId) && blockingOf(voters) === 1
  }

  membersLeft(left: readonly ReplicaAddress[]): void {
    // rule: departure-keeps-pace
    if (this.donors.remove(left)) this.#context.pace.release()
    this.#receiver?.membersLeft(left)
    this.review()
  }

  // Appending and committing.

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
    const { kernel, rules } = this.#context
    kernel.append({ kind, term: this.id, from, number, data, voters, members })
    // Entries of a durable state are committed when they are on disk.
    // rule: record-is-not-safe-yet
    if (!rules.waitsForDisks) this.commit()
    if (kind === EntryKind.VOTERS || kind === EntryKind.UPGRADE) this.changes.upgrade()
    if (kind !== EntryKind.MEMBERS) return
    this.changes.membersAppended()
    this.review()
  }

  verify(sender: ReplicaId, request: number): void {
    const tell = (): void => this.#context.options.output.digestRequested?.(sender, request)
    if (this.follows) tell()
    else this.#receiver?.postpone(tell)
  }

  /** Asks the kernel to commit, and applies the result. A majority has stored `directLength` by direct reports. */
  commit(directLength = 0): void {
    const { certainty, comparison, group, kernel, options, pending, rules } = this.#context
    const { log } = kernel
    const entries = kernel.commit(this.#context, directLength)
    if (entries === undefined) return
    this.#apply(entries)
    if (rules.waitsForDisks && this.follows) comparison.noteCommit()
    if (!this.#hasNotedCopies && log.isOpenCommitted && group.isHolder(options.self)) {
      this.#hasNotedCopies = true
      certainty.copies.reset(group.staying)
      comparison.hasDiverged = false
    }
    for (const number of pending.takeVoid()) options.output.refused(number)
    this.changes.replaceVoters()
    if (hasOldLog(this.#context)) this.changes.upgrade()
  }

  /** Only committed entries are applied, or values that were read and locks that were granted could roll back. */
  #apply(entries: readonly CommittedEntry[]): void {
    const { kernel, options, pending } = this.#context
    const { output, self } = options
    const { log } = kernel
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

  // Reports of stored log lengths.

  stored(sender: ReplicaId, message: StoredMessage): void {
    const { group, kernel, options } = this.#context
    const { directoryId, fingerprint, length } = message
    const { committed } = kernel.log
    if (sameReplica(sender, options.self)) this.reports.returned(length)
    let isDifferent = false
    this.#changeGroup(() => {
      const result = this.reports.check(message)
      isDifferent = result === 'different'
      if (this.#isUnknownHolder(sender, { length, fingerprint })) group.addHolder(sender)
      // rule: report-must-match-log
      if (result === 'counts') group.addStored({ replica: sender, directoryId, length })
    })
    // rule: ordered-and-direct-reports-add-up
    this.#commitDirect()
    if (kernel.log.committed > committed) this.direct.hasCommitted = false
    this.changes.recordNewDirectory()
    this.changes.upgrade()
    if (isDifferent) this.#differs(sender)
  }

  /** Replicas get different direct reports, so these change nothing but the commit index. */
  storedDirect(sender: ReplicaId, message: DirectStoredMessage): void {
    if (!this.follows || !this.#context.rules.waitsForDisks || compareTerms(message.term, this.id) !== 0) return
    this.direct.hear(sender, message)
    if (this.#commitDirect()) this.direct.hasCommitted = true
  }

  #commitDirect(): boolean {
    const length = this.direct.takeLength()
    if (length <= this.#context.kernel.log.committed) return false
    this.commit(length)
    return true
  }

  // Holders and state transfers.

  ready(sender: ReplicaId): void {
    const { certainty, group, options } = this.#context
    const { self } = options
    this.#receiver?.holderAdded(sender)
    if (sameReplica(sender, self)) certainty.heldBy(this.#observedNodes)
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
    const { group, options } = this.#context
    const isLeader = this.follows && group.speaks(options.self)
    if (isLeader) {
      this.changes.replaceVoters()
      this.changes.recordMembers()
      this.#giving.offerMissed()
    }
    this.#giving.resume(this.follows)
    if (this.follows) this.#giving.offerSnapshot()
    this.changes.upgrade()
  }

  marked(sender: ReplicaId, { counter, isForWitnesses }: TransferMarker): void {
    const { group, options } = this.#context
    group.transferBegan(replica => keepsState(replica) !== isForWitnesses)
    this.donors.marked(sender, !isForWitnesses)
    if (sameReplica(sender, options.self)) this.#giving.sendSnapshot(counter, isForWitnesses)
    else if (keepsState(options.self) !== isForWitnesses && this.#isCompared) this.#expect(sender, counter, false)
  }

  /**
   * If false, the report of this replica is still in flight, and causes another transfer. The replica takes no earlier
   * snapshot: that could arrive before the CONFLICT for its report, and would overwrite a diverged log.
   */
  get #isCompared(): boolean {
    const { comparison, kernel } = this.#context
    // rule: transfer-follows-comparison
    return comparison.isReported || !kernel.remembers
  }

  resumeMarked(sender: ReplicaId, marker: ResumeMarker): void {
    const { interrupted, options } = this.#context
    this.donors.marked(sender, false)
    if (sameReplica(sender, options.self)) this.#giving.sendResumed(marker)
    const transfer = this.#isCompared ? interrupted.resume(sender, marker.previous, marker.counter) : undefined
    if (transfer !== undefined) this.#startReceiver(transfer)
  }

  catchUpMarked(sender: ReplicaId, marker: CatchUpMarker): void {
    const { comparison, group, kernel, options } = this.#context
    const { target, base, counter } = marker
    const { point } = kernel.log
    group.transferBegan(replica => sameReplica(replica, target))
    this.donors.marked(sender, false)
    if (sameReplica(sender, options.self)) this.#giving.sendMissed(marker)
    if (!sameReplica(target, options.self) || this.follows || !kernel.remembers) return
    if (point.length !== base.length || compareTerms(point.term, base.term) !== 0) return
    if (sameLog(point, base)) this.#expect(sender, counter, true)
    else {
      // Uncommitted entries may differ. The donor has compared the committed ones, and has reported any conflict.
      // rule: only-committed-entries-diverge
      const mayDifferInTail = kernel.log.tail.length > 0
      if (!mayDifferInTail) comparison.contradictedBy(sender)
      // Ask again, which yields a snapshot and the holders of the log.
      this.#context.reportStatus()
    }
  }

  #expect(sender: ReplicaId, counter: number, hasEntries: boolean): void {
    const { interrupted, kernel, options } = this.#context
    if (kernel.hasTermLog || this.isReceiving || interrupted.transfer !== undefined) return
    this.#startReceiver(new IncomingTransfer(sender, counter, hasEntries, options.output))
  }

  #startReceiver(transfer: IncomingTransfer): void {
    const { lineage, usedState } = this.#context
    const { donor: sender, counter } = transfer
    const historyRoot = lineage.rootOf(sender)
    if ((counter & MarkerFlag.IN_USE) !== 0) usedState.announced()
    const term: ReceivingTerm = {
      id: this.id,
      historyRoot,
      fits: isStateDurable => this.#fits(isStateDurable),
      refuseOtherCluster: () => this.#refuseOtherCluster(),
      refuseDonor: () => this.#refuseDonor(sender),
      apply: entries => this.#apply(entries),
      begin: () => this.#begin(historyRoot),
      ended: () => {
        this.#receiver = undefined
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
    const { pace, rules } = this.#context
    pace.chunkDelivered(chunk, !rules.isService)
    this.donors.chunkDelivered(sender, chunk)
    this.#giving.chunkDelivered(chunk)
    this.#receiver?.receive(sender, chunk)
  }

  reportDecoded(): void {
    const { interrupted, options, rules, isCertain, send } = this.#context
    const transfer = this.#receiver?.transfer ?? interrupted.transfer
    const progress = isCertain && rules.isService ? transfer?.takeProgress() : undefined
    if (progress === undefined) return
    send({ type: GroupMessage.DECODED, incarnation: options.self.incarnation, term: this.id, ...progress })
  }

  decoded(message: DecodedMessage): void {
    this.#giving.decoded(message)
  }

  /**
   * Halts only after an election that has heard this replica's own cluster. Otherwise, if a stray node 1 opens a term
   * alone while 2, 3 and 4 are busy, they would stop one by one.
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

  /** A donor whose log has no label would open the next term too. It stops if it lacks the level of this log. */
  #refuseDonor(donor: ReplicaId): void {
    const context = this.#context
    if (!context.isCertain) return
    if (context.lineage.rootOf(donor) === undefined) refuseOlderReplica(context, this.id, donor)
    context.electAgain()
  }

  get #hasBusyVoters(): boolean {
    const { kernel, options } = this.#context
    // rule: halt-waits-for-busy-voters
    return options.excluded?.().some(node => kernel.log.voters.includes(node)) ?? false
  }

  #begin(historyRoot: number | undefined): void {
    const { cleanStops, comparison, interrupted, lineage, kernel, options, pending, usedState } = this.#context
    const { self, output } = options
    const { log } = kernel
    kernel.follow()
    cleanStops.withdraw()
    interrupted.close()
    comparison.reset()
    lineage.follow(historyRoot)
    const isEmptied = usedState.isEmptiedBy(log)
    // rule: report-emptied-state
    if (isEmptied) output.lost?.({ kind: 'emptied' })
    const tail = new Set<number>()
    for (const { kind, from, number } of log.tail) {
      if (isSubmitted(kind) && sameReplica(from, self)) tail.add(number)
    }
    const lost = pending.termOpened(log.lastNumber(self), tail, this.#context.departures)
    for (const number of lost) output.resultLost(number)
  }

  /** Refuses a state whose durability differs from this replica's. A coordination service accepts both. */
  #fits(isStateDurable: boolean): boolean {
    const { options, rules, refuse } = this.#context
    if (rules.isService || isStateDurable === (options.directoryId !== undefined)) return true
    refuse(isStateDurable)
    return false
  }
}

function winsOverSender(self: ReplicaId, sender: ReplicaId, reports: readonly StatusReport[]): boolean {
  const [own, other] = [self, sender].map(id => reports.find(({ replica }) => sameReplica(replica, id)))
  return own !== undefined && other !== undefined && winsOverUnrelated(own, other, reports)
}

function isSubmitted(kind: EntryKindCode): boolean {
  return kind === EntryKind.COMMAND || kind === EntryKind.SYNC
}
