// What earlier visits of the token say about the present one: whether it is old, whether a member has stopped
// receiving, whether RECOVERY makes no progress. In: tokens of the ring, in the order in which they come. Out: answers.

import type { OrfToken } from '../../base/wire/generation.js'
import { seqLessOrEqual } from './sequence.js'
import { SORT_QUEUE_SIZE } from './sort-queue.js'

/** Before the first token of a ring, whose number is 0. */
const BEFORE_FIRST = 0xffffffff
/** No rotation raises a ring's sequence number by as much. A token that says so does not belong to this ring. */
const SEQ_STEP_MAX = 2 * SORT_QUEUE_SIZE
/**
 * Visits in RECOVERY during which every member has every message, no member sends, and yet the token says that old
 * messages are to come. Only a forged token can say so, and it would go round for ever.
 */
const STALLED_RECOVERY_VISITS = 100

export class TokenHistory {
  /** The aru of the last token, as it came. */
  #lastAru = 0
  /** The aru of the token before that. */
  #previousAru = 0
  #lastTokenSeq = BEFORE_FIRST
  /** The sequence number of the last token, as it left. */
  #sentSeq = 0
  /** Visits in a row in which the aru did not rise although a member lacked messages. */
  #stuckVisits = 0
  /**
   * Visits in a row in which RECOVERY made no progress. Hold cancels of nodes with new messages do not count as any.
   */
  #stalledVisits = 0

  /** A new ring begins to send, from the number behind `firstSeq`. */
  begin(firstSeq: number): void {
    this.#lastAru = firstSeq
    this.#lastTokenSeq = BEFORE_FIRST
    this.#sentSeq = firstSeq
    this.#stuckVisits = 0
    this.#stalledVisits = 0
  }

  /** The ring is installed: no aru from now on is compared with one of RECOVERY. */
  ringInstalled(firstSeq: number): void {
    this.#lastAru = firstSeq
  }

  /** A copy of a token that was here already. */
  isOld(token: OrfToken): boolean {
    return seqLessOrEqual(token.tokenSeq, this.#lastTokenSeq)
  }

  isPlausible(token: OrfToken): boolean {
    return (token.seq - this.#sentSeq) >>> 0 < SEQ_STEP_MAX
  }

  /** The aru of the token before the present one, as it came. */
  get previousAru(): number {
    return this.#previousAru
  }

  /** The token is neither old nor implausible: this visit counts. */
  beginVisit(token: OrfToken): void {
    this.#previousAru = this.#lastAru
    this.#lastAru = token.aru
  }

  /** Visits in a row, this one included, in which some member has kept the aru (as it will leave) where it was. */
  countStuckVisit(token: OrfToken): number {
    const stuck = token.aru === this.#previousAru && token.aruAddr !== 0
    this.#stuckVisits = stuck ? this.#stuckVisits + 1 : 0
    return this.#stuckVisits
  }

  /** Whether RECOVERY makes no progress. `queued`: old messages that wait here. */
  isRecoveryStalled(token: OrfToken, queued: number): boolean {
    const stalled = token.retransFlag !== 0 && token.aruAddr === 0 && queued === 0 && token.seq === this.#sentSeq
    this.#stalledVisits = stalled ? this.#stalledVisits + 1 : 0
    return this.#stalledVisits > STALLED_RECOVERY_VISITS
  }

  /** The visit ends: the token is about to leave with this sequence number, and still has its own old number. */
  endVisit(token: OrfToken): void {
    this.#sentSeq = token.seq
    this.#lastTokenSeq = token.tokenSeq
  }
}
