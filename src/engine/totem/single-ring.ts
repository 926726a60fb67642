// The Totem single-ring protocol: totally ordered multicast and membership (spec: totem 4). This class is the interface
// to the rest of the engine. It dispatches datagrams and timers, and processes each token visit; the membership states
// are in membership/membership.ts. In: datagrams, expired deadlines and frames to send. Out: datagrams (TotemLower),
// deliveries and configuration changes in total order (TotemUpper), and events. It knows nothing of sockets, clocks or
// process groups.

import {
  ACK_WANTED,
  createCommitToken,
  createJoin,
  createMcastHeader,
  createMergeDetect,
  createOrfToken,
  createTokenHoldCancel,
  FRAME_SIZE_MAX,
  type MergeDetect,
  MessageType,
  type OrfToken,
  QUERY_MARK,
  sameRingId,
  type WireGeneration,
} from '../../base/wire/generation.js'
import { MERGE_LENGTH } from '../../base/wire/generation3.js'
import { createTotemStats, type TotemEvent } from './events.js'
import { DeathNotices } from './failure-detection/death-notices.js'
import { FailureDetector } from './failure-detection/failure-detector.js'
import { RollCall } from './failure-detection/roll-call.js'
import { type Frame, FramePool } from './frame.js'
import { type Invariant, reportWhenBroken, throwWhenBroken } from './invariant.js'
import { Membership } from './membership/membership.js'
import type { FastPathCounts } from './ordering/fast-path/counts.js'
import { FastPath } from './ordering/fast-path/fast-path.js'
import { Ordering } from './ordering/ordering.js'
import { WRAPPER } from './ordering/receive-log.js'
import { TokenSamples } from './ordering/token-samples.js'
import type { TotemParameters } from './parameters.js'
import { SelfDoubt } from './self-doubt.js'
import { seqLess, seqNext } from './sequence.js'
import { RingTimer, RingTimers } from './timers.js'
import {
  type QuorumRules,
  type RingIdentity,
  ringIdentity,
  type TotemLower,
  type TotemObserver,
  type TotemState,
  type TotemUpper,
} from './types.js'

/**
 * A token visit with at most this many multicasts delivers them locally before sending them. This saves a client that
 * waits for its own message the time of a few system calls.
 */
const EARLY_DELIVERIES_MAX = 2
/**
 * A message that is still missing after this many token visits is reported. With default settings, its retransmission
 * has been requested seven times by then.
 */
const OVERDUE_VISITS = 12

/** Preallocated events without a payload, some of which occur on every idle rotation. */
const TOKEN_HELD: TotemEvent = { kind: 'tokenHeld' }
const TOKEN_RESENT: TotemEvent = { kind: 'tokenResent' }
const SYNCHRONISED: TotemEvent = { kind: 'synchronised' }

export interface SingleRingOptions {
  readonly nodeId: number
  readonly wire: WireGeneration
  readonly parameters: TotemParameters
  readonly lower: TotemLower
  readonly upper: TotemUpper
  /** Returns the quorum rules. If it is omitted or returns undefined, every ring is quorate. */
  readonly quorumRules?: () => QuorumRules | undefined
  /** Whether the coordination services could commit in a ring of these nodes. If it is omitted, they always can. */
  readonly servicesHaveMajority?: (nodeIds: readonly number[]) => boolean
  /** Whether the coordination services wait for the lease of a removed node. If it is omitted, they do. */
  readonly servicesHaveLeases?: () => boolean
  /** Returns a uniform random number in [0, 1). */
  readonly random: () => number
  readonly event: (event: TotemEvent) => void
  readonly observer?: TotemObserver | undefined
  /** Takes a member's query or answer; the bytes are valid during the call. If omitted, this node is not asked. */
  readonly queryReceived?: ((nodeId: number, bytes: Uint8Array) => void) | undefined
  /**
   * For tests only: the first sequence number of a new ring, which lets tests reach the wraparound quickly (spec: totem
   * 5).
   */
  readonly firstSeq?: number
  /**
   * If true (tests and the simulator), a violated invariant throws. Otherwise it is reported and the ring continues.
   */
  readonly strict?: boolean | undefined
}

export class SingleRing {
  readonly stats = createTotemStats()
  /** The frame pool for the packing layer. A frame's payload starts at `frame.off + headerLength`. */
  readonly pool: FramePool
  readonly headerLength: number
  /** The byte order in which this node writes. */
  readonly littleEndian: boolean

  readonly #nodeId: number
  readonly #wire: WireGeneration
  readonly #lower: TotemLower
  readonly #upper: TotemUpper
  readonly #event: (event: TotemEvent) => void
  readonly #observer: TotemObserver | undefined
  readonly #queryReceived: SingleRingOptions['queryReceived']
  readonly #invariant: Invariant
  readonly #timers: RingTimers
  readonly #ordering: Ordering
  readonly #membership: Membership
  readonly #fastPath: FastPath
  readonly #detector: FailureDetector
  readonly #notices: DeathNotices
  readonly #rollCall: RollCall
  readonly #doubt: SelfDoubt
  readonly #samples = new TokenSamples()
  readonly #headersPerFrame: number
  readonly #hasTrailingBytes: boolean
  #running = false

  // Decoded message objects, reused for every datagram to avoid allocation.
  readonly #token = createOrfToken()
  readonly #mcast = createMcastHeader()
  readonly #mergeDetect = createMergeDetect()
  readonly #join = createJoin()
  readonly #commit = createCommitToken()
  readonly #holdCancel = createTokenHoldCancel()

  constructor(options: SingleRingOptions) {
    const { nodeId, wire, parameters, lower, upper, random, observer, firstSeq = 0 } = options
    this.headerLength = wire.mcastHeaderLength
    this.littleEndian = wire.littleEndian
    const { headersPerFrame, hasTrailingBytes } = wire.behaviour
    this.#headersPerFrame = headersPerFrame
    this.#hasTrailingBytes = hasTrailingBytes
    // Each frame has room for a full message inside a recovery wrapper. In 3.x, that equals the net MTU.
    this.pool = new FramePool(parameters.netMtu + (2 - headersPerFrame) * wire.mcastHeaderLength)
    this.#nodeId = nodeId
    this.#wire = wire
    this.#lower = lower
    this.#upper = upper
    this.#event = withObserver(options.event, observer)
    this.#observer = observer
    this.#queryReceived = options.queryReceived
    this.#invariant = options.strict
      ? throwWhenBroken
      : reportWhenBroken(text => this.#event({ kind: 'invariantBroken', text }))
    this.#timers = new RingTimers(parameters)
    this.#doubt = new SelfDoubt(() => lower.droppedInput?.() ?? 0)
    const environment = {
      nodeId,
      self: wire.processorOfNode(nodeId),
      wire,
      lower,
      upper,
      quorumRules: options.quorumRules ?? (() => undefined),
      servicesHaveMajority: options.servicesHaveMajority ?? (() => true),
      servicesHaveLeases: options.servicesHaveLeases ?? (() => true),
      random,
      event: this.#event,
      observer,
      answersQueries: options.queryReceived !== undefined,
      invariant: this.#invariant,
      firstSeq,
      stats: this.stats,
      timers: this.#timers,
      doubt: this.#doubt,
      pool: this.pool,
    }
    this.#ordering = new Ordering(environment, (seq, frame, previous) => this.#deliver(seq, frame, previous))
    this.#membership = new Membership(environment, this.#ordering, {
      gatherEntered: () => {
        this.#fastPath.ringEnded()
        this.#detector.resume()
        this.#detector.gatherEntered()
        this.#rollCall.cancel()
      },
      ringInstalled: () => {
        this.#fastPath.ringInstalled(this.members)
        this.#detector.ringInstalled()
        this.#notices.ringInstalled()
      },
      completeNotes: notes => this.#notices.completeNotes(notes),
    })
    this.#fastPath = new FastPath(environment, this.#membership, this.#ordering, {
      tellSafe: () => this.#tellSafe(),
      loanUsed: () => this.#loanUsed(),
      cancelHold: () => this.#wantToken(true),
    })
    this.#notices = new DeathNotices(environment, this.#membership)
    this.#rollCall = new RollCall(environment, this.#membership)
    this.#detector = new FailureDetector(environment, this.#membership, this.#ordering, this.#samples)
  }

  // ---- driver interface ---------------------------------------------------------------------------------------------

  /** Starts the protocol when the interface first comes up. `ringSequence` is the value from the ring id file, or 0. */
  start(now: number, ringSequence: number): void {
    this.#timers.now = now
    this.#running = true
    this.#membership.start(ringSequence)
  }

  /** Updates the clock. Call it before the layer above acts on its own, because the fast path then starts a timer. */
  advance(now: number): void {
    this.#timers.now = now
  }

  interfaceChanged(now: number): void {
    if (!this.#running) return
    this.#timers.now = now
    this.#membership.enterGather('interfaceChange')
  }

  /**
   * Reports that a node's host refused a datagram because its port is closed. Call this only after passing in all
   * datagrams that arrived earlier.
   */
  refused(now: number, nodeId: number): void {
    if (!this.#running) return
    this.#timers.now = now
    this.#detector.refused(this.#wire.processorOfNode(nodeId))
  }

  /** Processes a death notice for a node. `hash` is the hash of the whole datagram. */
  deathNotice(now: number, nodeId: number, hash: Uint8Array): void {
    if (!this.#running) return
    this.#timers.now = now
    if (this.#notices.receive(this.#wire.processorOfNode(nodeId), hash)) return
    this.#drop()
    this.#event({ kind: 'deathNoticeRejected', nodeId })
  }

  /** Announces the ring to the other nodes now, instead of at the next merge timeout. */
  announce(now: number): void {
    this.#timers.now = now
    const { state, messages, ring } = this.#membership
    if (this.#running && state === 'operational') messages.sendMergeDetect(ring, 0)
  }

  /** Forms the ring again, as if the token had been lost. */
  forceGather(now: number): void {
    if (!this.#running) return
    this.#timers.now = now
    this.#membership.tokenTimeout()
  }

  /**
   * Changes timers and limits, in any state. Running timers keep their deadlines, because each is started again with
   * the next token, join or round. Frame size and heartbeat timeout stay as they were at the start.
   */
  setParameters(now: number, parameters: TotemParameters): void {
    this.#timers.now = now
    const { netMtu, heartbeatMs, removesSlowNodes, removesUnheardNodes } = this.#timers.parameters
    this.#timers.parameters = { ...parameters, netMtu, heartbeatMs }
    this.#ordering.setLimits(parameters)
    if (!this.#running) return
    this.#detector.parametersChanged()
    this.#notices.updateRecipients()
    // The pause detector ticks five times per token timeout. With a shorter timeout, the time since the last tick at
    // the old rate would look like a pause.
    this.#membership.restartPauses()
    // The other members learn the setting from this node's joins.
    const hasChanged =
      parameters.removesSlowNodes !== removesSlowNodes || parameters.removesUnheardNodes !== removesUnheardNodes
    if (hasChanged && this.#wire.behaviour.hasNotes) this.#membership.enterGather('settingChanged')
  }

  /** Whether another ring has kept this node out within the last membership round. */
  get isKeptOut(): boolean {
    return this.#membership.keptOut.wasByAny
  }

  get tokenTimeoutMs(): number {
    return this.#timers.parameters.tokenTimeoutMs
  }

  /** The payload bytes that fit in a frame. In most protocol versions, this leaves room for a RECOVERY wrapper. */
  get frameRoom(): number {
    return this.#timers.parameters.netMtu - this.#headersPerFrame * this.headerLength
  }

  /** Sends the leave message and stops. Nothing is sent or delivered afterwards. */
  leave(now: number): void {
    if (!this.#running) return
    this.#timers.now = now
    this.#membership.leave()
    this.#fastPath.ringEnded()
    this.#running = false
    this.#timers.cancelAll()
  }

  nextDeadline(): number {
    return this.#timers.next()
  }

  expire(now: number): void {
    const timers = this.#timers
    const membership = this.#membership
    timers.now = now
    this.#doubt.woke(now, now - timers.next())
    for (let timer = timers.takeDue(now); timer !== null; timer = timers.takeDue(now)) {
      const { state } = membership
      switch (timer) {
        case RingTimer.token:
        case RingTimer.heartbeat:
          membership.tokenTimeout(timer === RingTimer.token ? 'token' : 'heartbeat')
          break
        case RingTimer.tokenWarning:
          this.#event({ kind: 'tokenLate', lateMs: now - this.stats.token_last_received })
          timers.startTokenWarning()
          break
        case RingTimer.tokenRetransmit:
          if (state === 'gather') break
          this.#event(TOKEN_RESENT)
          this.#ordering.repeats.retransmit()
          timers.startTokenRetransmit()
          break
        case RingTimer.rollCall:
          this.#rollCall.probe()
          break
        case RingTimer.repeat:
          this.#rollCall.tokenRepeated()
          this.#ordering.repeats.expire(membership.ring, membership.messages)
          break
        case RingTimer.fastPath:
          this.#fastPath.timeout()
          break
        case RingTimer.hold:
          this.#ordering.forwarding.tokenReleased()
          if (state === 'operational' || state === 'recovery') this.#ordering.copy.send()
          break
        case RingTimer.join:
          if (state !== 'gather') break
          this.#doubt.checkSocket(now)
          membership.announceJoin()
          timers.startIn(RingTimer.join, timers.parameters.joinMs)
          break
        case RingTimer.sendJoin:
          if (state === 'gather') membership.sendJoin()
          break
        case RingTimer.consensus:
          if (state !== 'gather' || this.#notices.extendsRound() || this.#detector.stalls.extendsRound()) break
          membership.consensusTimeout()
          break
        case RingTimer.merge:
          if (state === 'operational') membership.messages.sendMergeDetect(membership.ring, 0)
          break
        case RingTimer.call:
          if (state === 'operational') membership.otherRings.callAbsent()
          break
        case RingTimer.pause:
          this.#beat()
          break
        case RingTimer.probe:
          this.#detector.probe()
          break
        case RingTimer.probeMissed:
          this.#detector.examineNeighbours()
          break
        case RingTimer.stall:
          this.#detector.stalls.examine()
          break
        case RingTimer.probation:
          membership.readmission.probe()
          break
        case RingTimer.examine:
          this.#detector.examine()
          break
      }
    }
    // Any timer shows that the process is running, so an idle node need not wake up just for the pause detector.
    if (this.#running && membership.pauses.wantsBeat(now, timers.parameters.tokenTimeoutMs)) this.#beat()
  }

  #beat(): void {
    this.#membership.pauses.beat(this.#timers.now)
    this.#timers.startPause()
  }

  /** Processes one datagram. `from` is used only for logging. */
  receive(now: number, buf: Uint8Array, off: number, len: number, from: string): void {
    if (!this.#running) return
    this.#timers.now = now
    const wire = this.#wire
    const type = wire.open(buf, off, len)
    switch (type) {
      case MessageType.orfToken:
        if (wire.readToken(buf, off, len, this.#token)) this.#receiveToken(this.#token)
        else this.#reject('orf_token', from)
        break
      case MessageType.mcast:
        if (len <= FRAME_SIZE_MAX && wire.readMcast(buf, off, len, this.#mcast)) {
          this.#receiveMcast(buf, off, this.#hasTrailingBytes ? wire.mcastLength(buf, off, len) : len)
        } else this.#reject('mcast', from)
        break
      case MessageType.mergeDetect:
        if (!wire.readMergeDetect(buf, off, len, this.#mergeDetect)) this.#reject('memb_merge_detect', from)
        else if (wire.header.encapsulated === QUERY_MARK) {
          this.#receiveQuery(this.#mergeDetect.nodeId, buf.subarray(off + wire.mergeDetectLength, off + len))
        } else if (!this.#fastPath.probeCame(this.#mergeDetect, buf, off + MERGE_LENGTH, off + len)) {
          this.#receiveMergeDetect(this.#mergeDetect, from)
        }
        break
      case MessageType.join:
        if (wire.readJoin(buf, off, len, this.#join)) {
          this.#membership.duplicates.joinCame(this.#join, from)
          this.#lower.joinReceived?.(this.#join.nodeId)
          this.#membership.receiveJoin(this.#join)
          this.#notices.joinCame(this.#join)
        } else this.#reject('memb_join', from)
        break
      case MessageType.commitToken:
        if (wire.readCommitToken(buf, off, len, this.#commit)) this.#membership.receiveCommitToken(this.#commit)
        else this.#reject('memb_commit_token', from)
        break
      case MessageType.tokenHoldCancel:
        if (wire.readTokenHoldCancel(buf, off, len, this.#holdCancel)) this.#receiveHoldCancel()
        else this.#reject('token_hold_cancel', from)
        break
      default:
        this.#drop()
        this.#event({ kind: 'headerRejected', reject: type, from, length: len })
    }
  }

  #receiveQuery(nodeId: number, bytes: Uint8Array): void {
    if (nodeId === this.#nodeId || !this.members.includes(nodeId)) return
    this.#membership.features.noteQueryable([this.#wire.processorOfNode(nodeId)])
    this.#queryReceived?.(nodeId, bytes)
  }

  #receiveMergeDetect(message: MergeDetect, from: string): void {
    const membership = this.#membership
    const { systemFrom, nodeId } = message
    const isOutsider = !membership.expects(systemFrom) && this.#wire.nodeIdOf(systemFrom) === nodeId
    if (isOutsider) this.#lower.outsiderReceived?.(nodeId)
    if (message.probe === undefined) {
      membership.duplicates.mergeDetectCame(message, from)
      membership.otherRings.receiveMergeDetect(message)
    } else this.#detector.receiveProbe(message)
  }

  #reject(message: string, from: string): void {
    this.#drop()
    this.#event({ kind: 'messageRejected', message, from })
  }

  #drop(): void {
    this.stats.rx_msg_dropped++
  }

  // ---- interface for the layer above --------------------------------------------------------------------------------

  /** The number of slots in one send queue. */
  get queueSize(): number {
    return this.#ordering.outbox.queueSize
  }

  /** Returns the number of free slots in the active send queue. */
  available(): number {
    return this.#ordering.outbox.available
  }

  /** Queues a filled frame and takes ownership of it. */
  queue(frame: Frame): void {
    this.#ordering.outbox.push(frame)
  }

  /**
   * Signals that a message is waiting. If the ring is idle, asks the representative to release the token (spec: totem
   * 4.8). With `messageBytes`, the caller needs no visit, but only to send that much, so a loan of the token will do.
   */
  requestToken(messageBytes?: number): void {
    // rule: visit-request-prevents-parking
    if (messageBytes === undefined) this.#fastPath.rotationWanted()
    else if (this.#fastPath.takesMessage(messageBytes, this.frameRoom)) return
    this.#wantToken(this.#ordering.hold.isHeld)
  }

  #wantToken(mayBeHeld: boolean): void {
    const { hold, repeats } = this.#ordering
    const isLate = repeats.tokenWanted() && this.state === 'operational'
    if (!(mayBeHeld || isLate) || !this.#running) return
    hold.isHeld = false
    this.#membership.messages.sendHoldCancel(this.#membership.ring)
  }

  /** True while the ring uses the fast path. Rounds and direct messages are available only then. */
  get isFastPathOn(): boolean {
    return this.#fastPath.isOn
  }

  get fastPathCounts(): Readonly<FastPathCounts> {
    return this.#fastPath.counts
  }

  /**
   * Asks all members whether they are still in this ring. Returns an id for `TotemUpper.roundCompleted`, higher than
   * all earlier ones. A round that is incomplete at the next configuration change is abandoned.
   */
  startRound(): number {
    return this.#fastPath.startRound()
  }

  /** Sends up to DIRECT_BYTES_MAX bytes to the other members. They may be lost, duplicated or reordered. */
  sendDirect(buf: Uint8Array, off: number, len: number): void {
    this.#fastPath.sendDirect(buf, off, len)
  }

  /** True for another member that has announced that it answers queries. */
  answersQueries(nodeId: number): boolean {
    if (nodeId === this.#nodeId || !this.members.includes(nodeId)) return false
    return this.#membership.features.answersQueries(this.#wire.processorOfNode(nodeId))
  }

  /** Sends a short query or answer, unless the node does not answer queries. It needs no token, and may be lost. */
  sendQuery(nodeId: number, bytes: Uint8Array): void {
    if (this.#running && this.answersQueries(nodeId))
      this.#membership.messages.sendQuery(this.#membership.ring, nodeId, bytes)
  }

  /** Sends a query to all members that answer them, with the size of a full frame, and if possible on its path. */
  sendFullQuery(bytes: Uint8Array): void {
    const others = this.#running ? this.members.filter(nodeId => nodeId !== this.#nodeId) : []
    const answering = others.filter(nodeId => this.answersQueries(nodeId))
    const { messages, ring } = this.#membership
    for (const to of others.length > 0 && answering.length === others.length ? ['all' as const] : answering)
      messages.sendQuery(ring, to, bytes, this.#timers.parameters.netMtu)
  }

  /** Resumes sending ordinary messages after the services have synchronised (spec: totem 10.4). */
  transitionalAck(): void {
    const { outbox } = this.#ordering
    this.#upper.flushPacking()
    if (outbox.isTransitional && this.state === 'operational') this.#event(SYNCHRONISED)
    outbox.isTransitional = false
    if (outbox.hasNewMessages) this.requestToken()
  }

  get state(): TotemState {
    return this.#membership.state
  }

  /** The mean interval between recent tokens, in ms; 0 if there were none. */
  get meanTokenIntervalMs(): number {
    return this.#samples.meanIntervalMs
  }

  /** The rotation time of recent tokens, in ms; 0 while the ring is idle. */
  get tokenRotationMs(): number {
    return this.#samples.rotationMs
  }

  /** The mean number of messages still queued when recent tokens were forwarded. */
  get meanBacklog(): number {
    return this.#samples.meanBacklog
  }

  /** The token timeout plus the consensus timeout. */
  get roundMs(): number {
    return this.#timers.roundMs
  }

  /** The bytes of bulk data that this node has sent along the ring. */
  get forwardedBytes(): number {
    return this.#ordering.forwarding.sentBytes
  }

  /** The ring installed last, or the one being formed. */
  get ring(): RingIdentity {
    return ringIdentity(this.#wire, this.#membership.ring)
  }

  get members(): number[] {
    return this.#membership.nodeIds(this.#membership.members)
  }

  /**
   * The position of the last delivered packet among all packets since startup. During `deliver`, this is the packet
   * being delivered.
   */
  get position(): number {
    const { safe, log } = this.#ordering
    return safe.positionOf(log.highDelivered)
  }

  /**
   * Returns a test for whether every member has received all packets that this node has sent or seen by now. It fails
   * once another ring is installed, whose safe line says nothing about the members of this one.
   */
  watchSafety(): () => boolean {
    const { safe, safeWait } = this.#ordering
    const position = safeWait.watch()
    this.#hastenSafe()
    const { seq } = this.ring
    return () => /* rule: safety-watch-ends-with-ring */ this.ring.seq === seq && safe.position >= position
  }

  /** During a token visit, whether all messages so far are safe. A short message sent now goes out immediately. */
  get isAllSafe(): boolean {
    // rule: lent-token-sends-nothing-now
    if (this.#fastPath.isLent) return false
    return this.state === 'operational' && this.#ordering.safe.seq === this.#token.seq
  }

  // ---- token handling -----------------------------------------------------------------------------------------------

  /** Processes one token visit (spec: totem 4.7). */
  #receiveToken(token: OrfToken): void {
    const { log, history, safe, repeats, hold, outbox } = this.#ordering
    const membership = this.#membership
    this.stats.orf_token_rx++
    if (!this.#isOfThisRing(token)) return
    // rule: duplicates-are-not-idle-visits
    if (repeats.isEnabled && history.isOld(token)) hold.noteDuplicate()
    else this.#noteQuiet(token)
    // rule: drop-old-token
    if (history.isOld(token)) return
    if (!history.isPlausible(token)) {
      this.#drop()
      return
    }

    const { state } = membership
    this.#invariant(
      log.isRecovering === (state === 'recovery'),
      'the message log is in recovery mode exactly while the ring is recovering',
    )
    history.beginVisit(token)
    this.#fastPath.tokenCame(token)
    repeats.tokenAccepted(token)
    this.#rollCall.tokenCame()
    this.#detector.tokenCame(this.#timers.now)
    this.#observer?.tokenAccepted?.(this.#wire.nodeIdOf(this.#wire.processorOf(token.ring.rep)), token)
    const { parksToken, seqnoUnchangedConst } = this.#timers.parameters
    // Recovery and synchronisation count on further visits.
    hold.countSettled(token, parksToken && state === 'operational' && !outbox.isTransitional)
    hold.decide(membership.isRepresentative, seqnoUnchangedConst)
    let moreSafe = false
    if (state === 'operational') {
      membership.confirmInstallation()
      this.#releaseMessages(token)
      moreSafe = safe.tokenCame(token.aru)
      // A client is waiting and nothing else is in flight. Notify it now, so that its next message can use this token
      // visit.
      if (moreSafe && safe.seq === token.seq && this.#upper.awaitsSafe?.()) {
        this.#tellSafe()
        moreSafe = false
      }
    }
    this.#upper.tokenReceived()
    this.#invariant(
      membership.state === state,
      'the upper layer does not change the membership state during a token visit',
    )

    const multicasts = this.#ordering.exchange(token, membership.ring, this.#fastPath)
    this.#updateAru(token)
    if (this.#failsToReceive(token) || this.#recoveryStalls(token)) return

    history.endVisit(token)
    token.tokenSeq = seqNext(token.tokenSeq)
    token.nodeId = this.#nodeId
    if (membership.state === 'recovery') membership.recover(token)
    this.#observer?.tokenSent?.(token, log.aru, log.high, multicasts)
    this.#invariant(!seqLess(log.aru, token.aru), 'the aru of a sent token does not exceed the aru of this node')
    safe.tokenLeaves(token.aru)
    if (multicasts > 0 && multicasts <= EARLY_DELIVERIES_MAX && this.#mayDeliverEarly) {
      if (moreSafe) this.#tellSafe()
      moreSafe = false
      log.deliverContiguous(log.high, null)
      this.#upper.deliveredEarly?.()
    }
    this.#passToken(token)
    // rule: report-only-safe
    if (moreSafe) this.#tellSafe()
    // Deliver after forwarding the token, so that a slow local client does not slow down the ring.
    if (membership.state === 'operational') {
      log.deliverContiguous(log.high, null)
      this.#invariant(!seqLess(log.aru, log.highDelivered), 'no message after a gap is delivered')
      // rule: no-hold-while-awaiting-safe
      this.#hastenSafe()
    }
    this.#upper.tokenSent()
    this.#fastPath.tokenPassed(token)
  }

  #loanUsed(): void {
    const { log } = this.#ordering
    log.deliverContiguous(log.high, null)
    if (this.#mayDeliverEarly) this.#upper.deliveredEarly?.()
    this.#upper.tokenSent()
  }

  #isOfThisRing(token: OrfToken): boolean {
    const { state, ring } = this.#membership
    if (state === 'gather' || state === 'commit' || !sameRingId(token.ring, ring)) return false
    // Accept tokens only from members. Nodes that have lost their ring id files can form a ring with the same id as one
    // that still runs elsewhere.
    if (this.#membership.hasMember(token.nodeId)) return true
    this.#drop()
    return false
  }

  /** Tracks idleness. An idle ring looks for other rings to merge with, and eventually holds its token. */
  #noteQuiet(token: OrfToken): void {
    const timers = this.#timers
    if (this.#ordering.hold.noteSeq(token.seq)) {
      timers.cancel(RingTimer.merge)
      timers.cancel(RingTimer.hold)
    } else if (this.#membership.isRepresentative && !timers.isRunning(RingTimer.merge)) {
      timers.startIn(RingTimer.merge, timers.parameters.mergeMs)
    }
  }

  /** Frees the messages that every member has had for two visits. */
  #releaseMessages(token: OrfToken): void {
    const { log, history } = this.#ordering
    if (!log.release(token.aru, history.previousAru)) return
    this.#invariant(!seqLess(log.highDelivered, log.lastReleased), 'only delivered messages are released')
    this.#observer?.released?.(log.lastReleased)
  }

  /**
   * Updates the token's aru ("all received up to"), up to which every member has all messages. A member that lacks
   * messages lowers it to its own aru and stores its node id in `aruAddr`. Only that member raises it again, as it
   * catches up. While `aruAddr` is 0, every member sets the aru to its own. The same applies if `aruAddr` is not a
   * member, which happens only in a forged token and would otherwise freeze the aru forever.
   */
  #updateAru(token: OrfToken): void {
    const { aru } = this.#ordering.log
    if (seqLess(aru, token.aru) || token.aruAddr === this.#nodeId || !this.#membership.hasMember(token.aruAddr)) {
      token.aru = aru
      token.aruAddr = aru === token.seq ? 0 : this.#nodeId
    }
  }

  #failsToReceive(token: OrfToken): boolean {
    const stuckVisits = this.#ordering.history.countStuckVisit(token)
    if (stuckVisits === OVERDUE_VISITS && token.aruAddr === this.#nodeId) this.#event({ kind: 'messageOverdue' })
    // rule: grace-visits-do-not-count
    const counted = stuckVisits - this.#ordering.repeats.graceVisits
    if (counted <= this.#timers.parameters.failRecvConst || token.aruAddr !== this.#nodeId) return false
    this.#membership.failToReceive()
    return true
  }

  #recoveryStalls(token: OrfToken): boolean {
    const { history, outbox } = this.#ordering
    if (this.state !== 'recovery' || !history.isRecoveryStalled(token, outbox.waiting)) return false
    this.#membership.enterGather('tokenLostInRecovery')
    return true
  }

  get #mayDeliverEarly(): boolean {
    return this.state === 'operational' && this.#upper.deliversEarly?.() !== false
  }

  #tellSafe(): void {
    const { log, safe } = this.#ordering
    this.#invariant(!seqLess(log.highDelivered, safe.seq), 'a safe message has been delivered here')
    this.#observer?.safe?.(safe.seq)
    this.#upper.safeReached?.(safe.position)
  }

  /**
   * Keeps an idle ring's token moving while a client waits for messages to become safe, which takes further rotations.
   */
  #hastenSafe(): void {
    const { hold, safeWait } = this.#ordering
    if (hold.isHeld && safeWait.needsTokenNow(this.#fastPath.isOn)) this.requestToken()
  }

  /** Sends the token to the next member, or holds it, and starts the timers that watch for the next visit. */
  #passToken(token: OrfToken): void {
    const timers = this.#timers
    const { copy, hold, outbox } = this.#ordering
    // A delivery in this visit has asked for the token that was to be parked.
    // rule: wanted-token-is-not-parked
    if (!hold.isHeld) hold.end()
    copy.write(token)
    this.stats.token_last_received = timers.now
    this.#samples.add(timers.now, outbox.waiting, hold.isHeld)
    if (hold.forwards) {
      copy.send()
      this.stats.orf_token_tx++
    } else copy.hold()
    timers.startToken()
    timers.startTokenRetransmit()
    this.#ordering.repeats.tokenPassed()
    this.#detector.stalls.tokenPassed(hold.isHeld)
    if (hold.isHeld && this.#membership.isRepresentative) {
      this.#event(TOKEN_HELD)
      timers.startIn(RingTimer.hold, timers.parameters.holdMs)
      // With loans, no token may be without a new message.
      if (hold.parksAtOnce && !timers.isRunning(RingTimer.merge))
        timers.startIn(RingTimer.merge, timers.parameters.mergeMs)
    }
    if (hold.forwards && timers.parameters.heartbeatMs > 0)
      timers.startIn(RingTimer.heartbeat, timers.parameters.heartbeatMs)
    else timers.cancel(RingTimer.heartbeat)
  }

  /** Handles a hold cancel from a member that wants to send: the representative forwards the token that it holds. */
  #receiveHoldCancel(): void {
    const { copy, hold, repeats } = this.#ordering
    this.stats.token_hold_cancel_rx++
    if (!sameRingId(this.#holdCancel.ring, this.#membership.ring)) return
    hold.cancel()
    this.#fastPath.holdCancelled()
    this.#detector.stalls.tokenRequested()
    if (this.state === 'gather' || copy.isEmpty) return
    repeats.holdCancelled(this.#holdCancel.nodeId)
    if (!this.#membership.isRepresentative) return
    hold.isHeld = false
    // The token has left already, and is being repeated with backoff.
    if (this.#timers.isRunning(RingTimer.repeat) && !this.#timers.isRunning(RingTimer.hold)) return
    this.#ordering.forwarding.tokenReleased()
    copy.send()
    this.#timers.startTokenRetransmit()
  }

  // ---- multicasts ---------------------------------------------------------------------------------------------------

  #receiveMcast(buf: Uint8Array, off: number, len: number): void {
    const mcast = this.#mcast
    const membership = this.#membership
    const { log } = this.#ordering
    this.stats.mcast_rx++
    if (!sameRingId(mcast.ring, membership.ring)) {
      membership.otherRings.receiveMcast(mcast)
    } else if (this.#isExpected(mcast.encapsulated === WRAPPER) && membership.isOrigin(mcast)) {
      if (mcast.targetNodeId === 0) log.add(mcast, this.#wire.header.foreign, buf, off, len)
      else this.#ordering.forwarding.receive(mcast, buf, off, len, membership.state === 'operational')
      const { nodeId, seq } = mcast
      const wantsAcknowledgement = mcast.targetNodeId === 0 && mcast.guarantee === ACK_WANTED
      if (membership.state === 'operational') log.deliverContiguous(log.high, null)
      this.#fastPath.frameCame(nodeId, seq, wantsAcknowledgement)
    } else {
      this.#drop()
    }
  }

  /**
   * Whether a multicast of this kind is valid in the current state. Recovery wrappers are sent only in RECOVERY, and
   * ordinary messages only on a ring that every member has installed. Late ordinary messages are also stored in GATHER,
   * but not after a failed attempt to form the next ring, because `ring` then refers to that failed ring.
   */
  #isExpected(wrapper: boolean): boolean {
    return wrapper ? this.state === 'recovery' : this.#membership.isInstalled
  }

  #deliver(seq: number, frame: Frame, previous: RingIdentity | null): void {
    const off = frame.off + this.headerLength
    const len = frame.len - this.headerLength
    if (this.#observer?.delivered) {
      this.#observer.delivered(previous ?? this.ring, seq, frame.originNodeId, frame.buf, off, len)
    }
    this.#upper.deliver(frame.buf, off, len, frame.originNodeId, frame.foreign)
  }
}

function withObserver(event: (event: TotemEvent) => void, observer: TotemObserver | undefined) {
  if (observer?.event === undefined) return event
  return (happened: TotemEvent): void => {
    observer.event?.(happened)
    event(happened)
  }
}
