// Shortcuts that make the latency of a lightly loaded ring independent of its size (docs/internals/fast-path.md). This
// class connects them to the ring, borrows the token, and falls back to a rotation when any of them is late. In: the
// steps of a token visit, the fast path's probes, and frames. Out: probes, frames, and calls of the layer above.

import { type MergeDetect, type OrfToken, Probe, type RingId, sameRingId } from '../../../../base/wire/generation.js'
import type { ControlMessages } from '../../control-messages.js'
import type { RingEnvironment } from '../../environment.js'
import { NOT_WAITING, RingTimer } from '../../timers.js'
import type { Ordering, VisitShortcuts } from '../ordering.js'
import { Acknowledgements } from './acknowledgements.js'
import { Agreement } from './agreement.js'
import type { FastPathContext } from './context.js'
import type { FastPathCounts } from './counts.js'
import { Lender } from './lender.js'
import { LIGHT_FRAMES_MAX, type RingLoad } from './load.js'
import { Rounds } from './rounds.js'
import { BORROWER_SHIFT, FAST_PATH_BITS, fieldAt, WILL_PARK_FLAG } from './token-fields.js'

/** The longest payload of a direct message. */
export const DIRECT_BYTES_MAX = 512
/** More than this waits for a visit, which has flow control. */
export const LOAN_BYTES_MAX = 16 << 10

/**
 * After this many loans whose message came sooner than a loan takes, a member asks for the next one without a message.
 * The client's turnaround then overlaps the request. An unused loan costs a few rotations.
 */
export const SERIES_LOANS = 3

/** The current ring, and the means to send in it. */
interface Membership {
  readonly ring: RingId
  readonly messages: ControlMessages
}

/** The calls of the fast path into the ring. */
export interface FastPathRing {
  /** Tells the layer above that the safe line has moved. */
  tellSafe(): void
  /** Delivers the frames that this node has just numbered, and continues as after a visit. */
  loanUsed(): void
  /** Sends a hold cancel, even if this node does not consider the ring idle. */
  cancelHold(): void
}

export class FastPath implements VisitShortcuts {
  readonly counts: FastPathCounts = { loans: 0, acknowledgedSends: 0, rounds: 0, directMessages: 0, timeouts: 0 }
  /** During a visit: true if another member may be numbering messages with a loan. */
  isLent = false
  readonly #environment: RingEnvironment
  readonly #membership: Membership
  readonly #ordering: Ordering
  readonly #ring: FastPathRing
  readonly #context: FastPathContext
  readonly #load: RingLoad
  readonly #agreement: Agreement
  readonly #acknowledgements: Acknowledgements
  readonly #rounds: Rounds
  readonly #lender: Lender
  /** False on other wires, and from the end of a ring until the next one is installed. */
  #isInRing = false
  /** True during a visit that began in an installed ring. */
  #isVisited = false
  /** True during a review, whose calls may ask for another one. */
  #isReviewing = false
  #isReviewDue = false
  /** The fast path's bits of the token of this visit. */
  #flags = 0
  /** The `tokenSeq` with which the token last left this node. */
  #tokenSeq = 0
  /** The bytes of the messages that wait for a loan, and since when the first one does. */
  #wantedBytes = 0
  #wantsSince = NOT_WAITING
  #hasAsked = false
  #askedAt = 0
  #seriesLoans = 0
  /** The number after which an unused loan starts. */
  #loanSeq: number | undefined
  /** On the representative: the round that must be complete before it uses the token that it holds. */
  #ownRound: number | undefined
  #toldRound = 0
  /** True from a timeout until the next visit. */
  #isLate = false
  #timedOutAt = Number.NEGATIVE_INFINITY

  constructor(environment: RingEnvironment, membership: Membership, ordering: Ordering, ring: FastPathRing) {
    const { wire } = environment
    const { messages } = membership
    const context: FastPathContext = {
      environment,
      ordering,
      counts: this.counts,
      members: [],
      position: 0,
      send: (position, probe, values) =>
        messages.sendProbeWith(membership.ring, wire.processorOfNode(context.members[position]!), probe, values),
      multicast: (probe, values) => messages.multicastProbe(membership.ring, probe, values),
      cancelHold: () => this.#cancelHold(),
    }
    this.#environment = environment
    this.#membership = membership
    this.#ordering = ordering
    this.#ring = ring
    this.#context = context
    this.#agreement = new Agreement(context)
    this.#load = this.#agreement.load
    this.#acknowledgements = new Acknowledgements(context)
    this.#rounds = new Rounds(context)
    this.#lender = new Lender(context, token => this.#borrow(token))
  }

  get isOn(): boolean {
    return this.#isInRing && this.#agreement.isOn
  }

  ringInstalled(nodeIds: readonly number[]): void {
    const { nodeId, wire } = this.#environment
    const context = this.#context
    context.members = nodeIds
    context.position = context.members.indexOf(nodeId)
    this.#isInRing = wire.name === '3'
    this.#agreement.ringInstalled()
    this.#acknowledgements.ringInstalled()
    this.#rounds.ringInstalled()
    this.#toldRound = this.#rounds.completed
    this.#lender.tokenPassed(false)
    this.#endLoan()
  }

  ringEnded(): void {
    // rule: fast-path-ends-with-ring
    this.#isInRing = false
    this.#isVisited = false
    this.isLent = false
    this.#ordering.hold.parksAtOnce = false
    this.#environment.timers.cancel(RingTimer.fastPath)
  }

  // ---- token visits -------------------------------------------------------------------------------------------------

  /** Starts a visit, and takes the fast path's bits out of the token. Call it before `repeatedBy` is cleared. */
  tokenCame(token: OrfToken): void {
    if (!this.#isInRing) return
    const { position } = this.#context
    this.#flags = token.retransFlag & FAST_PATH_BITS
    token.retransFlag &= ~FAST_PATH_BITS
    this.#agreement.tokenCame(this.#ordering.repeats.lostHopOf(token))
    // The borrower has all frames of its loan, so `Outbox.send` raises the token's `seq` to the last of them.
    // rule: borrower-numbers-first
    this.isLent = position !== 0 && fieldAt(this.#flags, BORROWER_SHIFT) > position
    this.#isVisited = true
    this.#isLate = false
  }

  sendingStarts(): boolean {
    if (!this.#isVisited) return false
    // rule: visit-voids-loan
    this.#endLoan()
    this.#agreement.decide(this.#flags)
    return this.#agreement.isOn
  }

  sendingEnds(token: OrfToken, sent: number): void {
    if (!this.#isVisited) return
    if (sent > 0 && this.#agreement.isOn) this.#acknowledgements.frameSent(token.seq)
    this.#load.measure(sent, this.#agreement.isOn)
    this.#agreement.conclude(token, this.#flags)
    if (this.isLent) token.retransFlag |= fieldAt(this.#flags, BORROWER_SHIFT) << BORROWER_SHIFT
    this.#rounds.tokenPasses()
  }

  /** Ends a visit, after its deliveries. */
  tokenPassed(token: OrfToken): void {
    if (!this.#isVisited) return
    this.#isVisited = false
    this.isLent = false
    this.#tokenSeq = token.tokenSeq
    this.#lender.tokenPassed(!this.#ordering.hold.forwards)
    if (this.isOn && this.#ordering.outbox.waiting > 0) this.#wantsSince = this.#environment.timers.now
    this.#review()
  }

  /** A member needs the token to rotate. */
  rotationWanted(): void {
    this.#agreement.rotationWanted()
  }

  /** Call this before a hold cancel releases the token. */
  holdCancelled(): void {
    this.#agreement.rotationWanted()
    if (!this.isOn) return
    const { held } = this.#ordering.copy
    if (held !== undefined) held.retransFlag &= ~WILL_PARK_FLAG
  }

  // ---- the layer above ----------------------------------------------------------------------------------------------

  /** Returns true if a message of this size, which is about to be queued, needs no hold cancel. */
  takesMessage(bytes: number, frameRoom: number): boolean {
    if (!this.isOn) return false
    this.#wantedBytes += bytes
    const fits = this.#wantedBytes <= Math.min(LOAN_BYTES_MAX, (LIGHT_FRAMES_MAX - 1) * frameRoom)
    if (!fits || this.#load.isBusy) this.#agreement.rotationWanted()
    else if (this.#isVisited || this.#ordering.hold.isHeld) {
      this.#wantsSince = Math.min(this.#wantsSince, this.#environment.timers.now)
      if (this.#isReviewing) this.#isReviewDue = true
      else if (!this.#isVisited) this.#askAndWatch()
      return true
    }
    return false
  }

  startRound(): number {
    const id = this.#rounds.start()
    this.#watch()
    return id
  }

  sendDirect(buf: Uint8Array, off: number, len: number): void {
    const { messages, ring } = this.#membership
    this.#environment.invariant(len <= DIRECT_BYTES_MAX, 'a direct message is short')
    this.counts.directMessages++
    messages.multicastDirect(ring, buf, off, len)
  }

  // ---- packets ------------------------------------------------------------------------------------------------------

  /** Call this for each multicast of the installed ring, after the deliveries. */
  frameCame(nodeId: number, seq: number, wantsAcknowledgement: boolean): void {
    if (!this.#isInRing || !(wantsAcknowledgement || this.#agreement.isOn)) return
    const position = wantsAcknowledgement ? this.#context.members.indexOf(nodeId) : -1
    if (position >= 0 && position !== this.#context.position) {
      this.#acknowledgements.frameCame(position, seq)
      if (this.#context.position === 0) this.#lender.lastFrameCame(seq)
    }
    this.#review()
  }

  /** Returns false if the probe is not one of the fast path. `payload` is the offset of a direct message's bytes. */
  probeCame(message: MergeDetect, buf: Uint8Array, payload: number, end: number): boolean {
    const { probe = 0, nodeId, ring, values } = message
    if (probe < Probe.tokenRequest || probe > Probe.directMessage) return false
    const context = this.#context
    const position = context.members.indexOf(nodeId)
    // rule: fast-path-packets-name-ring
    if (!this.#isInRing || !sameRingId(ring, this.#membership.ring)) return true
    const { upper, wire, stats } = this.#environment
    const isDirect = probe === Probe.directMessage
    const isMalformed = isDirect ? end - payload > DIRECT_BYTES_MAX : values?.[0] === undefined
    // rule: fast-path-packets-from-members
    if (position < 0 || isMalformed) stats.rx_msg_dropped++
    else if (position === context.position) return true
    else if (isDirect) upper.deliverDirect?.(buf, payload, end - payload, nodeId, wire.header.foreign)
    else this.#handle(probe, position, values![0]!, values![1])
    this.#review()
    return true
  }

  #handle(probe: number, position: number, first: number, second: number | undefined): void {
    const context = this.#context
    const { log } = this.#ordering
    switch (probe) {
      case Probe.tokenRequest:
        if (context.position === 0) this.#lender.requestCame(position, first)
        break
      case Probe.tokenLoan:
        // Otherwise a delayed loan would be used while the token is elsewhere.
        // rule: loan-names-last-visit
        if (position !== 0 || !this.#hasAsked || first !== this.#tokenSeq || second === undefined) break
        if (((second - log.aru) | 0) >= 0) this.#loanSeq = second
        break
      case Probe.acknowledgement:
        if (second !== undefined) this.#rounds.answerCame(position, second)
        if (this.#acknowledgements.came(position, first)) this.#ring.tellSafe()
        break
      case Probe.safeNotice:
        if (this.#acknowledgements.noticeCame(first)) this.#ring.tellSafe()
        break
      case Probe.round:
        context.send(position, Probe.acknowledgement, [/* rule: answer-stops-at-gap */ log.highDelivered, first])
        break
    }
  }

  /** Handles the 'fastPath' timer. */
  timeout(): void {
    this.counts.timeouts++
    this.#isLate = true
    this.#timedOutAt = this.#environment.timers.now
    // rule: late-shortcut-starts-rotation
    this.#cancelHold()
  }

  // ---- decisions ----------------------------------------------------------------------------------------------------

  /** Does whatever the last event has made possible. A delivery may end the ring, or queue a message. */
  #review(): void {
    this.#isReviewing = true
    this.#isReviewDue = true
    while (this.#isReviewDue) {
      this.#isReviewDue = false
      if (this.#isInRing) this.#acknowledgements.flush()
      if (this.#isInRing) this.#reportRounds()
      // Otherwise a duplicate of a loan would be used again.
      // rule: borrower-has-all-messages
      if (this.#isInRing && this.#loanSeq === this.#ordering.log.aru) this.#borrow({ seq: this.#loanSeq })
      if (this.#isInRing) this.#lender.serve(this.#agreement.isOn)
    }
    this.#isReviewing = false
    if (this.#isInRing) this.#askAndWatch()
  }

  #reportRounds(): void {
    const { completed } = this.#rounds
    // Otherwise a partitioned representative would deliver its clients' messages for a whole hold time.
    // rule: held-token-needs-round
    if (this.#ownRound !== undefined && this.#ownRound <= completed) {
      this.#ownRound = undefined
      this.#lender.requestCame(0, this.#tokenSeq)
    }
    if (completed === this.#toldRound) return
    this.#toldRound = completed
    this.#environment.observer?.roundCompleted?.(completed)
    this.#environment.upper.roundCompleted?.(completed)
  }

  #askAndWatch(): void {
    const mayBorrow = this.#agreement.isOn && !this.#load.isBusy
    if (!mayBorrow) this.#seriesLoans = 0
    // rule: series-asks-early
    const isExpected = this.#seriesLoans >= SERIES_LOANS
    const wants = (this.#wantsSince !== NOT_WAITING || isExpected) && !this.#hasAsked && this.#ordering.hold.isHeld
    if (wants && !mayBorrow) this.#cancelHold()
    // A member that is partitioned together with the representative delivers one batch at most, as with a visit.
    else if (wants && /* rule: loan-waits-for-own-frames */ this.#acknowledgements.areOwnFramesSafe) this.#ask()
    this.#watch()
  }

  #ask(): void {
    this.#hasAsked = true
    this.#askedAt = this.#environment.timers.now
    if (this.#context.position === 0) this.#ownRound = this.#rounds.start()
    else this.#context.send(0, Probe.tokenRequest, [this.#tokenSeq])
  }

  /** Sends the waiting frames, and advances `token.seq`. */
  #borrow(token: Pick<OrfToken, 'seq'>): void {
    const { upper, stats, timers, observer } = this.#environment
    const { log, outbox } = this.#ordering
    observer?.loanUsed?.(token.seq)
    const pauseMs = this.#wantsSince - this.#acknowledgements.ownSafeAt
    // rule: late-message-ends-series
    this.#seriesLoans = pauseMs >= 0 && pauseMs < timers.now - this.#askedAt ? this.#seriesLoans + 1 : 0
    this.#load.loanUsed(pauseMs)
    upper.flushPacking()
    this.#endLoan()
    const allowed = Math.min(LIGHT_FRAMES_MAX, timers.parameters.maxMessages)
    const sent = outbox.send(token, this.#membership.ring, allowed, true)
    stats.mcast_tx += sent
    log.advanceAru()
    this.#load.measure(sent, this.#agreement.isOn)
    if (sent > 0) {
      this.counts.loans++
      this.#acknowledgements.frameSent(token.seq)
    }
    // The representative gets a loan back only with a frame.
    if (sent === 0 || outbox.waiting > 0) this.#cancelHold()
    this.#ring.loanUsed()
  }

  #endLoan(): void {
    this.#wantedBytes = 0
    this.#wantsSince = NOT_WAITING
    this.#hasAsked = false
    this.#loanSeq = undefined
    this.#ownRound = undefined
  }

  /** Starts the timer for the oldest wait. */
  #watch(): void {
    const { timers } = this.#environment
    const { safeWait, repeats } = this.#ordering
    const unsafeSince = safeWait.review(this.#agreement.isOn)
    let since = this.#rounds.waitsSince
    // rule: unsafe-message-has-timeout
    if (this.#agreement.isOn) since = Math.min(since, this.#wantsSince, unsafeSince)
    since = Math.max(since, this.#timedOutAt)
    if (since !== NOT_WAITING && !this.#isLate) timers.start(RingTimer.fastPath, since + repeats.timeoutMs)
    else if (timers.isRunning(RingTimer.fastPath)) timers.cancel(RingTimer.fastPath)
  }

  #cancelHold(): void {
    this.#agreement.rotationWanted()
    this.#ring.cancelHold()
  }
}
