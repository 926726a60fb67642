// Decides how long lost tokens keep the fast path off. In: each token visit, with the hop on which that token was lost.
// Out: whether the pause lasts. The members need not agree on that: the fast path returns when the last one is willing.
//
// The fast path leaves one rotation per `hold`, which is too few to locate a lossy link. So each loss adds to a count
// of visits for its hop. A single loss pauses the fast path only briefly. If a hop loses another token before its count
// has run out, the pause lasts as long as the count, which on a lossy hop grows faster than it runs out.

import { VISITS_AFTER_LOSS } from '../token-hold.js'

/** A hop that loses 0.5 % of its tokens, the least that is reported to the operator, loses one in this many visits. */
export const PAUSE_VISITS = 200
/** The longest pause after a single loss. An idle ring takes minutes for its visits. */
export const SINGLE_LOSS_MS = 2000

export class LossPause {
  #visits = 0
  /** For each hop that has lost a token, the visit at which its count runs out. */
  readonly #hopEnds = new Map<number, number>()
  #repeatedEnd = 0
  #singleEnd = 0
  #singleUntil = 0

  isActive(now: number): boolean {
    if (this.#visits < this.#repeatedEnd) return true
    // rule: single-loss-pauses-briefly
    return this.#visits < this.#singleEnd && now < this.#singleUntil
  }

  ringInstalled(): void {
    this.#hopEnds.clear()
    this.#repeatedEnd = 0
    this.#singleEnd = 0
  }

  /** `lostHop` is the token's `repeatedBy`, which is 0 without a loss. */
  tokenCame(now: number, lostHop: number): void {
    const visits = ++this.#visits
    if (lostHop === 0) return
    // rule: repeated-loss-extends-pause
    const start = Math.max(visits, this.#hopEnds.get(lostHop) ?? 0)
    const end = Math.min(start + PAUSE_VISITS, visits + VISITS_AFTER_LOSS)
    this.#hopEnds.set(lostHop, end)
    if (start > visits) this.#repeatedEnd = Math.max(this.#repeatedEnd, end)
    else {
      this.#singleEnd = end
      this.#singleUntil = now + SINGLE_LOSS_MS
    }
  }
}
