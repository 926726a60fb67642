// Slows the token on an idle ring. After several rotations without a new message, the representative holds the token
// for a while, and a member that wants to send requests it (spec: totem 4.8). If all members offer token parking, a
// healthy ring is idle much sooner: one rotation after the two that make a message safe on all nodes.

import type { OrfToken } from '../../../base/wire/generation.js'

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
  /** Whether the current visit forwards the token. False only on a representative that is holding it. */
  forwards = true
  isParkingAgreed = false
  /** True while the fast path is on, which can park the token in any rotation. */
  parksAtOnce = false
  /** Visits in a row without a new message on the ring. */
  #quietVisits = 0
  /** The last of those visits that count towards parking. */
  #settledVisits = 0
  #lossyVisitsLeft = 0
  /** Tokens in a row without a new message, including duplicates. Hold cancels do not reset it. */
  #quietTokens = 0
  #lastSeq = 0

  get quietVisits(): number {
    return this.#quietVisits
  }

  get #mayPark(): boolean {
    return this.isParkingAgreed && this.#lossyVisitsLeft === 0
  }

  /** Whether another member may consider the ring idle: it may be one visit ahead, or have missed a hold cancel. */
  mayBeHeld(seqnoUnchangedConst: number): boolean {
    const visits = this.#quietTokens + 1
    // rule: fast-path-may-hold-token
    if (this.parksAtOnce) return true
    return visits >= seqnoUnchangedConst || (this.#mayPark && visits >= PARKING_VISITS)
  }

  /** Counts a duplicate that does not bring this member's hold closer. */
  noteDuplicate(): void {
    this.#quietTokens++
  }

  /** Resets the state for a new ring, whose first message follows `firstSeq`. */
  begin(firstSeq: number, isParkingAgreed: boolean): void {
    this.isParkingAgreed = isParkingAgreed
    this.cancel()
    this.#lossyVisitsLeft = 0
    this.#quietTokens = 0
    this.#lastSeq = firstSeq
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

  /** Counts a visit towards parking if no member lacks a message, or waits to send one. */
  countSettled({ aru, seq, backlog }: OrfToken, isAllowed: boolean): void {
    if (this.#lossyVisitsLeft > 0) this.#lossyVisitsLeft--
    const isSettled = isAllowed && this.#mayPark && this.#quietVisits > 0 && aru === seq && backlog === 0
    this.#settledVisits = isSettled ? this.#settledVisits + 1 : 0
  }

  /**
   * Decides at the start of a visit whether the ring is idle. Each member decides independently; the representative
   * does so one visit later than the others.
   */
  decide(isRepresentative: boolean, seqnoUnchangedConst: number): void {
    const later = isRepresentative ? 1 : 0
    this.isHeld = this.#quietVisits >= seqnoUnchangedConst + later || this.#settledVisits >= PARKING_VISITS + later
    // rule: hold-idle-token
    this.forwards = !(isRepresentative && this.isHeld)
  }

  /** Considers the ring idle, whatever the counts are. */
  park(isRepresentative: boolean): void {
    this.isHeld = true
    this.forwards = !isRepresentative
  }

  /** Ends the hold because this visit has work to do, so that the token is forwarded immediately. */
  end(): void {
    this.isHeld = false
    this.forwards = true
  }

  /** Resets the idle count because a member wants to send. */
  cancel(): void {
    this.#settledVisits = 0
    this.#quietVisits = 0
  }
}
