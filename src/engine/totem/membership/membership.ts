// The Totem membership protocol (spec: totem 4.1 to 4.6): the four states of a node and the transitions between them.
//
//   OPERATIONAL --token lost, or another ring found--> GATHER --all agree--> COMMIT --all have filled it--> RECOVERY
//       ^                                                ^                      |                               |
//       |                                                +------token lost------+-------------------------------+
//       +-------------------------------------all members have all messages-------------------------------------+
//
// In: joins, commit tokens and timeouts. Out: joins, commit tokens, a ring's first token, and configuration changes.
// Token handling is in ../single-ring.ts, message ordering in ../ordering/ordering.ts, failure decisions in
// verdicts.ts, and the discovery of other rings in other-rings.ts.

import {
  type CommitToken,
  copyRingId,
  createCommitToken,
  createOrfToken,
  createRingId,
  type Evidence,
  Feature,
  type Join,
  type JoinNotes,
  type McastHeader,
  type OrfToken,
  type Processor,
  type RingId,
  sameRingId,
} from '../../../base/wire/generation.js'
import { ControlMessages } from '../control-messages.js'
import type { RingEnvironment } from '../environment.js'
import { CONTINUOUS_GATHER_MAX, type FailureCause, type GatherReason } from '../events.js'
import type { Ordering } from '../ordering/ordering.js'
import { Recovery } from '../ordering/recovery.js'
import { seqNext } from '../sequence.js'
import { RingTimer } from '../timers.js'
import { type ConfigurationChange, ringIdentity, type TotemState } from '../types.js'
import { Accusations } from './accusations.js'
import { fillCommitEntry, isAgreedProposal, isComplete, proposeRing } from './commit-token.js'
import { Connectivity, JOINS_BEFORE_NOTES } from './connectivity.js'
import { DuplicateIds } from './duplicate-ids.js'
import { GatherSets } from './gather-sets.js'
import { JoinPace } from './join-pace.js'
import { KeptOut } from './kept-out.js'
import { Majority } from './majority.js'
import { OtherRings } from './other-rings.js'
import { Outsiders } from './outsiders.js'
import { PauseDetector } from './pause-detector.js'
import { PeerFeatures } from './peer-features.js'
import { Readmission } from './readmission.js'
import { Restarts } from './restarts.js'
import { RingSequence } from './ring-sequence.js'
import { Runs } from './runs.js'
import { StaleCounters } from './stale-counters.js'
import { Verdicts } from './verdicts.js'
import {
  agreedWindow,
  isForwardingAgreed,
  offerForwarding,
  offerWindow,
  ownOffer,
  PARKING_FLAG,
  QUERIES_FLAG,
} from './window-offer.js'

/** -1 as a u32. Added to a ring's first sequence number, it gives the first token's aru, which no node can be below. */
const MINUS_ONE = 0xffffffff
/**
 * The count of consecutive rings lost in RECOVERY wraps at this value. A node mistakes a ring's first token for an old
 * one if its number is 65536 or more (spec: totem 5), and each of up to 384 nodes may have raised that number.
 */
const LOST_RINGS_COUNTED = 128

/** Receives the node's membership state changes. */
export interface MembershipWatcher {
  gatherEntered(): void
  ringInstalled(): void
  /** Returns the notes for this node's next join, extended with the watcher's own. */
  completeNotes(notes: JoinNotes): JoinNotes
}

export class Membership {
  /** The ring installed last, or the one being formed. */
  readonly ring: RingId = createRingId()
  readonly messages: ControlMessages
  readonly otherRings: OtherRings
  readonly pauses = new PauseDetector()
  readonly features: PeerFeatures
  readonly majority: Majority
  readonly duplicates: DuplicateIds
  readonly readmission: Readmission
  readonly keptOut: KeptOut
  readonly runs = new Runs()
  /** Undefined on the wires of 1.4 and 2.4, whose leave messages have no run id. */
  readonly #runId: number | undefined
  readonly #restarts: Restarts
  readonly #environment: RingEnvironment
  readonly #ordering: Ordering
  readonly #self: Processor
  #state: TotemState = 'gather'

  /** The ring installed last. Its messages are kept until the next installation. */
  readonly #oldRing = createRingId()
  readonly #ringSeq = new RingSequence()
  /**
   * True once the old ring's aru and highest sequence number are saved, which happens once between two installations.
   */
  #snapshotTaken = false
  /** Members of the ring installed last, in ring order. */
  #members: readonly Processor[] = []
  /** In COMMIT and RECOVERY: members of the ring being formed. */
  #newMembers: readonly Processor[] = []
  /**
   * The node ids of the old and new members, as of when each ring was agreed. If processors are identified by address,
   * one may leave with one id and return with another.
   */
  #memberIds: readonly number[] = []
  #newMemberIds: readonly number[] = []
  /** Members that have sent a leave message. */
  readonly #announcedLeave = new Set<Processor>()

  readonly #sets: GatherSets
  /** How long the present round of GATHER waits for consensus. */
  #consensusMs = 0
  readonly #pace: JoinPace
  readonly #verdicts: Verdicts
  readonly #accusations: Accusations
  readonly #connectivity: Connectivity
  readonly #watcher: MembershipWatcher
  readonly #outsiders: Outsiders
  readonly #recovery = new Recovery()
  readonly #staleCounters = new StaleCounters()
  /** True if this node failed to receive the ring's messages, and will next form a single-node ring. */
  #failedToReceive = false
  /** True once this node, as the representative, has sent the new ring's first token. */
  #originatedToken = false
  /** The number of the commit token with which this node entered RECOVERY. */
  #completeTokenSeq = 0
  readonly #proposal = createCommitToken()
  readonly #firstToken = createOrfToken()
  /**
   * The number of consecutive rings lost in RECOVERY, which is added to the next ring's token numbers. A C node with a
   * broken second ring waits forever for a token's second copy unless its number exceeds the previous one (spec: legacy
   * 13.5).
   */
  #lostRings = 0
  /**
   * The time until which joins from C daemons that have already installed the ring are ignored; see `#awaitsLastToken`.
   * Undefined until such a join arrives in this RECOVERY.
   */
  #lastTokenDueAt: number | undefined

  constructor(environment: RingEnvironment, ordering: Ordering, watcher: MembershipWatcher) {
    this.#watcher = watcher
    this.#accusations = new Accusations(environment)
    this.#connectivity = new Connectivity(environment)
    this.#environment = environment
    this.#ordering = ordering
    this.#self = environment.self
    const { wire, lower } = environment
    this.#runId = wire.behaviour.hasNotes ? lower.runId : undefined
    this.#sets = new GatherSets(environment.self, (a, b) => wire.compare(a, b))
    this.#outsiders = new Outsiders(environment.self)
    this.#pace = new JoinPace(environment)
    this.#verdicts = new Verdicts(environment, {
      sets: this.#sets,
      accusations: this.#accusations,
      connectivity: this.#connectivity,
      outsiders: this.#outsiders,
      ringSeq: this.#ringSeq,
      members: () => this.#members,
      wasKeptOutBy: processor => this.keptOut.wasBy(processor),
      keepsQuorumWith: processors => this.keepsQuorumWith(processors),
    })
    this.messages = new ControlMessages(environment)
    this.otherRings = new OtherRings(environment, this, this.#sets, this.#outsiders)
    this.features = new PeerFeatures(environment)
    this.majority = new Majority(environment)
    this.duplicates = new DuplicateIds(environment, this)
    this.readmission = new Readmission(environment, this)
    this.keptOut = new KeptOut(environment, this)
    this.#restarts = new Restarts(environment, this)
  }

  get state(): TotemState {
    return this.#state
  }

  /** Members of the ring installed last, in ring order. */
  get members(): readonly Processor[] {
    return this.#members
  }

  get isRepresentative(): boolean {
    return this.#environment.wire.processorOf(this.ring.rep) === this.#self
  }

  /** False while `ring` refers to a ring that is forming, or whose formation failed. */
  get isInstalled(): boolean {
    return sameRingId(this.ring, this.#oldRing)
  }

  /** True once the token has returned since the installation. */
  get isInstalledByAll(): boolean {
    return this.#outsiders.isInstalledByAll
  }

  /** Whether this node id is a member of the ring whose token is circulating. */
  hasMember(nodeId: number): boolean {
    return (this.#state === 'recovery' ? this.#newMemberIds : this.#memberIds).includes(nodeId)
  }

  /** In GATHER, returns the candidate members of the next ring, including this node. */
  candidates(): Processor[] {
    return this.#sets.candidates()
  }

  /** Returns the candidates, without those whose joins are overdue. */
  responsiveCandidates(): Processor[] {
    const isDue = this.#state === 'gather' && this.#connectivity.joinsPassed >= JOINS_BEFORE_NOTES
    return isDue ? this.#connectivity.heardAmong(this.candidates()) : this.candidates()
  }

  /** The processors that were declared failed before any timeout in this membership change. */
  get evidence(): ReadonlyMap<Processor, Evidence> {
    return this.#connectivity.evidence
  }

  get installedSequence(): number {
    return this.#oldRing.seq
  }

  /** Whether to ignore a non-member, because it is on probation or keeps this node out. */
  ignores(processor: Processor, invitesThisRing = false): boolean {
    if (this.#sets.proc.has(processor)) return false
    if (this.duplicates.refuses(processor)) return true
    return this.readmission.keepsOut(processor) || (!invitesThisRing && this.keptOut.isBy(processor))
  }

  /** In GATHER, whether more than half of the consensus timeout has passed. */
  get isRoundHalfOver(): boolean {
    const { timers } = this.#environment
    return timers.remaining(RingTimer.consensus, timers.now) < this.#consensusMs / 2
  }

  /** Whether another processor is in the ring, or in the one that is being formed. */
  expects(processor: Processor): boolean {
    return processor !== this.#self && this.#sets.proc.has(processor) && !this.#sets.failed.has(processor)
  }

  listsAsFailed(processor: Processor): boolean {
    return this.#sets.failed.has(processor)
  }

  /** False if this node has quorum, and would lose it in a ring of these processors. */
  keepsQuorumWith(processors: readonly Processor[]): boolean {
    const rules = this.#environment.quorumRules()
    return rules === undefined || !rules.isQuorate() || rules.wouldHaveQuorum(this.nodeIds(processors))
  }

  /** Whether this is the sequence number of the ring installed last, or of the one being formed. */
  isOwnRingSequence(seq: number): boolean {
    return seq === this.#oldRing.seq || seq === this.ring.seq
  }

  /**
   * Whether a multicast's originator is a member with a matching node id. Any other message of this ring is forged
   * (B4).
   */
  isOrigin(mcast: McastHeader): boolean {
    return this.#state === 'recovery'
      ? isOriginOf(mcast, this.#newMembers, this.#newMemberIds)
      : isOriginOf(mcast, this.#members, this.#memberIds)
  }

  /** Starts the protocol. `ringSequence` is the value from the ring id file, or 0 if there was none. */
  start(ringSequence: number): void {
    this.ring.rep = this.#environment.wire.repOf(this.#self)
    // rule: resume-ring-sequence
    this.ring.seq = ringSequence + 1
    this.#ringSeq.adopted(this.ring.seq)
    this.restartPauses()
    this.keptOut.started()
    this.#connectivity.changeBegan()
    this.enterGather('interfaceChange')
  }

  leave(): void {
    this.messages.sendLeave(this.#sets, this.ring.seq)
  }

  // ---- GATHER -------------------------------------------------------------------------------------------------------

  /** Abandons the current or forming ring, and starts a consensus round for the next one. */
  enterGather(reason: GatherReason, announced = true): void {
    const { timers, stats, event, observer } = this.#environment
    this.#ordering.log.abandonRecovery()
    this.#ordering.hold.isHeld = false
    this.#originatedToken = false
    if (this.#state === 'operational') this.#connectivity.changeBegan()
    if (this.#state === 'commit' || this.#state === 'recovery') this.#sets.carryGrounds()
    if (this.#state === 'recovery') {
      this.#sets.forgetTellers()
      this.#lostRings = (this.#lostRings + 1) % LOST_RINGS_COUNTED
    }
    this.#sets.proc.add(this.#self)
    // rule: needed-node-joins-next-ring
    for (const processor of this.readmission.needed()) this.#sets.admit(processor)
    this.#holdNames(false)
    if (announced) this.announceJoin()
    timers.startIn(RingTimer.join, timers.parameters.joinMs)
    this.#consensusMs = timers.parameters.consensusMs
    this.#verdicts.roundBegan(this.#consensusMs)
    timers.startIn(RingTimer.consensus, this.#consensusMs)
    timers.cancel(RingTimer.token)
    timers.cancel(RingTimer.tokenWarning)
    timers.cancel(RingTimer.tokenRetransmit)
    timers.cancel(RingTimer.repeat)
    timers.cancel(RingTimer.merge)
    timers.cancel(RingTimer.call)
    timers.cancel(RingTimer.hold)
    timers.cancel(RingTimer.heartbeat)
    this.#sets.resetConsensus()
    this.#state = 'gather'
    this.#watcher.gatherEntered()
    stats.gather_entered++
    event({ kind: 'gatherEntered', reason })
    observer?.entered?.('gather', reason)
    if (reason === 'consensusTimeoutExpired') {
      stats.continuous_gather++
      if (stats.continuous_gather > CONTINUOUS_GATHER_MAX) event({ kind: 'unableToForm' })
    }
  }

  /** Tells the wire codec which processors and rings are still referenced, so that it keeps their identifiers. */
  #holdNames(settled: boolean): void {
    const { proc, failed } = this.#sets
    // The token must go to the members of the new ring, even if one of them was in the old ring at another address.
    const processors = [...this.#newMembers, ...this.#members, ...proc, ...failed]
    this.#environment.wire.hold?.(processors, [this.ring, this.#oldRing], settled)
  }

  announceJoin(): void {
    if (this.#pace.allows(this.#sets.proc.size)) this.sendJoin()
  }

  sendJoin(): void {
    this.#pace.sent()
    this.#sets.announced()
    const notes = this.#watcher.completeNotes(this.#connectivity.notes(this.#sets.proc, this.#members))
    this.messages.sendJoin(this.#sets, this.#ringSeq.forJoins(this.ring.seq), this.features.completeNotes(notes))
  }

  receiveJoin(join: Join): void {
    this.#environment.stats.memb_join_rx++
    if (this.#discardAfterPause()) return
    if (join.systemFrom === 0 || join.procList.length + join.failedList.length === 0) return
    this.#ringSeq.heard(join.ringSeq)
    if (this.duplicates.listsOldAddress(join)) return
    this.readmission.joinCame(join)
    // A ring is readmitted as a whole: the member that is invited may wait for this node to respond (see absent.ts).
    // rule: readmit-whole-ring
    const invitesMember = this.#members.some(member => join.procList.includes(member))
    if (this.ignores(join.systemFrom, invitesMember || join.procList.includes(this.#self))) return
    const isRemoved = join.notes?.evidence.get(this.#self) === 'slow' && join.ringSeq >= this.#oldRing.seq
    if (isRemoved && this.expects(join.systemFrom) && this.withdraw(join.systemFrom, 'slowNode')) return
    this.features.joinCame(join)
    if (this.#restarts.rejects(join)) return
    if (this.#restarts.has(join.systemFrom)) this.#sets.forgetTellers(join.systemFrom)
    const isKnown = this.#sets.proc.has(join.systemFrom)
    if (isKnown) {
      this.#accusations.joinCame(join)
      this.#connectivity.joinCame(join)
      if (this.#state !== 'recovery') this.#staleCounters.joinCame(join)
    }
    switch (this.#state) {
      case 'operational':
        if (this.#mayInterrupt(join)) this.#processJoin(join)
        break
      case 'gather':
        this.#processJoin(join)
        break
      case 'commit':
      case 'recovery':
        if (!this.#newMembers.includes(join.systemFrom)) return
        if (join.ringSeq < this.ring.seq && !this.#leftBeforeCommit(join)) {
          if (this.#state === 'commit' && this.#connectivity.breaksRing(this.#newMembers))
            this.enterGather('joinInCommit')
          return
        }
        if (this.#awaitsLastToken(join)) return
        this.#noteLeave(join)
        if (this.#sets.hasRoomFor(join)) this.#verdicts.absorb(join)
        this.enterGather(this.#state === 'recovery' ? 'joinInRecovery' : 'joinInCommit')
        break
    }
    // The sender may enter COMMIT without another join.
    if (!isKnown && join.notes !== undefined && this.#sets.proc.has(join.systemFrom)) this.#connectivity.joinCame(join)
  }

  /** Whether a member has left after it agreed to the new ring, but before it received the commit token. */
  #leftBeforeCommit(join: Join): boolean {
    return (
      join.leave && this.#state === 'commit' && this.#members.includes(join.systemFrom) && this.#sets.isNewest(join)
    )
  }

  /**
   * Whether to ignore a join until the last RECOVERY token arrives. A C daemon that has just installed the ring reacts
   * to an absent node at once, and its join can overtake the token that lets this node install the ring too. This node
   * would then count as having left. Such joins are ignored for half a join interval; the sender repeats them.
   */
  #awaitsLastToken({ notes, failedList }: Join): boolean {
    const { timers, wire } = this.#environment
    const hasInstalled = failedList.length === 0 && this.#sets.failed.size > 0
    if (this.#state !== 'recovery' || !hasInstalled || notes !== undefined || !wire.behaviour.hasNotes) return false
    this.#lastTokenDueAt ??= timers.now + timers.parameters.joinMs / 2
    return timers.now < this.#lastTokenDueAt
  }

  /** Whether a join justifies abandoning an operational ring. */
  #mayInterrupt(join: Join): boolean {
    const isMember = this.#members.includes(join.systemFrom)
    // The join was sent before this ring formed.
    if (isMember && join.ringSeq < this.ring.seq) return false
    if (isMember && !this.#environment.wire.behaviour.ignoresRefusals) return true
    if (join.failedList.includes(this.#self)) return false
    if (isMember) return true
    return this.#outsiders.admitsJoin(join, this.#members, this.#environment.timers.now)
  }

  #processJoin(join: Join): void {
    this.#noteLeave(join)
    if (!this.#sets.hasRoomFor(join) && !this.#sets.startAgainFor(join, this.#members)) return
    const effect = this.#verdicts.absorb(join)
    if (effect === 'merged') {
      if (join.failedList.length > 0) this.#verdicts.roundRestarts()
      // If this join lists this node as failed, reply with the next periodic join rather than immediately. Example: 1
      // and 2 list each other as failed, and the other nodes side with whichever join arrives first. If the reply from
      // 2 overtook the join from 1 at node 3 but not at node 4, then 3 and 4 would take different sides. Neither half
      // might have a majority, and each would wait for the other.
      this.enterGather('mergeDuringJoin', !join.failedList.includes(this.#self))
      // A join that changes the sets counts as agreement only when it is repeated. With direct evidence of a failure,
      // do not wait.
      if (this.#connectivity.hasEvidence) this.#processJoin(join)
      return
    }
    if (effect === 'same' && this.#sets.agreed()) {
      if (this.#failedToReceive) {
        this.#failedToReceive = false
        this.#sets.onlySelf()
        this.#proposeRing()
        return
      }
      if (
        this.#isLowestCandidate() &&
        !this.#connectivity.isYielding &&
        !this.#connectivity.breaksRing(this.#proposed)
      ) {
        this.#proposeRing()
        return
      }
    }
    if (this.#state === 'operational') this.enterGather('joinInOperational')
  }

  /** The leaver is the sender. A C daemon that has failed to receive is not the last entry of its own failed list. */
  #noteLeave({ leave, systemFrom, runId, ringSeq, procList }: Join): void {
    if (!leave || !this.#members.includes(systemFrom)) return
    // Each member has committed to the installed ring, so its own leave message has that number and lists this node.
    // rule: delayed-leave-proves-no-exit
    const fitsRingNumbers = ringSeq >= this.#oldRing.seq && procList.includes(this.#self)
    if (this.runs.isInRing(systemFrom, runId, fitsRingNumbers)) this.#announcedLeave.add(systemFrom)
  }

  #isLowestCandidate(): boolean {
    if (this.#sets.failed.has(this.#self)) return false
    for (const processor of this.#sets.proc) {
      if (!this.#sets.failed.has(processor) && this.#environment.wire.compare(processor, this.#self) < 0) return false
    }
    return true
  }

  consensusTimeout(): void {
    if (!this.#verdicts.extendsRound()) this.#endRound()
  }

  #endRound(): void {
    const { timers, stats } = this.#environment
    stats.consensus_timeouts++
    if (this.#sets.agreed()) {
      // All nodes agree, but the representative's commit token has not arrived. Wait for it for one token timeout.
      this.#sets.resetConsensus()
      timers.startToken()
      return
    }
    this.#verdicts.failUnagreed()
    this.enterGather('consensusTimeout')
  }

  /** Declares processors failed because their hosts sent death notices or refuse datagrams. */
  daemonsDied(processors: readonly Processor[], evidence: 'exited' | 'refused'): void {
    this.#verdicts.failDead(processors, evidence)
    this.#announceVerdict(evidence === 'exited' ? 'daemonExited' : 'daemonDied')
  }

  /** Declares processors failed because a majority has found that they stall the ring. */
  removeSlow(processors: readonly Processor[]): void {
    this.#verdicts.failDead(processors, 'slow')
    this.#announceVerdict('slowNode')
  }

  removeRestarted(processor: Processor): void {
    this.#sets.failProved([processor])
    // Other members may be in COMMIT for a ring with that node, where they ignore joins with a lower number.
    // rule: verdict-on-restart-ends-commit
    this.#ringSeq.declined(this.#ringSeq.next)
    this.#announceVerdict('daemonRestarted')
  }

  /**
   * Forms a ring of this node alone, because node `by` has removed it. It thus gives up its quorum at once, and
   * sends no join that lists a healthy node as failed. Returns false if it is already leaving the others.
   */
  withdraw(by: Processor, reason: 'slowNode' | 'removed'): boolean {
    const { event, wire } = this.#environment
    // In GATHER, a join of `by` may have put it in the failed list, while this node still waits for another member.
    const awaitsOthers = this.#state === 'gather' && this.candidates().length > 1
    if (!(this.expects(by) || awaitsOthers) || this.#failedToReceive) return false
    if (reason === 'slowNode') event({ kind: 'removedAsSlow', by: wire.nodeIdOf(by) })
    this.readmission.withdrew()
    this.enterGather(reason, false)
    const others = this.candidates().filter(processor => processor !== this.#self)
    this.keptOut.expect(others)
    this.#sets.failProved(others)
    this.#proposeRing()
    return true
  }

  /** Starts a ring with these failed nodes. Returns false if all are already known in this round. */
  readmit(processors: readonly Processor[]): boolean {
    const added = processors.filter(processor => !this.#sets.proc.has(processor) && this.#sets.admit(processor))
    if (added.length > 0) this.enterGather('readmission')
    return added.length > 0
  }

  /** Handles hosts that do not respond at all. It is called repeatedly while they stay silent. */
  hostsSilent(processors: readonly Processor[]): void {
    if (this.#state !== 'gather') this.enterGather('hostSilent')
    else if (this.#verdicts.failSilentHosts(processors)) this.#announceVerdict('hostSilent')
  }

  /**
   * Sends two joins after nodes were declared failed. A C daemon learns of the failure from the first, and counts the
   * second as this node's agreement.
   */
  #announceVerdict(reason: GatherReason): void {
    this.enterGather(reason)
    this.announceJoin()
  }

  tokenTimeout(timer: 'token' | 'heartbeat' = 'token'): void {
    const { timers, stats, event } = this.#environment
    switch (this.#state) {
      case 'operational': {
        const { tokenTimeoutMs, consensusMs, heartbeatMs } = timers.parameters
        stats.operational_token_lost++
        event({ kind: 'tokenLost', tokenTimeoutMs, consensusMs, ...(timer === 'heartbeat' ? { heartbeatMs } : {}) })
        this.enterGather('tokenLostInOperational')
        break
      }
      case 'gather':
        if (this.#verdicts.extendsRound()) break
        stats.gather_token_lost++
        this.#endRound()
        this.enterGather('consensusTimeoutExpired')
        break
      case 'commit':
        stats.commit_token_lost++
        this.enterGather('tokenLostInCommit')
        break
      case 'recovery':
        stats.recovery_token_lost++
        this.enterGather('tokenLostInRecovery')
        break
    }
  }

  /** Called when this node has held back the ring's aru for too long. It marks itself failed and forms its own ring. */
  failToReceive(): void {
    this.#environment.event({ kind: 'failedToReceive' })
    this.#failedToReceive = true
    this.#sets.failed.add(this.#self)
    this.enterGather('failedToReceive')
  }

  restartPauses(): void {
    this.pauses.restart(this.#environment.timers.now)
    this.#environment.timers.startPause()
  }

  /**
   * After a process pause, discards the queued input, because its joins are stale. Returns true if any was discarded.
   */
  #discardAfterPause(): boolean {
    const { timers, lower, event } = this.#environment
    const gapMs = this.pauses.takePause(timers.now, timers.parameters.tokenTimeoutMs)
    if (gapMs === 0) return false
    const discarded = lower.discardInput()
    event({ kind: 'pauseDetected', gapMs, discarded })
    return discarded > 0
  }

  // ---- COMMIT -------------------------------------------------------------------------------------------------------

  /** The candidates, in ring order. */
  get #proposed(): Processor[] {
    return this.#sets.candidates().sort((a, b) => this.#environment.wire.compare(a, b))
  }

  #proposeRing(): void {
    const { wire } = this.#environment
    const members = this.#proposed
    proposeRing(this.#proposal, members, wire.repOf(this.#self), /* rule: highest-ring-sequence */ this.#ringSeq.next)
    this.#enterCommit(this.#proposal)
  }

  receiveCommitToken(token: CommitToken): void {
    this.#environment.stats.memb_commit_token_rx++
    switch (this.#state) {
      case 'operational':
        return
      case 'gather':
        if (!this.#ringSeq.admits(token.ring.seq, this.ring.seq)) return
        if (isAgreedProposal(token, this.#sets.candidates(), this.#self, this.#environment.wire)) {
          this.#enterCommit(token)
        } else if (token.members[token.memberIndex] === this.#self && this.expects(token.members[0] as Processor)) {
          this.#decline(token)
        }
        return
      case 'commit':
        if (!sameRingId(token.ring, this.ring)) return
        if (isComplete(token, this.#newMembers, this.#self, this.#oldRing, this.#runId)) this.#enterRecovery(token)
        return
      case 'recovery':
        // A duplicate from the first rotation does not show that the second one is complete. The ring's first token
        // would replace the members' copies of the commit token, which they may still have to repeat.
        // rule: ignore-repeated-commit-token
        if (this.#ordering.repeats.isEnabled && token.tokenSeq === this.#completeTokenSeq) return
        if (sameRingId(token.ring, this.ring) && this.isRepresentative && !this.#originatedToken) {
          this.#originatedToken = true
          this.#sendFirstToken()
        }
        return
    }
  }

  /**
   * Declines a proposed ring, because this node's sets have grown since it agreed. The preceding nodes are in COMMIT
   * and would ignore its joins until their token times out, so it sends a join with their ring's number to return them
   * to GATHER.
   */
  #decline(token: CommitToken): void {
    this.#ringSeq.declined(token.ring.seq)
    this.announceJoin()
  }

  #enterCommit(token: CommitToken): void {
    const { timers, stats, event, observer, lower, wire, invariant } = this.#environment
    const { log, copy } = this.#ordering
    invariant(token.ring.seq > this.ring.seq, 'a new ring has a higher sequence number than the last')
    if (!this.#snapshotTaken) {
      this.#snapshotTaken = true
      copyRingId(this.ring, this.#oldRing)
      log.takeSnapshot()
    }
    this.#newMembers = [...token.members]
    this.#newMemberIds = this.nodeIds(token.members)
    this.duplicates.ringProposed(this.#newMemberIds)
    this.#recovery.received = fillCommitEntry(
      token,
      this.#oldRing,
      log.snapshotAru,
      log.snapshotHigh,
      log.highDelivered,
      this.#runId,
    )
    offerWindow(token, ownOffer(timers.parameters, lower))
    if (this.#ordering.forwarding.isOffered) offerForwarding(token)
    if (this.#ordering.repeats.isEnabled) token.partReaders++
    if (token.memberIndex === 0 && this.features.allHave(token.members, Feature.tokenParking))
      token.retransFlag |= PARKING_FLAG
    if (token.memberIndex === 0 && token.members.every(member => this.features.answersQueries(member)))
      token.retransFlag |= QUERIES_FLAG
    token.memberIndex++
    copyRingId(token.ring, this.ring)
    this.#ringSeq.adopted(this.ring.seq)
    this.#holdNames(true)
    lower.persistRingSequence(this.ring.seq)
    timers.cancel(RingTimer.join)
    timers.cancel(RingTimer.sendJoin)
    timers.cancel(RingTimer.consensus)
    this.#state = 'commit'
    stats.commit_entered++
    stats.continuous_gather = 0
    event({ kind: 'commitEntered', ring: ringIdentity(wire, this.ring) })
    observer?.entered?.('commit', '')
    copy.target = token.members[token.memberIndex % token.members.length] as Processor
    this.#forwardCommitToken(token)
    this.#ordering.repeats.begin(this.#newMemberIds)
    // A C representative would mistake a duplicate for the end of the second rotation.
    if (copy.target !== token.members[0] || !this.#connectivity.cDaemonsHeard().includes(copy.target)) {
      this.#ordering.repeats.commitTokenSent()
    }
    timers.startToken()
  }

  #forwardCommitToken(token: CommitToken): void {
    const { copy } = this.#ordering
    token.tokenSeq = seqNext(token.tokenSeq)
    token.nodeId = this.#environment.nodeId
    copy.writeCommitToken(token)
    copy.send()
    this.#environment.stats.memb_commit_token_tx++
    this.#environment.timers.startTokenRetransmit()
  }

  // ---- RECOVERY -----------------------------------------------------------------------------------------------------

  #enterRecovery(token: CommitToken): void {
    const { timers, stats, event, observer, wire, pool } = this.#environment
    const { log, outbox } = this.#ordering
    this.#completeTokenSeq = token.tokenSeq
    this.runs.ringAgreed(token, this.#members)
    this.#forwardCommitToken(token)
    this.#ordering.repeats.commitTokenSent()
    this.#recovery.begin(this.#staleCounters.recoveryBegins(token) && wire.behaviour.hasNotes)
    this.#lastTokenDueAt = undefined
    this.#recovery.chooseMembers(token, this.#members, this.#oldRing)
    this.#recovery.queueOldMessages(
      token,
      this.#oldRing,
      log.snapshotHigh,
      log.regular,
      outbox.clearRetransQueue(),
      pool,
      wire.mcastHeaderLength,
    )
    const window = agreedWindow(token)
    this.#ordering.begin(this.#oldRing, window, token.members.length)
    this.#ordering.hold.begin(this.#environment.firstSeq, (token.retransFlag & PARKING_FLAG) !== 0)
    if ((token.retransFlag & QUERIES_FLAG) !== 0) this.features.noteQueryable(token.members)
    this.#ordering.resender.begin(token)
    this.#ordering.forwarding.begin(isForwardingAgreed(token) ? this.#newMemberIds : [])
    timers.startToken()
    this.#state = 'recovery'
    stats.recovery_entered++
    stats.continuous_gather = 0
    event({ kind: 'recoveryEntered', ring: ringIdentity(wire, this.ring), window })
    observer?.entered?.('recovery', '')
  }

  #sendFirstToken(): void {
    const { nodeId, firstSeq, stats, timers } = this.#environment
    const { copy, outbox } = this.#ordering
    const token = this.#firstToken
    const pending = outbox.waiting > 0
    token.nodeId = nodeId
    token.tokenSeq = this.#lostRings
    token.seq = firstSeq
    token.aru = (firstSeq + MINUS_ONE) >>> 0
    token.aruAddr = nodeId
    copyRingId(this.ring, token.ring)
    token.retransFlag = pending ? 1 : 0
    this.#recovery.noteInitialFlag(pending)
    copy.write(token)
    copy.send()
    this.#ordering.repeats.tokenPassed()
    stats.orf_token_tx++
    timers.startToken()
    timers.startTokenRetransmit()
  }

  /** Performs the RECOVERY-specific part of a token visit. Installs the ring once all members have all messages. */
  recover(token: OrfToken): void {
    token.tokenSeq = (token.tokenSeq + this.#lostRings) >>> 0
    // rule: every-member-installs
    if (this.#recovery.visit(token, this.#ordering.outbox.waiting, this.#ordering.log.aru)) {
      this.#install()
    }
  }

  // ---- OPERATIONAL --------------------------------------------------------------------------------------------------

  /** Called when a token of the installed ring arrives, which shows that all members have installed it. */
  confirmInstallation(): void {
    this.#outsiders.tokenReceived()
  }

  /**
   * Installs the new ring. The order of these steps makes the configuration changes virtually synchronous (spec: totem
   * 4.6).
   */
  #install(): void {
    const { timers, stats, event, observer, wire, upper, invariant } = this.#environment
    const { log, outbox } = this.#ordering
    invariant(this.#newMembers.includes(this.#self), 'a node is a member of every ring that it installs')
    invariant(wire.processorOf(this.ring.rep) === this.#newMembers[0], 'the representative is the first member')
    const ring = ringIdentity(wire, this.ring)
    const previous = this.#members.length > 0 ? ringIdentity(wire, this.#oldRing) : { nodeId: 0, seq: 0 }
    this.#originatedToken = false
    this.#lostRings = 0
    this.#sets.clearConsensus()
    this.#snapshotTaken = false

    const oldHigh = log.unwrap(inner => isOriginOf(inner, this.#members, this.#memberIds))
    // rule: deliver-old-ring-first
    log.deliverContiguous(oldHigh, previous)

    const { transitionalMembers, deliverMembers } = this.#recovery
    const left = this.#members.filter(member => !transitionalMembers.includes(member))
    const joined = this.#newMembers.filter(member => !transitionalMembers.includes(member))
    const leftIds = left.map(member => this.#memberIds[this.#members.indexOf(member)] as number)
    // rule: install-all-members
    this.#members = [...this.#newMembers]
    this.#memberIds = this.#newMemberIds
    this.duplicates.ringInstalled()
    // rule: transitional-configuration
    this.#configured({
      kind: 'transitional',
      members: this.nodeIds(transitionalMembers),
      left: leftIds,
      joined: [],
      ring,
      previous,
    })
    // rule: flush-before-transitional
    upper.flushPacking()
    outbox.isTransitional = true
    // rule: deliver-in-transitional
    log.deliverSkippingGaps(oldHigh, deliverMembers, previous)
    upper.useTransitionalContexts()
    // rule: regular-configuration
    this.#configured({
      kind: 'regular',
      members: this.nodeIds(this.#members),
      left: [],
      joined: this.nodeIds(joined),
      ring,
      previous,
    })

    this.#ordering.install()
    const cDaemons = this.#connectivity.cDaemonsHeard().filter(processor => !this.#announcedLeave.has(processor))
    this.#outsiders.ringInstalled(
      this.#members,
      this.#sets.grounds,
      cDaemons,
      timers.now,
      timers.roundMs,
      timers.parameters.joinMs,
    )
    if (this.#outsiders.someAbsent) timers.startCall([...this.#outsiders.awaited()].length > 0)
    this.majority.noteSize(this.#sets.proc.size)
    this.readmission.ringInstalled(this.#failures(left), processor =>
      this.#restarts.lastSeenAt(processor, left.includes(processor) || this.#members.includes(processor)),
    )
    this.keptOut.ringInstalled(this.#members)
    this.features.ringInstalled(this.#members)
    this.#restarts.ringInstalled()
    this.#sets.installed(this.#members, this.ring.seq)
    this.#holdNames(true)

    const unannounced = leftIds.filter((_, i) => !this.#announcedLeave.has(left[i] as Processor))
    this.#announcedLeave.clear()
    this.#state = 'operational'
    this.#recovery.received = true
    stats.operational_entered++
    stats.continuous_gather = 0
    this.pauses.restart(timers.now)
    copyRingId(this.ring, this.#oldRing)
    this.#watcher.ringInstalled()
    event({ kind: 'operationalEntered', ring })
    this.#accusations.ringInstalled()
    const ways = this.#connectivity.ringInstalled(this.#members)
    if (ways.length > 0) {
      event({
        kind: 'waysBroken',
        ways: ways.map(way => ({ from: wire.nodeIdOf(way.from), to: wire.nodeIdOf(way.to) })),
      })
    }
    event({
      kind: 'membershipFormed',
      ring,
      joined: this.nodeIds(joined),
      left: leftIds,
      unannounced,
    })
    observer?.entered?.('operational', '')
  }

  /** Returns the members and candidates that have failed in this membership change, and how that was detected. */
  #failures(left: readonly Processor[]): Map<Processor, FailureCause> {
    const failures = new Map<Processor, FailureCause>()
    const heard = this.#connectivity.heardAmong([...this.#sets.failed])
    for (const processor of [...left, ...this.#sets.failed]) {
      // A candidate that was running, and only disagreed, has not failed.
      const timedOut = this.#sets.failed.has(processor) && (left.includes(processor) || !heard.includes(processor))
      const cause = this.#restarts.has(processor) ? 'restarted' : this.evidence.get(processor)
      // A removal for a long silence only replaces the timeouts, so the node returns as soon as after those.
      // rule: unheard-node-returns-at-once
      const isEarlyTimeout = cause === 'slow' && this.#environment.timers.parameters.removesUnheardNodes
      if ((timedOut || cause !== undefined) && !this.#announcedLeave.has(processor))
        failures.set(processor, cause === undefined || isEarlyTimeout ? 'timeout' : cause)
    }
    return failures
  }

  #configured(change: ConfigurationChange): void {
    this.#environment.observer?.configured?.(change)
    this.#environment.upper.configurationChanged(change)
  }

  nodeIds(processors: readonly Processor[]): number[] {
    return processors.map(processor => this.#environment.wire.nodeIdOf(processor))
  }
}

/** Whether a multicast comes from a member. `nodeIds` holds the members' node ids, in the same order as `members`. */
function isOriginOf(mcast: McastHeader, members: readonly Processor[], nodeIds: readonly number[]): boolean {
  const index = members.indexOf(mcast.systemFrom)
  return index >= 0 && nodeIds[index] === mcast.nodeId
}
