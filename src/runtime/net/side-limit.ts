// Limits the rate of side datagrams, which any host can send. In: their sources and times. Out: whether to pass one on.
// Pure.

export const SIDE_WINDOW_MS = 100
/** Per window. One source cannot use up the share of all. */
export const SIDE_PER_SOURCE_MAX = 32
export const SIDE_TOTAL_MAX = 128

export class SideLimit {
  /** The counts of the current window; at most SIDE_TOTAL_MAX sources. */
  readonly #counts = new Map<string, number>()
  #total = 0
  #until = Number.NEGATIVE_INFINITY

  admits(now: number, from: string): boolean {
    if (now >= this.#until) {
      this.#until = now + SIDE_WINDOW_MS
      this.#total = 0
      this.#counts.clear()
    }
    const count = this.#counts.get(from) ?? 0
    if (this.#total >= SIDE_TOTAL_MAX || count >= SIDE_PER_SOURCE_MAX) return false
    this.#total++
    this.#counts.set(from, count + 1)
    return true
  }
}
