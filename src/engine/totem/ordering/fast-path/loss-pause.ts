// Decides how long lost tokens keep the fast path off. In: each token visit, with the hop on which that token was lost.
// Out: `isActive`. It counts visits and not time, so a pause ends in the same rotation on all members.
//
// The fast path leaves one rotation per `hold`, which is too few to locate a lossy link. So each loss adds to the pause
// of its hop. Rare losses then cost one short pause each, and the pause of a lossy hop grows faster than it runs out.

import { VISITS_AFTER_LOSS } from '../token-hold.js'

/** A hop that loses 0.5 % of its tokens, the least that is reported to the operator, loses one in this many visits. */
export const PAUSE_VISITS = 200

export class LossPause {
  #visits = 0
  /** The visit at which the pause ends: for each hop that has lost a token, and for the ring. */
  readonly #hopEnds = new Map<number, number>()
  #end = 0

  get isActive(): boolean {
    return this.#visits < this.#end
  }

  ringInstalled(): void {
    this.#hopEnds.clear()
    this.#end = 0
  }

  /** `lostHop` is the token's `repeatedBy`, which is 0 without a loss. */
  tokenCame(lostHop: number): void {
    const visits = ++this.#visits
    if (lostHop === 0) return
    // rule: repeated-loss-extends-pause
    const start = Math.max(visits, this.#hopEnds.get(lostHop) ?? 0)
    // rule: single-loss-pauses-briefly
    const end = Math.min(start + PAUSE_VISITS, visits + VISITS_AFTER_LOSS)
    this.#hopEnds.set(lostHop, end)
    this.#end = Math.max(this.#end, end)
  }
}
