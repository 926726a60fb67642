// Tracks the safe line: the sequence number up to which every member of the installed ring has all messages (spec:
// evs-properties D8). In: the token's aru on arrival and on departure. Out: the last safe message.
//
// A single aru value proves nothing. Example: node 1 sends message 11, so the token leaves with an aru of 11, but the
// network drops the message before it reaches node 3. The proof takes a full rotation: a member that lacks a message
// lowers the aru, and no other member raises it until that member's next visit (spec: totem 4.7). So every member has
// the messages covered by both the aru that this node sent and the aru that came back.

import { seqLess } from '../sequence.js'

export class SafeLine {
  /** The highest sequence number up to which every member has all messages of the installed ring. */
  seq = 0
  /** The position of `seq` among all messages since this node started. It never wraps or resets. */
  position = 0
  #sentAru = 0

  /**
   * Resets the safe sequence number for a new ring. All messages up to `seq` have been delivered, and `seq` is at
   * `position` in the total order.
   */
  ringInstalled(seq: number, position: number): void {
    this.seq = seq
    this.position = position
  }

  /**
   * Processes the aru of a new (non-duplicate) token of the installed ring. Returns whether more messages became safe.
   */
  tokenCame(aru: number): boolean {
    // Compare each aru with the safe line, because `seqLess` is not transitive for the distant numbers of forged
    // tokens.
    if (!seqLess(this.seq, aru) || !seqLess(this.seq, this.#sentAru)) return false
    // rule: safe-after-two-visits
    const safe = seqLess(aru, this.#sentAru) ? aru : this.#sentAru
    this.advance(safe)
    return true
  }

  /** Every member has the messages up to `seq`, which is above the safe line. */
  advance(seq: number): void {
    this.position = this.positionOf(seq)
    this.seq = seq
  }

  tokenLeaves(aru: number): void {
    this.#sentAru = aru
  }

  /** Converts a sequence number at or above the last safe one to its position in the total order. */
  positionOf(seq: number): number {
    return this.position + ((seq - this.seq) >>> 0)
  }
}
