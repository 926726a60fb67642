// Compares each token with earlier visits, to detect a duplicate token, a member that has stopped receiving, or a
// stalled RECOVERY. In: the ring's tokens in arrival order. Out: the results of those checks.

import type { OrfToken } from '../../../base/wire/generation.js'
import { seqLessOrEqual } from '../sequence.js'
import { SORT_QUEUE_SIZE } from './sort-queue.js'

/** The token number that precedes a ring's first token, number 0. */
const BEFORE_FIRST = 0xffffffff
/**
 * The limit on how far the token's sequence number can advance in one rotation. A token that advances this far cannot
 * belong to this ring.
 */
const SEQ_STEP_MAX = 2 * SORT_QUEUE_SIZE
/**
 * RECOVERY counts as stalled after this many visits in which every member has every message and none sends, but the
 * token still announces old messages. Only a forged token does that, and it would circulate forever.
 */
const STALLED_RECOVERY_VISITS = 100

export class TokenHistory {
  /** The aru of the last token, on arrival. */
  #lastAru = 0
  /** The aru of the second-to-last token, on arrival. */
  #previousAru = 0
  #lastTokenSeq = BEFORE_FIRST
  /** The sequence number of the last token, on departure. */
  #sentSeq = 0
  /** Visits in a row in which the aru did not rise although a member lacked messages. */
  #stuckVisits = 0
  /** The number of consecutive visits without progress in RECOVERY. Hold cancels do not count as progress. */
  #stalledVisits = 0

  /** Resets the history for a new ring, whose first message follows `firstSeq`. */
  begin(firstSeq: number): void {
    this.#lastAru = firstSeq
    this.#lastTokenSeq = BEFORE_FIRST
    this.#sentSeq = firstSeq
    this.#stuckVisits = 0
    this.#stalledVisits = 0
  }

  /** Resets the aru at installation, so that later values are not compared with those from RECOVERY. */
  ringInstalled(firstSeq: number): void {
    this.#lastAru = firstSeq
  }

  /** Whether this is a duplicate of a token that was already processed. */
  isOld(token: OrfToken): boolean {
    return seqLessOrEqual(token.tokenSeq, this.#lastTokenSeq)
  }

  isPlausible(token: OrfToken): boolean {
    return (token.seq - this.#sentSeq) >>> 0 < SEQ_STEP_MAX
  }

  /** The aru of the previous token, on arrival. */
  get previousAru(): number {
    return this.#previousAru
  }

  get stuckVisits(): number {
    return this.#stuckVisits
  }

  /** Starts a visit, for a token that is neither a duplicate nor implausible. */
  beginVisit(token: OrfToken): void {
    this.#previousAru = this.#lastAru
    this.#lastAru = token.aru
  }

  /**
   * Returns the number of consecutive visits, including this one, in which some member has held back the outgoing aru.
   */
  countStuckVisit(token: OrfToken): number {
    const stuck = token.aru === this.#previousAru && token.aruAddr !== 0
    this.#stuckVisits = stuck ? this.#stuckVisits + 1 : 0
    return this.#stuckVisits
  }

  /** Whether RECOVERY is stalled. `queued` is the number of old messages that this node still has to send. */
  isRecoveryStalled(token: OrfToken, queued: number): boolean {
    const stalled = token.retransFlag !== 0 && token.aruAddr === 0 && queued === 0 && token.seq === this.#sentSeq
    this.#stalledVisits = stalled ? this.#stalledVisits + 1 : 0
    return this.#stalledVisits > STALLED_RECOVERY_VISITS
  }

  /** Ends a visit. The token has its final `seq`, but its `tokenSeq` has not been incremented yet. */
  endVisit(token: OrfToken): void {
    this.#sentSeq = token.seq
    this.#lastTokenSeq = token.tokenSeq
  }
}
