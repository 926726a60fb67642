// An idle ring need not hand its token round at full speed. After some rotations without a new message the
// representative holds the token for a while, and a member with something to send asks for it (spec: totem 4.8).

export class TokenHold {
  /** The ring is idle, as far as this member knows. */
  isHeld = false
  /** The present visit passes the token on. False only on a representative that holds it. */
  forwards = true
  /** Visits in a row without a new message on the ring. */
  #quietVisits = 0
  #lastSeq = 0

  /** A new ring begins to count, from the number behind `firstSeq`. */
  begin(firstSeq: number): void {
    this.#quietVisits = 0
    this.#lastSeq = firstSeq
  }

  /** Call this for every token of the ring, copies too. Returns false when no message was sent since the last one. */
  noteSeq(seq: number): boolean {
    const quiet = seq === this.#lastSeq
    this.#quietVisits = quiet ? this.#quietVisits + 1 : 0
    this.#lastSeq = seq
    return !quiet
  }

  /**
   * At the start of a visit. Every member counts for itself when the ring has become idle; the representative does so
   * one visit later than the others.
   */
  decide(isRepresentative: boolean, seqnoUnchangedConst: number): void {
    this.isHeld = isRepresentative ? this.#quietVisits > seqnoUnchangedConst : this.#quietVisits >= seqnoUnchangedConst
    // rule: hold-idle-token
    this.forwards = !(isRepresentative && this.isHeld)
  }

  /** This visit sends something after all: the token leaves at once. */
  end(): void {
    this.isHeld = false
    this.forwards = true
  }

  /** A member wants to send: the ring counts as busy again. */
  cancel(): void {
    this.#quietVisits = 0
  }
}
