// The ring sequence numbers that a node knows of. A new ring gets a number above all of them, so no ring id is used
// twice (spec: totem 4.4). In: the numbers in joins and commit tokens, which may be forged. Out: the number of the next
// ring, and the number for this node's joins.

const RING_SEQ_STEP = 4
/**
 * The most that one join or commit token can raise the highest known sequence number. Genuine numbers grow in steps of
 * four and are never this far apart. This bounds the effect of a forged one; other nodes catch up with this node's next
 * join.
 */
const RING_SEQ_STEP_MAX = 2 ** 36
/** The limit to which joins can raise the sequence number. Beyond it only new rings do, so it stays a safe integer. */
const RING_SEQ_MAX = 2 ** 52

export class RingSequence {
  #highest = 0
  /** The sequence number of the last proposed ring that this node declined. */
  #declined = 0

  /** The sequence number for the next ring that this node proposes. */
  get next(): number {
    return this.#highest + RING_SEQ_STEP
  }

  /**
   * Returns the sequence number for this node's joins. `ownSeq` belongs to the last ring that it installed or committed
   * to.
   */
  forJoins(ownSeq: number): number {
    return Math.max(ownSeq, this.#declined)
  }

  /** Whether a proposed ring is newer than this node's joins, and not so far ahead that it must be forged. */
  admits(seq: number, ownSeq: number): boolean {
    return seq > this.forJoins(ownSeq) && seq <= this.#highest + RING_SEQ_STEP_MAX
  }

  /** Records the sequence number that this node starts with or commits to. */
  adopted(seq: number): void {
    this.#highest = Math.max(this.#highest, seq)
  }

  /** Records a sequence number received from another node. */
  heard(seq: number): void {
    this.adopted(Math.min(seq, this.#highest + RING_SEQ_STEP_MAX, RING_SEQ_MAX))
  }

  /** Records that this node declined the ring with this sequence number. */
  declined(seq: number): void {
    this.heard(seq)
    this.#declined = Math.min(seq, this.#highest)
  }
}
