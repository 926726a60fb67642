// Decides in each rotation whether the ring uses the fast path, and whether it parks the token at once. In: tokens, and
// the number of frames on the ring. Out: the token's flags and count.
//
// Each willing member adds 1 to the count. If the representative gets back the number of members, it sets ON. A C
// daemon, an older release and a busy node add nothing, so each of them leaves the ring with the ordinary protocol.

import type { OrfToken } from '../../../../base/wire/generation.js'
import type { FastPathContext } from './context.js'
import { COUNT_SHIFT, fieldAt, ON_FLAG, WILL_PARK_FLAG } from './token-fields.js'

/** In a larger ring, the acknowledgements of one message are a burst that a small receive buffer may drop. */
export const FAST_PATH_MEMBERS_MAX = 64
/** The most frames that a member sends with a loan. With a longer backlog, it is busy. */
export const LIGHT_FRAMES_MAX = 4
/**
 * The fast path spends datagrams to save delays, which does not pay once processors are the limit. The load is a leaky
 * bucket of the ring's frames, in which a node counts its own twice.
 */
export const LIGHT_FRAMES_PER_MS = 1
export const BUSY_LOAD = 64
/**
 * How long an overflow of the bucket lasts. The load is not measured meanwhile: without the fast path, every member
 * orders a report for each write, which would keep it off.
 */
export const BUSY_MS = 1000
/** A direct message saves an ordered one, so it makes up for a frame of this node. */
const DIRECT_MESSAGE_CREDIT = 2
/** Members that have not installed the ring yet still use the token's field. */
const SETTLING_VISITS = 2
/** A loan and its acknowledgements take this many message delays. A rotation takes one for each member. */
const LOAN_DELAYS = 4

/**
 * A client that takes and releases locks in a loop needs two loans for each, but only one rotation, because the token
 * lingers for it. Such a loop is this many loans in a row, each asked for at once, without a direct message.
 */
export const LOOP_LOANS = 8
export const LOOP_PAUSE_MS = 0.5

export class Agreement {
  /** True if all members, this one included, were willing when the token last passed them. */
  isOn = false
  readonly #context: FastPathContext
  #visits = 0
  #load = 0
  #busyUntil = Number.NEGATIVE_INFINITY
  /** The count of direct messages at the last measurement. */
  #loadMessages = 0
  #loadAt = 0
  #loopLoans = 0
  #loadSeq = 0
  /** The fast path's bits of the token of this visit, on arrival. */
  #arrived = 0
  #isCounted = false
  /** True if the token leaves with ON. The representative sets it one rotation before it relies on it. */
  #passesOn = false
  /** True if a member has asked for a rotation since the last visit. */
  #isRotationWanted = false

  constructor(context: FastPathContext) {
    this.#context = context
  }

  get isBusy(): boolean {
    const { environment, ordering } = this.#context
    // rule: backlog-ends-fast-path
    return environment.timers.now < this.#busyUntil || ordering.outbox.waiting > LIGHT_FRAMES_MAX
  }

  ringInstalled(): void {
    this.isOn = false
    this.#visits = 0
    this.#loadSeq = this.#context.ordering.log.aru
  }

  rotationWanted(): void {
    this.#isRotationWanted = true
  }

  /** Call this for each loan, before `measure`. `pauseMs`: from this node's last safe frame to its next message. */
  loanUsed(pauseMs: number): void {
    const { environment, members, counts } = this.#context
    const isInLoop = pauseMs >= 0 && pauseMs <= LOOP_PAUSE_MS && counts.directMessages === this.#loadMessages
    this.#loopLoans = isInLoop && members.length < 2 * LOAN_DELAYS ? this.#loopLoans + 1 : 0
    // rule: loop-prefers-rotation
    if (this.#loopLoans >= LOOP_LOANS) this.#busyUntil = environment.timers.now + BUSY_MS
  }

  /** Call this after each visit and loan, with the number of frames that this node has sent. */
  measure(sent: number): void {
    const { environment, ordering, counts } = this.#context
    const { now } = environment.timers
    const frames = ((ordering.log.aru - this.#loadSeq) >>> 0) + sent
    // rule: direct-messages-offset-load
    const credit = DIRECT_MESSAGE_CREDIT * (counts.directMessages - this.#loadMessages)
    const load = Math.max(0, this.#load + frames - credit - (now - this.#loadAt) * LIGHT_FRAMES_PER_MS)
    // rule: slow-path-load-does-not-count
    this.#load = this.isOn ? load : 0
    // rule: load-ends-fast-path
    if (this.#load >= BUSY_LOAD) this.#busyUntil = now + BUSY_MS
    this.#loadMessages = counts.directMessages
    this.#loadAt = now
    this.#loadSeq = ordering.log.aru
  }

  /** Call this when the visit's frames are queued. `flags` are the fast path's bits of the token. */
  decide(flags: number): void {
    const { members, position } = this.#context
    const count = fieldAt(flags, COUNT_SHIFT)
    this.#arrived = flags
    this.#visits++
    // rule: every-member-is-counted
    this.#isCounted = this.#isWilling && (position === 0 ? this.#visits > SETTLING_VISITS : count === position)
    // rule: all-members-agree-to-fast-path
    this.#passesOn = this.#isCounted && (position === 0 ? count === members.length : (flags & ON_FLAG) !== 0)
    this.isOn = this.#passesOn && (flags & ON_FLAG) !== 0
  }

  get #isWilling(): boolean {
    const { environment, ordering, members } = this.#context
    const { usesFastPath, parksToken } = environment.timers.parameters
    if (!usesFastPath || !parksToken || members.length < 2 || members.length > FAST_PATH_MEMBERS_MAX) return false
    const { hold, history, repeats, outbox, forwarding } = ordering
    // The fallback would keep the token at full speed, and a member would reach `fail_recv_const` within seconds.
    // rule: lasting-gap-ends-fast-path
    if (history.stuckVisits >= repeats.graceVisits) return false
    return hold.mayPark && !outbox.isTransitional && !forwarding.isActive && !this.isBusy
  }

  /** Writes the token's fields when the visit's frames are sent, and parks the token if the ring is idle. */
  conclude(token: OrfToken): void {
    const { members, position, ordering } = this.#context
    const { hold, log, outbox } = ordering
    const isComplete = log.aru === token.seq && token.retransmitCount === 0
    // rule: member-vetoes-parking
    const isIdle = this.isOn && isComplete && outbox.waiting === 0 && !this.#isRotationWanted
    const parks = isIdle && (this.#arrived & WILL_PARK_FLAG) !== 0
    // After a rotation with ON, the messages without acknowledgements are safe by the end of the next one.
    const announces = isIdle && position === 0 && token.fcc * LOAN_DELAYS < members.length
    this.#isRotationWanted = false
    hold.parksAtOnce = this.isOn
    if (this.#isCounted) token.retransFlag |= (position + 1) << COUNT_SHIFT
    if (this.#passesOn) token.retransFlag |= ON_FLAG
    if (parks || announces) token.retransFlag |= WILL_PARK_FLAG
    if (parks) hold.park(position === 0)
  }
}
