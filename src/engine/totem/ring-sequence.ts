// The ring sequence numbers that a node knows of. A new ring gets a number above all of them, so no ring id is used
// twice (spec: totem 4.4). In: the numbers in joins and commit tokens, which may be forged. Out: the number of the next
// ring, and the number for this node's joins.

const RING_SEQ_STEP = 4
/**
 * How far one join or commit token can raise the highest number known here. True ones grow in steps of four and are
 * never further away. A forged one raises it by this much at most; the other nodes follow with this node's next join.
 */
const RING_SEQ_STEP_MAX = 2 ** 36
/** Joins raise it to this at most. From here on only new rings do, which leaves room in the integers. */
const RING_SEQ_MAX = 2 ** 52

export class RingSequence {
  #highest = 0
  /** Of the last ring that was proposed to this node in vain. */
  #declined = 0

  /** For a ring that this node proposes. */
  get next(): number {
    return this.#highest + RING_SEQ_STEP
  }

  /** For this node's joins. `ownSeq`: of the ring installed last, or of the one that was to be formed. */
  forJoins(ownSeq: number): number {
    return Math.max(ownSeq, this.#declined)
  }

  /** Whether a proposed ring is newer than this node's joins, and not so far ahead that it must be forged. */
  admits(seq: number, ownSeq: number): boolean {
    return seq > this.forJoins(ownSeq) && seq <= this.#highest + RING_SEQ_STEP_MAX
  }

  /** This node starts with the number, or commits to a ring with it. */
  adopted(seq: number): void {
    this.#highest = Math.max(this.#highest, seq)
  }

  /** Another node has named the number. */
  heard(seq: number): void {
    this.adopted(Math.min(seq, this.#highest + RING_SEQ_STEP_MAX, RING_SEQ_MAX))
  }

  /** This node does not accept the ring with this number. */
  declined(seq: number): void {
    this.heard(seq)
    this.#declined = Math.min(seq, this.#highest)
  }
}
