// Slows the token on an idle ring. After several rotations without a new message, the representative holds the token
// for a while, and a member that wants to send requests it (spec: totem 4.8).

export class TokenHold {
  /** True if this member considers the ring idle. */
  isHeld = false
  /** Whether the current visit forwards the token. False only on a representative that is holding it. */
  forwards = true
  /** Visits in a row without a new message on the ring. */
  #quietVisits = 0
  /** Tokens in a row without a new message, including duplicates. Hold cancels do not reset it. */
  #quietTokens = 0
  #lastSeq = 0

  get quietVisits(): number {
    return this.#quietVisits
  }

  /** Whether another member may consider the ring idle: it may be one visit ahead, or have missed a hold cancel. */
  mayBeHeld(seqnoUnchangedConst: number): boolean {
    return this.#quietTokens + 1 >= seqnoUnchangedConst
  }

  /** Counts a duplicate that does not bring this member's hold closer. */
  noteDuplicate(): void {
    this.#quietTokens++
  }

  /** Resets the state for a new ring, whose first message follows `firstSeq`. */
  begin(firstSeq: number): void {
    this.#quietVisits = 0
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

  /**
   * Decides at the start of a visit whether the ring is idle. Each member decides independently; the representative
   * does so one visit later than the others.
   */
  decide(isRepresentative: boolean, seqnoUnchangedConst: number): void {
    this.isHeld = isRepresentative ? this.#quietVisits > seqnoUnchangedConst : this.#quietVisits >= seqnoUnchangedConst
    // rule: hold-idle-token
    this.forwards = !(isRepresentative && this.isHeld)
  }

  /** Ends the hold because this visit has work to do, so that the token is forwarded immediately. */
  end(): void {
    this.isHeld = false
    this.forwards = true
  }

  /** Resets the idle count because a member wants to send. */
  cancel(): void {
    this.#quietVisits = 0
  }
}
