// Total ordering of messages: holds a member's received and outgoing messages, and processes both when the token
// arrives (spec: totem 4.7 to 4.11). In: tokens and multicasts. Out: multicasts, and deliveries in order. The ring and
// its members are determined in ../membership/membership.ts.

import { Fifo } from '../../../base/fifo.js'
import type { OrfToken, RingId } from '../../../base/wire/generation.js'
import type { RingEnvironment } from '../environment.js'
import { NOT_WAITING } from '../timers.js'
import { EarlyRepeats } from './early-repeats.js'
import { FlowControl, type FlowLimits } from './flow-control.js'
import { Forwarding } from './forwarding.js'
import { Outbox } from './outbox.js'
import { type DeliverFrame, ReceiveLog } from './receive-log.js'
import { Resender } from './resender.js'
import { requestMissing, Served, serveRequests } from './retransmission.js'
import { SafeLine } from './safe-line.js'
import { TokenCopy } from './token-copy.js'
import { TokenHistory } from './token-history.js'
import { TokenHold } from './token-hold.js'

/**
 * Bytes per visit in RECOVERY, by the number of earlier attempts that failed. Every attempt starts with the same
 * messages. If one rotation with them takes longer than the token timeout, only smaller visits can ever succeed.
 */
const RECOVERY_VISIT_BYTES = [Number.POSITIVE_INFINITY, 256 << 10, 64 << 10, 16 << 10, 4 << 10] as const

/** The fast path's part in a token visit (fast-path/fast-path.ts). */
export interface VisitShortcuts {
  /** True if this visit must not number messages. */
  readonly isLent: boolean
  /** Returns whether the visit's last frame asks for acknowledgements. */
  sendingStarts(): boolean
  /** May park the token. */
  sendingEnds(token: OrfToken, sent: number): void
}

export class Ordering {
  readonly log: ReceiveLog
  readonly outbox: Outbox
  /** The last token that was sent, or the one that is being held. */
  readonly copy: TokenCopy
  readonly forwarding: Forwarding
  readonly repeats: EarlyRepeats
  readonly resender: Resender
  readonly history = new TokenHistory()
  readonly hold = new TokenHold()
  readonly safe = new SafeLine()
  readonly safeWait: SafeWait
  readonly #environment: RingEnvironment
  readonly #flow: FlowControl
  readonly #served = new Served()
  /** The number of RECOVERY attempts since the last ring was installed. */
  #recoveryAttempts = 0

  constructor(environment: RingEnvironment, deliver: DeliverFrame) {
    const { pool, wire, firstSeq, timers } = environment
    this.#environment = environment
    this.log = new ReceiveLog(pool, wire, firstSeq, deliver)
    this.safeWait = new SafeWait(environment, this.log, this.safe)
    this.forwarding = new Forwarding(environment, this.log)
    this.outbox = new Outbox(environment, this.log, this.forwarding)
    this.copy = new TokenCopy(environment)
    this.repeats = new EarlyRepeats(environment, this.copy, this.hold, this.history)
    this.resender = new Resender(environment, this.repeats)
    this.#flow = new FlowControl(timers.parameters)
  }

  setLimits(limits: FlowLimits): void {
    this.#flow.setLimits(limits)
  }

  /**
   * Resets the sequence numbers when RECOVERY begins. `agreedWindow` is the new ring's agreed window, or 0. `members`
   * is the number of members.
   */
  begin(oldRing: RingId, agreedWindow: number, members: number): void {
    const { firstSeq, timers } = this.#environment
    this.log.beginRecovery(oldRing)
    this.history.begin(firstSeq)
    this.#flow.begin(timers.parameters, agreedWindow, members)
    this.#served.clear()
    // A member that fails while it forwards leaves the later ones without a whole visit, so skip the largest size.
    // rule: small-recovery-after-forwarding
    this.#recoveryAttempts += this.forwarding.wasBusy ? 2 : 1
  }

  /** Makes the new ring's log the regular one when that ring is installed. */
  install(): void {
    const position = this.safe.positionOf(this.log.highDelivered)
    this.log.install()
    this.#recoveryAttempts = 0
    // rule: safe-line-per-ring
    this.safe.ringInstalled(this.log.highDelivered, position)
    this.history.ringInstalled(this.#environment.firstSeq)
  }

  /**
   * The main part of a token visit: retransmits requested messages, requests missing ones, and sends new ones, within
   * the flow control limits. Returns the number of multicasts sent.
   */
  exchange(token: OrfToken, ring: RingId, shortcuts: VisitShortcuts): number {
    const { log, outbox, hold, forwarding } = this
    const { stats, lower, event, timers } = this.#environment
    const { missCountConst, cancelTokenHoldOnRetransmit } = timers.parameters
    if (log.isRecovering) outbox.dropRecovered()
    const { adaptive } = this.#flow
    adaptive?.visitBegins(timers.now, token, timers.parameters)
    let allowed = this.#flow.allowance(token, outbox.waiting)
    if (log.isRecovering) allowed = Math.min(allowed, this.#recoveryAllowance())
    if (token.retransmitCount > 0) {
      event({ kind: 'retransmitList', seqs: requestedSeqs(token) })
      lower.lossReported?.()
    }

    const skipped = this.#served.countRequestedAgain(token)
    const onlyOf = token.retransmitCount > 0 && this.forwarding.hasRelayed ? this.#environment.nodeId : 0
    const retransmitted = serveRequests(token, ring, log.queue, allowed, this.#served, this.resender, onlyOf)
    stats.mcast_retx += retransmitted
    // rule: count-retransmissions
    allowed -= retransmitted
    // Charge skipped retransmissions to the allowance, as the C engine would have sent them. New messages in their
    // place would keep the token circulating at full speed, and a member behind an MTU black hole would reach
    // fail_recv_const within seconds.
    allowed = Math.max(0, allowed - skipped)
    requestMissing(token, ring, log.queue, log.aru, missCountConst, this.repeats.overdueSeq(token, log.aru))
    if (cancelTokenHoldOnRetransmit && hold.isHeld && (token.retransmitCount > 0 || retransmitted > 0)) hold.end()
    // Do not hold the token while a member is catching up: it would receive only one visit's packets per hold time.
    if (!hold.forwards && token.aruAddr !== 0 && token.aru !== this.history.previousAru) hold.end()

    const frames = forwarding.visit(token, allowed, outbox.waiting)
    const limit = shortcuts.isLent ? 0 : this.#flow.limitToWindow(frames, log.lastReleased, token)
    const sent = outbox.send(token, ring, limit, shortcuts.sendingStarts())
    stats.mcast_tx += sent
    // A request for the token during this visit has cleared `isHeld`.
    if (sent > 0 || !hold.isHeld) hold.end()
    // rule: own-messages-advance-aru
    log.advanceAru()
    shortcuts.sendingEnds(token, sent)
    if (!hold.forwards) forwarding.tokenHeld()

    // The window counts direct sends. A visit of forwarded frames is charged in proportion.
    // rule: forwarded-frames-share-window
    const charged = forwarding.isActive ? Math.ceil((sent * allowed) / frames) : sent
    this.#flow.account(token, retransmitted + charged)
    adaptive?.visitEnds(timers.now, token, hold.isHeld)
    return retransmitted + sent
  }

  #recoveryAllowance(): number {
    // rule: recovery-visits-keep-shrinking
    const bytes = RECOVERY_VISIT_BYTES[Math.min(this.#recoveryAttempts, RECOVERY_VISIT_BYTES.length) - 1]!
    return Math.max(1, Math.floor(bytes / this.#environment.pool.frameSize))
  }
}

function requestedSeqs(token: OrfToken): number[] {
  return Array.from(token.retransmitSeqs.subarray(0, token.retransmitCount))
}

// Decides when unsafe messages need the token of an idle ring to rotate. In: the receive log, the safe line, and
// clients that wait. Out: a request for the token, or the start of a timeout.
//
// Without the fast path, only rotations make a message safe, so a waiting client needs them at once. With it,
// acknowledgements do, and the token is needed only when the oldest unsafe message has waited for a timeout.

interface Arrival {
  /** The highest position in the total order that had been seen at that time. */
  readonly position: number
  readonly at: number
}

class SafeWait {
  readonly #environment: RingEnvironment
  readonly #log: ReceiveLog
  readonly #safe: SafeLine
  /** The unsafe messages, oldest first. Empty without the fast path. */
  readonly #arrivals = new Fifo<Arrival>()
  #lastPosition = 0
  #watchedPosition = 0

  constructor(environment: RingEnvironment, log: ReceiveLog, safe: SafeLine) {
    this.#environment = environment
    this.#log = log
    this.#safe = safe
  }

  /** A client waits for all messages so far. Returns the position of the last one. */
  watch(): number {
    this.#watchedPosition = this.#safe.positionOf(this.#log.high)
    return this.#watchedPosition
  }

  needsTokenNow(isFastPathOn: boolean): boolean {
    const safe = this.#safe
    if (isFastPathOn || safe.seq === this.#log.highDelivered) return false
    return safe.position < this.#watchedPosition || this.#environment.upper.awaitsSafe?.() === true
  }

  /** Returns the start of the timeout, or NOT_WAITING. Call it after each event that may bring a message. */
  review(isFastPathOn: boolean): number {
    const arrivals = this.#arrivals
    const safe = this.#safe
    const over = isFastPathOn ? safe.position : Number.POSITIVE_INFINITY
    while (arrivals.length > 0 && arrivals.peek()!.position <= over) arrivals.shift()
    if (!isFastPathOn) return NOT_WAITING
    const position = safe.positionOf(this.#log.high)
    // rule: safe-timeout-runs-from-arrival
    const known = arrivals.length > 0 ? this.#lastPosition : safe.position
    if (position > known) arrivals.push({ position, at: this.#environment.timers.now })
    this.#lastPosition = position
    return arrivals.peek()?.at ?? NOT_WAITING
  }
}
