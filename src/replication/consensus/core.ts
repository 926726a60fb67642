// The consensus core: a replica, without I/O, that acknowledges a command once it is committed. In: safely delivered
// messages (every node of the ring has them), the point from which delivery is uncertain, ring changes, and the
// application's commands. Out: messages to send, committed entries, and snapshot and restore requests. It knows nothing
// of the application's state machine, clocks or the transport.
//
// - Ring change: the log is frozen, and every replica reports what it has (STATUS; status/).
// - New term: if a log may be chosen (election/, quorum/), the replica with the best log sends OPEN. The replicas that
//   have that log, the holders, follow it from there. The lowest holder, the leader, sends its state to the others
//   (MARKER, CHUNK; transfer/), which then send READY and become holders too.
// - Commands: a safely delivered command is committed when the quorum rules permit it (open-term.ts).
//
// This file routes events to the current election or term. Only kernel/ changes the log. A replica that joins later
// receives the state without interrupting the others. If all holders leave while the ring stays, the remaining replicas
// choose a log again in a new round. docs/internals/safety.md has the safety argument.

import { CleanStops } from './clean-stops.js'
import { LogComparison } from './comparison.js'
import type { ConsensusOptions, HaltReason, OwnRequest, ReplicaContext } from './context.js'
import { Election } from './election/election.js'
import type { BlockingReason } from './election/input.js'
import { outranksOpenTerm } from './election/late-logs.js'
import { needsElectionForDirectories } from './election/new-directories.js'
import { PrimaryLineage } from './election/primary-lineage.js'
import { SilentHolders } from './election/silent-holders.js'
import { ElectionTimeout, type LeaderWait } from './election-timeout.js'
import { hasRule, isUpgrade, isVersioned, supportsLevel } from './feature-rules.js'
import { ReplicaGroup } from './group.js'
import { type HandoverState, handoverOf, hearDeparture } from './handover.js'
import { Journal, type SavedReplica } from './journal.js'
import { Kernel } from './kernel/kernel.js'
import {
  type AnyGroupMessage,
  type CatchUpMarker,
  type ChecksumMessage,
  type ConflictMessage,
  decodeGroupMessage,
  encodeGroupMessage,
  GroupMessage,
  MarkerFlag,
  type OpenMessage,
  type ResumeMarker,
  type ResumeRequest,
  type TransferMarker,
  type WireStatus,
} from './messages.js'
import { NodeClocks } from './node-clocks.js'
import { OpenTerm, type TransferPhase } from './open-term.js'
import { PendingCommands } from './pending-commands.js'
import { hasPendingTakeover } from './quorum/cluster-quorum.js'
import type { ReplicaQuorum } from './quorum/rules.js'
import { keepsState, type ReplicaAddress, type ReplicaId, sameReplica } from './replica-id.js'
import { StalledVoters } from './stalled-voters.js'
import { Certainty } from './status/certainty.js'
import { statusReportOf } from './status/codec.js'
import { ownStatus, reportedLevels } from './status/own-status.js'
import { AnnouncedRecoveries, announcedRecoveriesOf } from './status/recoveries.js'
import { type RecoveryRequest, remembers, type StatusReport } from './status/report.js'
import { compareTerms, type Term } from './term.js'
import { withStamp } from './time-stamps.js'
import { InterruptedTransfer } from './transfer/interrupted-transfer.js'
import { SentTransfers } from './transfer/sent-transfers.js'
import { TransferPace } from './transfer/transfer-pace.js'
import { hasOldLog, lowestLevelOf, supportedLevelOf } from './upgrade.js'
import { UsedState } from './used-state.js'
import { isOneStep } from './voters.js'

/**
 * The result of a request to change the voters.
 * - `proposed`: the change was sent, but another one may still be ordered first.
 * - `not now`: there is no state, or another change is in progress; the same call may succeed later.
 * - `not one step`: the list must differ from the current voters by exactly one node.
 * - `no replica`: a new voter must hold the state first, or nonexistent nodes could become a majority.
 * - `no majority`: too few of the new voters hold the state, so nothing could be committed afterwards.
 */
export type VoterChangeAnswer = 'proposed' | 'not now' | 'not one step' | 'no replica' | 'no majority'

/**
 * How a replica enters a view: as the first of a Totem ring, as the successor of its last view there, or by joining a
 * view that has started without it.
 */
export type ViewEntry = 'first' | 'successor' | 'joined'

export class ConsensusCore implements ReplicaContext {
  readonly options: ConsensusOptions
  readonly kernel: Kernel
  readonly rules: ReplicaQuorum
  readonly journal: Journal
  readonly certainty = new Certainty()
  readonly cleanStops: CleanStops = new CleanStops(this)
  readonly usedState = new UsedState()
  readonly group: ReplicaGroup
  readonly pending = new PendingCommands()
  readonly comparison: LogComparison = new LogComparison(this)
  readonly lineage: PrimaryLineage
  readonly silentHolders: SilentHolders = new SilentHolders(this)
  readonly stalled = new StalledVoters()
  readonly sent: SentTransfers = new SentTransfers(this)
  readonly interrupted: InterruptedTransfer
  readonly pace = new TransferPace()
  readonly clocks: NodeClocks | undefined
  nodes: readonly number[] = []
  totemNodes: readonly number[] | undefined
  survivors: readonly number[] | undefined
  isCertain = false
  isRingEnding = false
  mayHaveGaps = true
  usesDirectReports = false
  hasSeenWholeView = true
  isQuorate = true
  /** `ringChanged` gets the number of a view, of which one Totem ring may have several. */
  totemRingSeq = 0
  /** True if messages may be missing from here until the next ring. */
  #isTorn = false
  /** The id of the current ring, with the round of its election. */
  #ring: Term | undefined
  #election: Election | undefined
  #term: OpenTerm | undefined
  readonly #electionTimeout: ElectionTimeout = new ElectionTimeout(this)
  readonly #recoveries = new AnnouncedRecoveries()
  readonly #control: Uint8Array[] = []
  #chunkNext = false
  #haveDisksTimedOut = false
  /** True if this replica must not join the group's state. It then sends nothing. */
  #isUnfit = false
  #isDeparting = false
  /** True if a member may not know the release of this replica. */
  #mustReportRelease = false

  constructor(options: ConsensusOptions) {
    this.options = options
    this.lineage = new PrimaryLineage(this)
    this.interrupted = new InterruptedTransfer(this, this.#electionTimeout)
    this.group = new ReplicaGroup(options.quorum)
    this.journal = new Journal(options.output, options.storage)
    this.kernel = new Kernel(options, this.journal, {
      appended: (entry, index, before) => this.sent.retain(entry, index, before),
      stateBegan: () => this.certainty.copies.end(),
      logDropped: log => this.usedState.givenUp(log),
      logReplaced: () => {
        this.comparison.isCompared = true
        this.certainty.end()
      },
    })
    this.rules = this.kernel.rules
    this.clocks = options.versions && new NodeClocks(this, options.versions.clock)
  }

  /**
   * Loads the saved log; call it before anything else. It restores the snapshot and replays the entries committed
   * since. Throws a RangeError if the data is inconsistent.
   */
  resume(saved: SavedReplica): void {
    const lackingLevel = this.kernel.resume(saved)
    if (lackingLevel === undefined) {
      this.comparison.resume(saved)
      this.cleanStops.resume(saved)
    } else this.halt('outdated', lackingLevel)
  }

  /** This replica has the log of the open term, and appends to it. */
  get follows(): boolean {
    return this.#term?.follows ?? false
  }

  /** True while this replica receives a state transfer in an open term. */
  get isReceiving(): boolean {
    return this.#term !== undefined && (this.#term.isReceiving || this.interrupted.transfer !== undefined)
  }

  get transferPhase(): TransferPhase | undefined {
    return this.interrupted.transfer === undefined ? this.#term?.transferPhase : 'receiving'
  }

  /**
   * The ticks for which a member may be silent because it takes a snapshot for a transfer; otherwise 0. `isMarked`: its
   * marker has not reached the core yet.
   */
  snapshotTicksOf(member: ReplicaId, isMarked: boolean): number {
    const isSlow = !this.rules.isService && (isMarked || this.#term?.donors.isTakingSnapshot(member))
    return isSlow ? this.#electionTimeout.ticksFor(true) : 0
  }

  /** True while a transfer waits for calls of `step`. */
  get hasSteps(): boolean {
    return this.#term?.hasSteps ?? false
  }

  step(): void {
    this.#term?.step()
  }

  /** To be called about once a second. */
  tick(): void {
    this.#watchLeader()
    this.#refuseOldMembers()
    this.#term?.tick()
    if (this.isCertain) this.clocks?.tick(this.#ring!)
    this.sent.tick()
    this.interrupted.tick(this.isCertain && this.#term !== undefined)
    // A log that commits in memory is written in the background.
    this.stalled.tick(this.rules.commitsOnDisk ? this.group.stored : [], this.kernel.log.committed)
  }

  get #wait(): LeaderWait {
    if (this.isCertain && this.#term !== undefined) return this.#term.wait
    const leader = this.isCertain ? this.#election?.winner : undefined
    return { leader, isTakingSnapshot: false, isUnsettled: leader !== undefined, hasTransfer: false }
  }

  #watchLeader(): void {
    const wait = this.#wait
    const isDue = this.#electionTimeout.tick(wait, this.#term?.id)
    // In an election, the repeated status is the heartbeat.
    if (this.#term !== undefined && this.#electionTimeout.needsHeartbeat) this.comparison.report(this.#term.id, false)
    // rule: silent-leader-is-replaced
    if (!isDue) return
    this.options.output.leaderTimedOut?.(wait.leader!)
    // The others count this replica as a holder until they read its report, so it also stays in the term until then. If
    // 2 left at once, the frozen leader 1 could resume, commit a write with the vote of 2, and exit with the only copy.
    const next = { ...this.#ring!, round: this.#ring!.round + 1 }
    // rule: holders-leave-term-together
    this.#sendStatus(next, {}, true)
  }

  /** Releases the snapshots of transfers. */
  close(): void {
    this.#term?.close()
    this.sent.close()
    this.interrupted.close()
  }

  /** Why nothing is committed, as far as this replica can tell: no term is open, or too few voters hold its log. */
  get blockingReason(): BlockingReason | undefined {
    if (this.#election !== undefined) return this.#election.blockingReason
    const { voters, directoryIds } = this.kernel.log
    const { refusedNodes } = this.comparison
    if (!this.follows) return refusedNodes && { kind: 'diverged', nodes: refusedNodes }
    if (!this.group.isQuorate(voters)) return { kind: 'voters', nodes: this.group.withoutHolder(voters) }
    if (!this.mayCommit) return { kind: 'quorum', nodes: this.options.service?.primary?.missing ?? [] }
    if (!this.awaitsDisks || !this.#haveDisksTimedOut) return undefined
    return { kind: 'disk', nodes: this.group.withoutStored(voters, directoryIds) }
  }

  /** True if a term is open, but too few voters have stored its first entry. */
  get awaitsDisks(): boolean {
    const { voters, directoryIds, openedAt } = this.kernel.log
    return this.follows && this.rules.waitsForDisks && this.group.storedLength(voters, directoryIds) < openedAt
  }

  /** The ring and round of the current election or term. */
  get round(): Term | undefined {
    return this.#ring
  }

  /** The open term, if it has committed its first entry and this replica can commit further ones. */
  get committingTerm(): Term | undefined {
    if (!this.follows || !this.isCertain || this.#isDeparting || this.#isUnfit) return undefined
    const isHealthy = this.kernel.log.isOpenCommitted && !this.awaitsDisks && this.blockingReason === undefined
    return isHealthy ? this.#term?.id : undefined
  }

  /** True if this replica has won an election, but has missed a part of its view, or must exclude a member first. */
  get needsView(): boolean {
    return !this.#isUnfit && !this.#isDeparting && this.#election?.needsView === true
  }

  get hasOpenTerm(): boolean {
    return this.#term !== undefined
  }

  get securedLength(): number {
    const { voters, directoryIds, isDurable, committed } = this.kernel.log
    if (!isDurable || this.rules.waitsForDisks) return committed
    // rule: secure-changes-on-disk
    return Math.min(committed, this.group.storedLength(voters, directoryIds))
  }

  /** The length that should be committed soon, unless a direct report is lost; 0 if there is none. */
  get awaitedLength(): number {
    return this.#term?.direct.awaitedLength ?? 0
  }

  /** The length whose commit may depend on direct reports; 0 if there is none. */
  get uncommittedLength(): number {
    return this.#term?.direct.uncommittedLength ?? 0
  }

  /** How many further direct reports may stay unread until the next event. */
  get idleReports(): number {
    return this.#term?.direct.idleReports ?? 0
  }

  /** True if a direct report has completed the last commit. */
  get hasCommittedDirectly(): boolean {
    return this.#term?.direct.hasCommitted === true
  }

  /** Asks the followers for the ordered reports that they may put off. Returns true if there is a message to send. */
  requestReports(length: number): boolean {
    return this.follows && this.#term!.reports.request(length)
  }

  get departures(): number {
    const { log } = this.kernel
    const { service, self } = this.options
    // rule: absent-owner-keeps-its-commands
    return service?.keepsAbsentOwners?.() && hasRule(log.features.level, 'absentOwners') ? 0 : log.departuresOf(self)
  }

  get isInPrimary(): boolean | undefined {
    // Otherwise the locks could serve on 4 and 5, while the checkpoints, whose voters have not shrunk yet, serve on 1,
    // 2 and 3.
    // rule: logs-follow-primary
    return this.options.service?.primary?.isPrimary(this.totemRingSeq)
  }

  get mayCommit(): boolean {
    return this.rules.arbiter?.mayCommit(this.kernel.log, this) ?? true
  }

  /** Sets whether the current ring is known to have the cluster's quorum. Relevant only with `followsQuorum`. */
  setQuorate(isQuorate: boolean): void {
    this.isQuorate = isQuorate
    this.#term?.commit()
    this.#election?.review()
  }

  hostsChanged(): void {
    // rule: defeat-ends-term
    if (this.isCertain && this.lineage.takeDefeat()) {
      if (this.follows) this.electAgain()
      else this.reportStatus()
    }
    if (this.rules.hasPrimary) this.#term?.commit()
    this.#election?.review()
    if (this.isCertain) this.#term?.review()
  }

  get handover(): HandoverState {
    return this.#isUnfit || this.#isDeparting ? 'done' : handoverOf(this)
  }

  /** Announces that this replica is closing. It sends nothing afterwards. */
  depart(): void {
    if (this.#isDeparting) return
    this.#isDeparting = true
    this.#control.length = 0
    // This replica will answer no request for a lost report. Without this, if 1 has lost the report of 2, which closes,
    // a write would wait for the slow disk of 3.
    // rule: departure-orders-last-report
    const report = this.follows && this.isCertain && !this.#isUnfit ? this.#term!.reports.takeLast() : undefined
    if (report !== undefined) this.#control.push(encodeGroupMessage(report))
    this.#announceDeparture()
  }

  /** True while the record of a clean stop waits for that announcement, even if no other member does. */
  get awaitsOwnDeparture(): boolean {
    return this.#isDeparting && !this.#isUnfit && this.cleanStops.mayRecord
  }

  /** True once all members have received this replica's departure announcement. */
  get hasDeparted(): boolean {
    return this.isCertain && this.group.hasDeparted(this.options.self)
  }

  #announceDeparture(): void {
    if (this.#ring === undefined) return
    const { incarnation } = this.options.self
    const { log, remembers } = this.kernel
    const { copies } = this.certainty
    const leave = { incarnation, term: this.#ring, isSure: remembers && copies.areAccountedFor, point: log.point }
    this.#control.push(encodeGroupMessage({ type: GroupMessage.LEAVE, ...leave }))
  }

  // Calls from the application.

  /** Returns the command's number. It is sent as soon as this replica follows a log, and again if that log is lost. */
  submit(data: Uint8Array): number {
    return this.pending.add(data)
  }

  /**
   * Submits a read barrier and returns its number. Once it commits, the state has all earlier acknowledged commands.
   */
  sync(): number {
    return this.pending.addSync()
  }

  /** Cancels a pending command. Returns true if it was never sent, and so will never be applied. */
  giveUp(number: number): boolean {
    return this.pending.giveUp(number)
  }

  /**
   * Forced recovery: continues with the best available log, or creates a new state, with the present nodes as voters.
   * Entries that absent nodes have committed are lost when those nodes return. The request applies to this ring only,
   * because the next may have other nodes. Returns false if no recovery is needed. In a takeover, this replica is
   * known to have all committed entries, and only the holders become voters. Without forced recovery, the replicas
   * would wait forever once a majority has lost its state.
   */
  forceRecovery(recovery: RecoveryRequest = 'forced'): boolean {
    if ((this.blockingReason === undefined && recovery !== 'takeover') || !this.isCertain) return false
    this.reportStatus({ recovery })
    return true
  }

  /** Proposes the level that this replica supports in spite of holds, unless that could shut out a replica. */
  finalize(): void {
    if (this.isCertain) this.#term?.changes.finalize()
  }

  /** Sends a VERIFY, unless this replica follows no log. */
  requestDigests(request: number): void {
    const { incarnation } = this.options.self
    if (this.follows) this.send({ type: GroupMessage.VERIFY, incarnation, term: this.#term!.id, request })
  }

  /** Adds or removes one voter. */
  changeVoters(voters: readonly number[]): VoterChangeAnswer {
    const { log } = this.kernel
    if (this.#term === undefined || !this.follows || !this.isCertain) return 'not now'
    if (log.votersMayChange || log.isBecomingDurable) return 'not now'
    if (this.securedLength < Math.max(log.openedAt, log.votersAt)) return 'not now'
    if (!isOneStep(log.voters, voters, log.features.level)) return 'not one step'
    if (this.group.withoutHolder(voters).some(node => !log.voters.includes(node))) return 'no replica'
    // In a durable state, a new voter's directory must be recorded in the log before the voter is added.
    const added = voters.filter(node => !log.voters.includes(node))
    if (log.isDurable && this.group.withoutStored(added, log.directoryIds).length > 0) return 'not now'
    if (!this.group.isQuorate(voters) || !this.group.hasStateOn(voters)) return 'no majority'
    this.#term.changes.announceVoters(voters)
    return 'proposed'
  }

  /** Returns the next message to send, if any. The caller must send every returned message, in order. */
  take(): Uint8Array | undefined {
    if (this.journal.isStopped) return undefined
    this.#reportDisk()
    this.#term?.reportDecoded()
    const control = this.#control.shift()
    if (control !== undefined) return control
    const term = this.#term
    if (term === undefined || !term.follows || !this.isCertain || this.#isDeparting) return undefined
    const stored = term.reports.takeStored()
    if (stored !== undefined) return encodeGroupMessage(stored)
    this.#chunkNext = !this.#chunkNext
    const message = this.#chunkNext
      ? (term.takeChunk() ?? this.#takeCommand(term.id))
      : (this.#takeCommand(term.id) ?? term.takeChunk())
    return message === undefined ? undefined : encodeGroupMessage(message)
  }

  /** The report overtakes this replica's status, so that an election knows of it. */
  #reportDisk(): void {
    const term = this.#ring
    if (term === undefined || this.#isUnfit || this.#isDeparting) return
    const isSick = this.group.sickDisks.takeReport()
    if (isSick === undefined) return
    const { incarnation } = this.options.self
    this.#control.unshift(encodeGroupMessage({ type: GroupMessage.DISK, incarnation, term, isSick }))
  }

  #takeCommand(term: Term): AnyGroupMessage | undefined {
    // rule: writers-keep-pace
    if (!this.pace.allowsCommands) return undefined
    const { kernel, rules } = this
    // Suppose that 1 takes over, and crashes before it has stored that. Without this wait, non-voter 3 could have
    // stored it with a write. If 1 and 2 continued and 3 returned, that write would win the merge.
    // rule: commands-wait-for-takeover
    if (rules.allowsTakeover && hasPendingTakeover(kernel.log)) return undefined
    // Without this rule, 1 could create a state, store a command, and exit. The others would create another state, and
    // 1 would stop on its return, like a node of another cluster.
    // rule: commands-wait-for-first-commit
    if (kernel.log.isDurable && kernel.log.committed === 0) return undefined
    const { features, committed } = kernel.log
    // A new state has its level from the first entry on.
    // rule: commands-wait-for-switch
    if (isUpgrade(features.levelOf(Math.max(1, committed)), lowestLevelOf(this.options.service))) return undefined
    const command = this.pending.next(this.departures)
    if (command === undefined) return undefined
    const { incarnation } = this.options.self
    const { number, data } = command
    if (data === undefined) return { type: GroupMessage.SYNC, incarnation, term, number }
    return {
      type: GroupMessage.COMMAND,
      incarnation,
      term,
      number,
      isRecord: rules.isService && rules.waitsForDisks,
      data: isVersioned(features.level) ? withStamp(data, this.clocks!.timeMs()) : data,
    }
  }

  /** Called after a timeout while this replica follows no log or waits for disks, since some replies may never come. */
  repliesTimedOut(): void {
    this.#haveDisksTimedOut = this.awaitsDisks
    if (!this.isCertain || this.follows || this.#term?.isReceiving) return
    // The report is repeated in case it was lost, or a term is open that this replica does not know of.
    if (!this.#election?.isComplete) this.reportStatus()
    this.#election?.repliesTimedOut()
  }

  // Callbacks from the storage.

  /** Log number `log` (see `ReplicaStorage.startImage`; 0 after `resume`) is stored up to `length`. */
  stored(log: number, length: number): void {
    if (this.journal.stored(log, length)) this.group.sickDisks.hasFailed = false
    this.lineage.stored()
  }

  promiseStored(term: Term): void {
    this.journal.promiseStored(term)
    // The election waits for this promise to be on disk, so report it to the other replicas.
    if (this.#election !== undefined && this.isCertain) this.reportStatus()
  }

  /** Compacts the stored log by replacing it with an image. */
  renewImage(): void {
    this.journal.renew(this.kernel.log)
  }

  /** The storage has failed. Other replicas must not count this replica's disk until everything is rewritten. */
  storageFailed(): void {
    this.journal.fail()
    // Only a takeover must tell this from a log that is still being written. Both have a stored length of 0.
    this.group.sickDisks.hasFailed = this.rules.allowsTakeover
  }

  /** Rewrites the whole state after the storage has recovered. */
  rewrite(): void {
    this.kernel.rewrite()
  }

  // Events from the process group.

  /** Takes the full list of replicas in the group after each change. */
  membershipChanged(members: readonly ReplicaAddress[]): void {
    const before = this.group.members.length
    const left = this.group.update(members)
    this.#mustReportRelease ||= members.length > before - left.length
    this.comparison.membersLeft(left)
    this.lineage.membersLeft(left)
    this.#recoveries.membersLeft(left)
    this.interrupted.membersLeft(left)
    this.sent.withdraw(left)
    // The next ring starts with the full member list.
    if (!this.isCertain) {
      this.survivors = undefined
      return
    }
    for (const member of left) this.certainty.copies.remove(member)
    this.certainty.copies.add(this.group.staying)
    this.#election?.membersChanged(left, members.length > before - left.length)
    this.#term?.membersLeft(left)
    this.#lookForHolders()
  }

  /** Starts a new ring. Call it after `membershipChanged` for that ring. */
  ringChanged(
    ring: { readonly nodeId: number; readonly seq: number },
    nodes: readonly number[],
    entry: ViewEntry = 'first',
  ): void {
    this.#control.length = 0
    const won = entry === 'successor' && this.#election?.needsView ? this.#election : undefined
    // rule: open-needs-whole-view
    this.hasSeenWholeView = entry !== 'joined'
    if (entry !== 'successor') this.silentHolders.reset()
    this.kernel.leaveRing()
    this.nodes = nodes
    this.survivors = nodes
    this.isCertain = true
    this.#isTorn = false
    this.#mustReportRelease = true
    this.group.ringChanged()
    this.comparison.viewChanged()
    this.certainty.copies.ringStarts(this.group.members)
    this.#beginRound({ era: 0, seq: ring.seq, nodeId: ring.nodeId, round: 0 })
    this.isRingEnding = false
    if (won !== undefined) this.#election!.repeat(won)
    if (this.#isDeparting) this.#announceDeparture()
  }

  /**
   * The ring is ending, so later messages may not have reached all nodes. Only `nodes` move on to the next ring. If
   * just a view ends, `observed` also has the nodes of excluded replicas, which cannot open a view unnoticed.
   */
  uncertain(nodes: readonly number[], observed = nodes, isViewOnly = false): void {
    this.isCertain = false
    this.isRingEnding ||= !isViewOnly
    this.survivors = this.survivors?.filter(node => nodes.includes(node))
    this.#term?.ringEnds()
    this.certainty.ringEnds(nodes, observed)
    if (!this.isRingEnding) return
    this.sent.close()
    this.interrupted.close()
    this.pace.release()
    this.silentHolders.reset()
  }

  /** Messages may be missing from here on, up to the next ring. */
  torn(): void {
    // Appending after a gap would give two logs the same length, but different entries.
    // rule: stop-log-at-gap
    this.#isTorn = true
  }

  /** A message has arrived, but waits for confirmations. Its sender is not the one that is frozen. */
  heldBack(sender: ReplicaAddress): void {
    this.#electionTimeout.noticed(sender)
    this.interrupted.heard(sender)
  }

  /** Like `deliver`, for a message of a view that has excluded this replica. */
  overhear({ nodeId, pid }: ReplicaAddress, bytes: Uint8Array): void {
    const message = this.interrupted.transfer && decodeGroupMessage(bytes)
    if (message?.type === GroupMessage.CHUNK)
      this.interrupted.receive({ nodeId, pid, incarnation: message.incarnation }, message)
  }

  /** Handles a message from the group, and takes ownership of the bytes. */
  deliver({ nodeId, pid }: ReplicaAddress, bytes: Uint8Array): void {
    const ring = this.#ring
    if (ring === undefined || this.#isTorn || this.#isUnfit) return
    const message = decodeGroupMessage(bytes)
    if (message === undefined) return
    const sender = { nodeId, pid, incarnation: message.incarnation }
    // A chunk counts in any term and view. Otherwise those in flight would be lost, and the transfer with them, because
    // the donor cannot read its snapshot again.
    // rule: chunks-outlive-term
    if (message.type === GroupMessage.CHUNK) this.interrupted.receive(sender, message)
    if (message.term.seq !== ring.seq || message.term.nodeId !== ring.nodeId) return
    if (message.type === GroupMessage.DIRECT_STORED) {
      this.#term?.storedDirect(sender, message)
      return
    }
    if (!this.group.heard(sender)) return
    this.#electionTimeout.heard(sender)
    this.interrupted.heard(sender)
    this.silentHolders.heard(sender)
    if (message.type === GroupMessage.LEAVE) {
      hearDeparture(this, sender, message)
      return
    }
    if (
      (message.type === GroupMessage.MARKER || message.type === GroupMessage.CHUNK) &&
      message.counter >= MarkerFlag.REFUSAL
    ) {
      const level = message.counter - MarkerFlag.REFUSAL
      if (!supportsLevel(supportedLevelOf(this.options), level)) this.halt('outdated', level)
      return
    }
    if (message.type === GroupMessage.READY) this.#hearHolder(sender)
    if (message.type === GroupMessage.STATUS) this.#status(this.#reportIn(message, sender))
    else if (message.type === GroupMessage.RECOVERIES) this.#recoveries.hear(sender, message)
    else if (message.type === GroupMessage.CLOSED) this.cleanStops.hear(nodeId, message, ring)
    else if (message.type === GroupMessage.HISTORY) this.lineage.hear(sender, message.root)
    else if (message.type === GroupMessage.CHECKSUM) this.#hearChecksum(sender, message)
    else if (message.type === GroupMessage.CONFLICT) this.#hearConflict(sender, message)
    else if (message.type === GroupMessage.RELEASE) this.group.reportedRelease(sender, message)
    else if (message.type === GroupMessage.CLOCK) this.clocks?.hear(nodeId, message, ring)
    else if (message.type === GroupMessage.DISK) this.group.sickDisks.hear(sender, message.isSick)
    else if (message.type === GroupMessage.OPEN) this.#open(sender, message)
    else if (message.type === GroupMessage.MARKER || message.type === GroupMessage.CATCH_UP)
      this.#marked(sender, message)
    else if (message.type === GroupMessage.RESUME) this.#resumed(sender, message)
    else if (message.type === GroupMessage.RESUME_REQUEST) this.#hearResumeRequest(sender, message)
    else if (this.#term === undefined || compareTerms(message.term, this.#term.id) !== 0) return
    else if (message.type === GroupMessage.VERIFY) this.#term.verify(sender, message.request)
    else if (message.type === GroupMessage.READY) this.#term.ready(sender)
    else if (message.type === GroupMessage.CHUNK) this.#term.receive(sender, message)
    else if (message.type === GroupMessage.DECODED) this.#term.decoded(message)
    else if (message.type === GroupMessage.STORED) this.#term.stored(sender, message)
    else if (message.type === GroupMessage.STORED_REQUEST) this.#term.reports.orderUpTo(message.length)
    else if (message.type === GroupMessage.COMMAND && !keepsState(this.options.self)) {
      this.#term.append(sender, { ...message, data: new Uint8Array() })
    } else this.#term.append(sender, message)
  }

  #resumed(sender: ReplicaId, message: ResumeMarker): void {
    if (message.counter === 0) this.interrupted.resume(sender, message.previous, 0)
    else this.#marked(sender, message)
  }

  #hearResumeRequest(sender: ReplicaId, { donor, counter }: ResumeRequest): void {
    if (!sameReplica(donor, this.options.self)) return
    this.sent.request(sender, counter)
    this.#term?.review()
  }

  #hearChecksum(sender: ReplicaId, message: ChecksumMessage): void {
    this.comparison.hearChecksum(sender, message)
    if (message.follows) this.#term?.compare(sender, message)
  }

  #hearConflict(sender: ReplicaId, message: ConflictMessage): void {
    // A replica that has joined an open term does not know its round yet.
    if (message.term.round < this.#ring!.round) return
    this.comparison.hearConflict(sender, message)
    this.#election?.review()
  }

  /** Gives up this node's vote to another local replica that holds the log, even if the term seems abandoned here. */
  #hearHolder(sender: ReplicaId): void {
    const { self } = this.options
    this.comparison.logReplaced(sender)
    if (this.transferPhase === 'catching up') return
    if (sender.nodeId === self.nodeId && !sameReplica(sender, self) && !this.follows) this.stayBehind(true)
  }

  #beginRound(ring: Term): void {
    this.#term?.end()
    this.#ring = ring
    this.#term = undefined
    this.group.termEnded()
    this.comparison.reset()
    this.#electionTimeout.roundBegan()
    this.cleanStops.roundBegan()
    this.#election = new Election(this, ring)
    this.kernel.startRound(ring)
    this.reportStatus()
  }

  #reportIn(status: WireStatus, sender: ReplicaId): StatusReport {
    const historyRoot = this.lineage.announcedBy(sender)
    const histories = this.#recoveries.historiesOf(sender, status.stateId)
    return statusReportOf(sender, status.term.round, status, { historyRoot, histories })
  }

  #status(report: StatusReport): void {
    const { replica: sender, log, request } = report
    const { round, inTerm, hasTransfer, recovery } = request
    // A forced recovery during an open term starts a new round, in which all replicas report again.
    const next = recovery !== undefined && inTerm ? round + 1 : round
    this.group.reported(report)
    this.#refuseOldMembers()
    if (this.#isUnfit) return
    if (!hasTransfer) this.sent.withdraw([sender])
    // This report has crossed the marker of its transfer, and would cause a second one.
    const isOutdated = !hasTransfer && sameReplica(sender, this.options.self) && this.#term?.isReceiving
    if (isOutdated && next <= this.#ring!.round && this.isCertain) this.reportStatus()
    if (this.#mustReportRelease) this.#reportRelease()
    if (remembers(report) && !log.isUnused) this.usedState.reported(log.stateId)
    // Without this rule, if the server of one of two nodes restarts with a new disk, both would wait until the ring
    // changes.
    // rule: new-directories-restart-election
    const bringsDirectory = this.group.cameLate(sender) && needsElectionForDirectories(this)
    if (this.follows && this.isCertain && (bringsDirectory || outranksOpenTerm(report, this))) {
      this.#beginRound({ ...this.#ring!, round: this.#ring!.round + 1 })
    }
    if (next > this.#ring!.round && this.isCertain) this.#beginRound({ ...this.#ring!, round: next })
    const isConflict = this.comparison.hearStatus(report, this.#ring!)
    const isLate = this.group.cameLate(sender) && !inTerm && this.follows && this.isCertain
    // The new member may complete a majority against this log.
    // rule: late-conflict-restarts-election
    if (isConflict && isLate && !this.group.isQuorate(this.kernel.log.voters)) this.electAgain()
    if (recovery !== undefined) this.#election?.recover(recovery)
    if (this.#term !== undefined) {
      if (!inTerm && this.follows) this.#term.reported(sender)
      if (this.#term.lacksLog(report)) this.group.needs(report)
      this.#term.review()
      this.#lookForHolders()
    } else if (round === this.#ring!.round && !inTerm) this.#election?.hear(report)
  }

  /**
   * Stops this replica, and not the old ones, which may have a majority and serve clients. Beside a log that they
   * cannot follow, they are refused instead (older/refusal.ts).
   */
  #refuseOldMembers(): void {
    if (this.#isUnfit || !hasOldLog(this)) return
    const lowest = lowestLevelOf(this.options.service)
    const isOld = (member: ReplicaAddress): boolean =>
      isUpgrade(this.group.levelsOf(member)?.supportedLevel ?? lowest, lowest)
    // rule: old-member-stops-replica
    if (this.group.members.some(isOld)) this.halt('old member')
  }

  #reportRelease(): void {
    const { options } = this
    const version = options.service?.version ?? options.versions?.release
    if (version === undefined) return
    this.#mustReportRelease = false
    const { incarnation } = options.self
    this.send({ type: GroupMessage.RELEASE, incarnation, term: this.#ring!, version, ...reportedLevels(this) })
    this.clocks?.report(this.#ring!)
  }

  /** Starts a new round if no member has the state. */
  #lookForHolders(): void {
    if (this.#term?.isAbandoned) this.electAgain()
  }

  stayBehind(forNode: boolean): void {
    this.certainty.end()
    // Suppose that node 2 runs two replicas. One helps to commit a command, and crashes. If the other still counted, it
    // would report its old log on behalf of node 2.
    // rule: stale-replica-abstains
    if (!forNode) return
    this.kernel.yieldVote()
    this.cleanStops.withdraw()
  }

  electAgain(): void {
    // A replica that is about to follow may append to the log until it hears of the new round.
    this.stayBehind(false)
    this.#beginRound({ ...this.#ring!, round: this.#ring!.round + 1 })
  }

  /** Handles OPEN. Only the first one of a round takes effect. */
  #open(sender: ReplicaId, message: OpenMessage): void {
    const { round } = message.term
    const current = this.#ring!.round
    if (round < current || (round === current && this.#term !== undefined)) return
    const reports = this.#election?.reports ?? []
    // rule: forced-recovery-replaces-diverged-log
    if (this.#election?.isForced) this.comparison.overrule()
    this.cleanStops.opening(message, this.#election?.isForced === true)
    this.#enter(message.term).open(sender, message, reports)
  }

  #marked(sender: ReplicaId, message: TransferMarker | CatchUpMarker | ResumeMarker): void {
    const { round } = message.term
    const current = this.#ring!.round
    if (round < current) return
    const known = this.#term
    // A replica that joined after OPEN learns of the term here. It may have seen another OPEN that had no effect.
    const isOther = known === undefined || compareTerms(message.term, known.id) !== 0
    const isFree = round > current || /* rule: leave-void-term */ !(this.follows || known?.isReceiving)
    if (isOther && !isFree) return
    const term = isOther ? this.#enter(message.term) : known
    if (message.type === GroupMessage.MARKER) term.marked(sender, message)
    else if (message.type === GroupMessage.RESUME) term.resumeMarked(sender, message)
    else term.catchUpMarked(sender, message)
  }

  #enter(id: Term): OpenTerm {
    this.#term?.end()
    this.#ring = { ...this.#ring!, round: id.round }
    this.#election = undefined
    this.silentHolders.reset()
    this.kernel.enter(id)
    this.group.termEnded()
    this.#haveDisksTimedOut = false
    this.#term = new OpenTerm(this, id)
    return this.#term
  }

  // Outputs for the components of the replica.

  readonly send = (message: AnyGroupMessage): void => {
    if (this.#isUnfit || this.#isDeparting) return
    const announcement = this.lineage.announcementOf(message)
    if (announcement !== undefined) this.#control.push(encodeGroupMessage(announcement))
    this.#control.push(encodeGroupMessage(message))
  }

  readonly refuse = (isStateDurable: boolean): void => {
    this.#isUnfit = true
    this.#control.length = 0
    this.options.output.unfit(isStateDurable)
  }

  readonly halt = (reason: HaltReason, level?: number): void => {
    this.#isUnfit = true
    this.#control.length = 0
    if (reason === 'diverged' || reason === 'ahead') this.comparison.hasDiverged = true
    this.options.output.halted?.(reason, level)
  }

  reportStatus(request: OwnRequest = {}): void {
    this.interrupted.request(this.#ring!)
    if (this.kernel.log.tail.length > 0) this.comparison.report(this.#ring!, false)
    this.#sendStatus(this.#ring!, request)
  }

  #sendStatus(ring: Term, request: OwnRequest, inTerm = this.#term !== undefined): void {
    const status = ownStatus(this, ring, inTerm, request)
    const recoveries = this.rules.commitsOnDisk ? announcedRecoveriesOf(status, this.kernel.log) : undefined
    if (recoveries !== undefined) this.send(recoveries)
    if (this.options.versions !== undefined) this.#reportRelease()
    this.send(status)
    this.cleanStops.report(ring)
  }
}
