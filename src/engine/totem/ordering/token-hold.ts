// Slows the token on an idle ring. After several rotations without a new message, one member holds the token for a
// while, and a member that wants to send requests it (spec: totem 4.8). In: tokens and hold cancels. Out: whether the
// ring is idle, and whether this member forwards the token.
//
// The holder is the representative, unless all members have offered token parking. Then it is the last sender, and a
// healthy ring is idle much sooner. Example: node 2 sends. Two rotations make the message safe on all nodes, and the
// third shows them that the ring is idle. The token stops at node 2, which can send again without asking for it.

import type { OrfToken } from '../../../base/wire/generation.js'
import type { TotemParameters } from '../parameters.js'

/** A member no longer repeats a lost token once the ring is idle, so this is one more than safe delivery needs. */
const PARKING_VISITS = 2
/**
 * After a lost token, this many visits use `seqno_unchanged_const`, because it takes many tokens to locate the loss.
 * Unlike a time, a count ends in the same rotation on all members.
 */
export const VISITS_AFTER_LOSS = 1000

export class TokenHold {
  /** True if this member considers the ring idle. */
  isHeld = false
  /** Whether the current visit forwards the token. False only on a member that is holding it. */
  forwards = true
  /** True on the member that holds the token when the ring is idle. */
  isHolder = false
  /** True if the members have agreed on token parking. */
  isParkingAgreed = false
  /** Visits in a row without a new message on the ring. */
  #quietVisits = 0
  /** The last of those visits in which no member lacked a message or waited to send one. */
  #settledVisits = 0
  #lossyVisitsLeft = 0
  /** Tokens in a row without a new message, including duplicates. Hold cancels do not reset it. */
  #quietTokens = 0
  #lastSeq = 0
  #passedSeq = 0

  get quietVisits(): number {
    return this.#quietVisits
  }

  /** The token's seq at the end of the last visit. */
  get passedSeq(): number {
    return this.#passedSeq
  }

  /** True if parking has made the ring idle. All messages are safe then. */
  get isParked(): boolean {
    return this.#settledVisits >= PARKING_VISITS
  }

  /** Whether another member may consider the ring idle: it may be one visit ahead, or have missed a hold cancel. */
  mayBeHeld(seqnoUnchangedConst: number): boolean {
    const mayPark = this.isParkingAgreed && this.#lossyVisitsLeft === 0
    return this.#quietTokens + 1 >= (mayPark ? Math.min(PARKING_VISITS, seqnoUnchangedConst) : seqnoUnchangedConst)
  }

  /** Counts a duplicate that does not bring this member's hold closer. */
  noteDuplicate(): void {
    this.#quietTokens++
  }

  /** Resets the state for a new ring, whose first message follows `firstSeq`. */
  begin(firstSeq: number, isRepresentative: boolean, isParkingAgreed: boolean): void {
    this.isHolder = isRepresentative
    this.isParkingAgreed = isParkingAgreed
    this.#quietTokens = 0
    this.#lossyVisitsLeft = 0
    this.#lastSeq = firstSeq
    this.#passedSeq = firstSeq
    this.cancel()
  }

  /** Counts idle token visits. Returns whether any message was sent since the previous token. */
  noteSeq(seq: number): boolean {
    const quiet = seq === this.#lastSeq
    this.#quietVisits = quiet ? this.#quietVisits + 1 : 0
    this.#quietTokens = quiet ? this.#quietTokens + 1 : 0
    this.#lastSeq = seq
    return !quiet
  }

  /** Called for a token that a member had to repeat. */
  noteLoss(): void {
    this.#lossyVisitsLeft = VISITS_AFTER_LOSS
  }

  /**
   * Decides at the start of a visit whether the ring is idle. Each member decides independently; the holder does so
   * last. `isSynchronised` is false during recovery and synchronisation, which count on further visits.
   */
  decide(token: OrfToken, { seqnoUnchangedConst, parksToken }: TotemParameters, isSynchronised: boolean): void {
    if (this.isParkingAgreed) this.#countSettled(token, parksToken && isSynchronised)
    this.isHeld = this.isParked || this.#quietVisits >= seqnoUnchangedConst + (this.isHolder ? 1 : 0)
    // rule: hold-idle-token
    this.forwards = !(this.isHolder && this.isHeld)
  }

  #countSettled(token: OrfToken, mayPark: boolean): void {
    if (token.seq !== this.#passedSeq) this.isHolder = false
    this.#passedSeq = token.seq
    if (this.#lossyVisitsLeft > 0) this.#lossyVisitsLeft--
    if (!mayPark || this.#lossyVisitsLeft > 0 || token.aru !== token.seq) this.#unsettle()
    else if (this.#quietVisits === 0) this.#settledVisits = 0
    else if (token.backlog !== 0) this.#unsettle()
    else this.#settledVisits++
  }

  /** Unlike a new message, other causes may reach the holder before the other members, so it waits one more visit. */
  #unsettle(): void {
    this.#settledVisits = this.isHolder ? -1 : 0
  }

  /** Called when this visit has sent new messages, up to `seq`. */
  sent(seq: number): void {
    this.#passedSeq = seq
    if (this.isParkingAgreed) this.isHolder = true
    this.end()
  }

  /** Ends the hold because this visit has work to do, so that the token is forwarded immediately. */
  end(): void {
    this.isHeld = false
    this.forwards = true
  }

  /** Resets the idle count because a member wants to send. */
  cancel(): void {
    this.#quietVisits = 0
    this.#unsettle()
  }
}
