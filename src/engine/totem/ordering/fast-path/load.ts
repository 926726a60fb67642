// Decides whether the ring is too busy for the fast path. In: this node's loans and backlog, and the number of frames
// on the ring. Out: `isBusy`.

import type { FastPathContext } from './context.js'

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
/** A loan and its acknowledgements take this many message delays. A rotation takes one for each member. */
export const LOAN_DELAYS = 4

/**
 * A client that takes and releases locks in a loop needs two loans for each, but only one rotation, because the token
 * lingers for it. Such a loop is this many loans in a row, each asked for at once, without a direct message.
 */
export const LOOP_LOANS = 8
export const LOOP_PAUSE_MS = 0.5

export class RingLoad {
  readonly #context: FastPathContext
  #load = 0
  #busyUntil = Number.NEGATIVE_INFINITY
  /** The count of direct messages at the last measurement. */
  #loadMessages = 0
  #loadAt = 0
  #loopLoans = 0
  #loadSeq = 0

  constructor(context: FastPathContext) {
    this.#context = context
  }

  get isBusy(): boolean {
    const { environment, ordering } = this.#context
    // Loans bypass flow control.
    // rule: backlog-ends-fast-path
    return environment.timers.now < this.#busyUntil || ordering.outbox.waiting > LIGHT_FRAMES_MAX
  }

  ringInstalled(): void {
    this.#loadSeq = this.#context.ordering.log.aru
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
  measure(sent: number, isFastPathOn: boolean): void {
    const { environment, ordering, counts } = this.#context
    const { now } = environment.timers
    const frames = ((ordering.log.aru - this.#loadSeq) >>> 0) + sent
    // A direct message replaces an ordered one. Without this credit, consecutive durable writes on a fast network would
    // alternate between both modes.
    // rule: direct-messages-offset-load
    const credit = DIRECT_MESSAGE_CREDIT * (counts.directMessages - this.#loadMessages)
    const load = Math.max(0, this.#load + frames - credit - (now - this.#loadAt) * LIGHT_FRAMES_PER_MS)
    // rule: slow-path-load-does-not-count
    this.#load = isFastPathOn ? load : 0
    // rule: load-ends-fast-path
    if (this.#load >= BUSY_LOAD) this.#busyUntil = now + BUSY_MS
    this.#loadMessages = counts.directMessages
    this.#loadAt = now
    this.#loadSeq = ordering.log.aru
  }
}
