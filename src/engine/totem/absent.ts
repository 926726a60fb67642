// Absent nodes: those that the present ring was formed without. Letting one in breaks up the ring. If the two nodes
// still cannot hear each other, the same ring forms again, and so on without end. This machine decides which node may
// start the next attempt (spec: evs-properties L5). It has the grounds on which the ring was formed without each absent
// node.
//
// Example: packets from 3 to 1 are lost, every other way is open. The ring {1, 2, 3} parts into {1, 2} and {3}.
//
//   node  its grounds                              what it does
//   1     silent: nothing comes from 3             accepts any packet of 3: one that arrives shows that the way is open
//   2     told: 1 listed 3 as failed               ignores 3 while 1 is in its ring, although it hears 3
//   3     refuses: 1 and 2 list 3 as failed        calls 1 and 2 by name, and waits for a join of theirs
//
// When the way opens, a call of 3 reaches 1. Node 1 sends a join, 2 and 3 answer, and all three form one ring.
//
// No nodes wait for each other in a circle, because each keeps its first grounds. The member that told a node had
// listed the absent one earlier, and a node that refuses had listed the refused one earlier. Grounds from before a ring
// that was never finished (`carried`) are the exception. Example: 1 waits for 3, 3 waits for 2, and 2 leaves the matter
// to 1. So 1 takes a call for 2 as a call for itself after a while, and less and less often while that does not help.
// For the same reason, a node that loses a ring in RECOVERY forgets who told it (see gather-sets.ts).

import type { Join, Processor } from '../../base/wire/generation.js'
import type { Grounds } from './gather-sets.js'

/**
 * After this many rounds any absent node is let in, whatever the grounds: eight minutes with the defaults of 3 nodes.
 */
export const READMIT_ROUNDS = 64
/** After this many rounds a call for another member counts as one for this node. Doubled with every attempt. */
export const CIRCLE_ROUNDS = 3

export class Absent {
  #grounds: ReadonlyMap<Processor, Grounds> = new Map()
  #readmitAt = 0
  #formedAt = 0
  #roundMs = 0
  /** For nodes that are still absent: how many of their calls for other members this node has answered. */
  readonly #attempts = new Map<Processor, number>()

  /**
   * A ring was formed at `now`, without the nodes in `grounds`. `roundMs`: the time from the loss of a token to the end
   * of the agreement that follows.
   */
  formed(grounds: ReadonlyMap<Processor, Grounds>, now: number, roundMs: number): void {
    this.#readmitAt = now + READMIT_ROUNDS * roundMs
    this.#formedAt = now
    this.#roundMs = roundMs
    this.#grounds = grounds
    for (const processor of this.#attempts.keys()) if (!grounds.has(processor)) this.#attempts.delete(processor)
  }

  get size(): number {
    return this.#grounds.size
  }

  has(processor: Processor): boolean {
    return this.#grounds.has(processor)
  }

  /** A packet of an outsider came, but not a join: whether to try to form a ring with it. */
  admits(processor: Processor, members: readonly Processor[], now: number): boolean {
    const why = this.#grounds.get(processor)
    if (why === undefined || why.kind === 'silent' || now >= this.#readmitAt) return true
    if (why.kind === 'yielded') return false
    if (why.kind === 'told') return /* rule: only-witness-readmits */ !members.includes(why.by)
    return !why.whom.some(other => members.includes(other))
  }

  /** Absent nodes that this one calls by name: they refused, so the next attempt is theirs. */
  *refusing(): Generator<Processor> {
    for (const [processor, { kind }] of this.#grounds) if (kind === 'refuses') yield processor
  }

  /** An outsider calls `whom`. If this node waits for the outsider, too, one of the two has to begin. */
  isAsked(processor: Processor, whom: Processor, self: Processor, members: readonly Processor[], now: number): boolean {
    const why = this.#grounds.get(processor)
    if (why?.kind !== 'refuses') return false
    if (whom === self) return true
    if (why.carried !== true || !members.includes(whom)) return false
    const attempts = this.#attempts.get(processor) ?? 0
    if (now < this.#formedAt + CIRCLE_ROUNDS * 2 ** attempts * this.#roundMs) return false
    this.#attempts.set(processor, attempts + 1)
    return true
  }

  /** A join of an outsider came: whether to try to form a ring with it. */
  admitsJoin(join: Join, members: readonly Processor[], now: number): boolean {
    const why = this.#grounds.get(join.systemFrom)
    if (why === undefined) return true
    // It lists a member of this ring as failed, and clears that list only when it installs a ring of its own. Until
    // then an answer would break up this ring once for every join, in vain.
    if (join.failedList.some(other => members.includes(other))) return false
    return why.kind !== 'told' || !members.includes(why.by) || now >= this.#readmitAt
  }
}
