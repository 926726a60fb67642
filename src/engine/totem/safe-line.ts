// How far every member of the installed ring has the messages: up to here they are *safe* (spec: evs-properties D8).
// In: the token's aru, as it came and as it left again. Out: the last safe message.
//
// One look at the aru proves nothing. Example: node 1 numbers message 11 and has it, so the token leaves with an aru of
// 11, while the network loses the message on its way to node 3. The proof is a whole rotation: a member that lacks a
// message lowers the aru, and until its next visit no other member raises it (spec: totem 4.7). So every member has the
// messages that both arus cover, the one that this node sent and the one that came back.

import { seqLess } from './sequence.js'

export class SafeLine {
  /** Every member has the messages of the installed ring up to and including this one. */
  seq = 0
  /** The place of `seq` among all messages since the start of this node. It does not wrap, and does not begin again. */
  position = 0
  #sentAru = 0

  /** Everything up to `seq` was delivered, at this position: the messages of the new ring follow. */
  ringInstalled(seq: number, position: number): void {
    this.seq = seq
    this.position = position
  }

  /** A token of the installed ring begins its visit, for the first time. Returns whether more messages are safe. */
  tokenCame(aru: number): boolean {
    // Each aru is compared with the line: `seqLess` is not transitive among the far numbers of forged tokens.
    if (!seqLess(this.seq, aru) || !seqLess(this.seq, this.#sentAru)) return false
    // rule: safe-after-two-visits
    const safe = seqLess(aru, this.#sentAru) ? aru : this.#sentAru
    this.position = this.positionOf(safe)
    this.seq = safe
    return true
  }

  tokenLeaves(aru: number): void {
    this.#sentAru = aru
  }

  /** Of a message at or above the line. */
  positionOf(seq: number): number {
    return this.position + ((seq - this.seq) >>> 0)
  }
}
