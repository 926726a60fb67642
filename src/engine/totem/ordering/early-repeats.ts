// Repeats tokens, commit tokens and hold cancels after a measured timeout (repeat-timeout.ts), and decides when a
// missing message is overdue. The configured timers and counts still apply, as upper bounds. In: tokens, hold cancels
// and the 'repeat' timer. Out: repeated packets, and an event for each lost token. An idle ring starts no timer here.
//
// Tokens are not acknowledged, so every member repeats its own until the next one arrives. A repeat names its sender.
// If node 3 accepts a repeat from node 2, the original was lost. The name stays in the token until it returns to
// node 2, so all members learn where the loss was.

import { type OrfToken, REPEATED_BY_MAX, type RingId } from '../../../base/wire/generation.js'
import type { ControlMessages } from '../control-messages.js'
import type { RingEnvironment } from '../environment.js'
import { seqLess } from '../sequence.js'
import { RingTimer } from '../timers.js'
import { CAUTIOUS, LOSSY_MS, type RepeatPace, RepeatTimeout } from './repeat-timeout.js'
import type { TokenCopy } from './token-copy.js'
import type { TokenHistory } from './token-history.js'
import type { TokenHold } from './token-hold.js'

/** See `graceVisits`: its share of `fail_recv_const`, and its limit. */
const GRACE_SHARE = 0.1
const GRACE_VISITS_MAX = 250
/** A message that a member has lacked for this many visits was lost, not just overtaken by the token. */
const LOSS_VISITS = 2
/** The least time allowed per member for a commit token, which grows with the ring and waits for each member's disk. */
const COMMIT_MS_PER_MEMBER = 2

export class EarlyRepeats {
  readonly #environment: RingEnvironment
  readonly #copy: TokenCopy
  readonly #hold: TokenHold
  readonly #history: TokenHistory
  readonly #isSupported: boolean
  readonly #timeout = new RepeatTimeout()
  #memberIds: readonly number[] = []
  /** This node's value for `OrfToken.repeatedBy`. */
  #position = 0
  /** When the last token was sent; NaN if its rotation may include a hold. */
  #sentAt = Number.NaN
  /** The state of the series of repeats for the last token. */
  #series: 'none' | 'waiting' | 'repeating' = 'none'
  #intervalMs = 0
  #backoff = 1
  #wantsToken = false
  #tokenLostAt = Number.NEGATIVE_INFINITY
  /** True if a member with a lower id has sent a hold cancel since the last repeat. One sender is enough. */
  #heardCancel = false
  /** Messages up to `#missingSeq` were sent before `#missingSince`, which is Infinity while none is missing. */
  #missingSeq = 0
  #missingSince = Number.POSITIVE_INFINITY

  constructor(environment: RingEnvironment, copy: TokenCopy, hold: TokenHold, history: TokenHistory) {
    this.#environment = environment
    this.#copy = copy
    this.#hold = hold
    this.#history = history
    this.#isSupported = environment.wire.name === '3'
  }

  get isEnabled(): boolean {
    return this.#isSupported && this.#environment.timers.parameters.repeatsEarly
  }

  /**
   * The visits for which the ring stays at full speed while a member lacks the same message. They do not count
   * towards `fail_recv_const`. Later visits use the configured timers, so that the member is not removed sooner.
   */
  get graceVisits(): number {
    const { failRecvConst } = this.#environment.timers.parameters
    return this.isEnabled ? Math.min(Math.ceil(failRecvConst * GRACE_SHARE), GRACE_VISITS_MAX) : 0
  }

  /** Whether a token was lost recently. Unlike a lost message, this is rarely caused by a full buffer. */
  get losesTokens(): boolean {
    return this.#environment.timers.now - this.#tokenLostAt < LOSSY_MS
  }

  get isLossy(): boolean {
    return this.#timeout.isLossy(this.#environment.timers.now)
  }

  /** How long a packet that is expected within a rotation may take before it counts as lost. */
  get timeoutMs(): number {
    // rule: fallback-is-quick-after-loss
    return this.#timeout.firstMs(this.#pace)
  }

  get #isActive(): boolean {
    // rule: repeats-end-after-grace
    return this.#history.stuckVisits < this.graceVisits
  }

  /** Called on entering COMMIT, with the new ring's members in ring order. */
  begin(memberIds: readonly number[]): void {
    this.#memberIds = memberIds
    this.#position = (memberIds.indexOf(this.#environment.nodeId) % REPEATED_BY_MAX) + 1
    this.#sentAt = Number.NaN
    this.#missingSince = Number.POSITIVE_INFINITY
    this.#series = 'waiting'
  }

  commitTokenSent(): void {
    if (!this.isEnabled) return
    // rule: repeat-commit-token
    this.#startSeries(this.#pace, COMMIT_MS_PER_MEMBER * this.#memberIds.length)
  }

  /** The position of the member that had to repeat this token, or 0. */
  lostHopOf({ repeatedBy }: OrfToken): number {
    return this.isEnabled && repeatedBy <= this.#memberIds.length ? repeatedBy : 0
  }

  /** Starts a visit. Call it before the hold is decided. */
  tokenAccepted(token: OrfToken): void {
    if (!this.isEnabled) return
    const { now } = this.#environment.timers
    const rotationMs = now - this.#sentAt
    this.#wantsToken = false
    token.repeatedBy = this.lostHopOf(token)
    // Older releases clear `repeatedBy`, so missing messages are evidence, too.
    if (token.repeatedBy !== 0 || this.#history.stuckVisits >= LOSS_VISITS) this.#timeout.noteLoss(now)
    if (token.repeatedBy !== 0) this.#reportLoss(token.repeatedBy, rotationMs)
    else if (!Number.isNaN(rotationMs)) this.#timeout.addRotation(rotationMs)
    // rule: no-hold-while-repairing
    if (this.#history.stuckVisits > 0 && this.#isActive) this.#hold.cancel()
    // rule: repeat-mark-lasts-one-rotation
    if (token.repeatedBy === this.#position) token.repeatedBy = 0
  }

  #reportLoss(position: number, rotationMs: number): void {
    const ids = this.#memberIds
    this.#hold.noteLoss()
    this.#tokenLostAt = this.#environment.timers.now
    // In a very large ring, two members share a position.
    if (position + REPEATED_BY_MAX <= ids.length) return
    const delayMs = Number.isNaN(rotationMs) ? 0 : Math.max(0, rotationMs - this.#timeout.rotationMs)
    this.#environment.event({
      kind: 'tokenRecovered',
      from: ids[position - 1]!,
      to: ids[position % ids.length]!,
      delayMs,
    })
  }

  /** Returns the sequence number up to which missing messages count as lost. Call it once per visit. */
  overdueSeq(token: OrfToken, aru: number): number {
    const { now } = this.#environment.timers
    if (!this.isEnabled || !seqLess(aru, token.seq)) {
      this.#missingSince = Number.POSITIVE_INFINITY
    } else if (this.#missingSince > now || !seqLess(aru, this.#missingSeq)) {
      this.#missingSince = now
      this.#missingSeq = token.seq
    }
    // rule: request-overdue-messages
    return now - this.#missingSince >= this.#timeout.firstMs(this.#pace) ? this.#missingSeq : aru
  }

  /** Called when a new token has been sent, or is being held. */
  tokenPassed(): void {
    const { timers } = this.#environment
    const { isHeld } = this.#hold
    this.#sentAt = isHeld ? Number.NaN : timers.now
    this.#series = 'none'
    // rule: no-repeats-while-idle
    if (!isHeld && this.#isActive) this.#startSeries(this.#pace)
    else timers.cancel(RingTimer.repeat)
  }

  /** Notes that this node needs the token. Returns true if it is late and may be held, so a hold cancel is due. */
  tokenWanted(): boolean {
    if (this.#wantsToken) return false
    this.#wantsToken = true
    if (this.#series !== 'repeating' || !this.#mayBeHeld) return false
    // The hold cancel returns through loopback, and starts a series without the backoff so far.
    this.#series = 'none'
    return true
  }

  /** A member needs the token, which may have been lost while the ring was idle. */
  holdCancelled(byNodeId: number): void {
    // rule: hold-cancel-starts-repeats
    if (this.#series === 'none' && this.#isActive) this.#startSeries(this.#pace)
    if (byNodeId < this.#environment.nodeId) this.#heardCancel = true
  }

  /** Sends the token when `token_retransmit` has passed. */
  retransmit(): void {
    const { timers } = this.#environment
    if (!this.isEnabled || timers.isRunning(RingTimer.hold)) {
      this.#copy.send()
      return
    }
    this.#copy.repeat(this.#position)
    // Otherwise, four losses in a row would break an idle ring.
    // rule: lossy-idle-ring-repeats
    if (this.#series === 'none' && this.#isActive && this.isLossy) this.#startSeries(CAUTIOUS)
  }

  /** Handles the 'repeat' timer. */
  expire(ring: RingId, messages: ControlMessages): void {
    const { nodeId, timers } = this.#environment
    const copy = this.#copy
    this.#series = 'repeating'
    copy.repeat(this.#position)
    if (this.#wantsToken && this.#mayBeHeld && !this.#heardCancel) {
      // rule: repeat-hold-cancel
      messages.sendHoldCancel(ring)
    } else if (this.#memberIds.at(-1) === nodeId && !copy.isCommitToken && !this.#hold.isParkingAgreed) {
      // A C daemon counts a duplicate as an idle rotation. As the representative, it would hold the token before the
      // other members know that they must ask for it. A hold cancel resets its count.
      // rule: cancel-after-duplicate
      if (this.#hold.quietVisits < timers.parameters.seqnoUnchangedConst) messages.sendHoldCancel(ring, copy.target)
    }
    // rule: repeats-back-off
    this.#intervalMs *= this.#backoff
    this.#schedule()
  }

  get #pace(): RepeatPace {
    return this.#timeout.paceAt(this.#environment.timers.now)
  }

  get #mayBeHeld(): boolean {
    return !this.#copy.isCommitToken && this.#hold.mayBeHeld(this.#environment.timers.parameters.seqnoUnchangedConst)
  }

  #startSeries(pace: RepeatPace, minMs = 0): void {
    this.#series = 'waiting'
    this.#intervalMs = Math.max(minMs, this.#timeout.firstMs(pace))
    this.#backoff = pace.backoff
    this.#schedule()
  }

  #schedule(): void {
    const { timers } = this.#environment
    const isEarly = this.#intervalMs < timers.parameters.tokenRetransmitMs
    this.#heardCancel = false
    if (isEarly && this.#memberIds.length > 1) timers.startIn(RingTimer.repeat, this.#intervalMs)
    else timers.cancel(RingTimer.repeat)
  }
}
