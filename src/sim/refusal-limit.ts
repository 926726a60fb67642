// Linux limits the ICMP errors that a host sends to one peer: six in a burst, then one a second
// (net.ipv4.icmp_ratelimit). In: the way of a refusal, the time. Out: whether it is sent.

const BURST = 6
const EVERY_MS = 1000

export class RefusalLimit {
  /** Per way: when a whole burst is allowed again. */
  readonly #fullAt: Float64Array

  constructor(ways: number) {
    this.#fullAt = new Float64Array(ways)
  }

  /** Refusals that could be sent at once. */
  left(now: number, way: number): number {
    return Math.floor(BURST - Math.max(0, this.#fullAt[way]! - now) / EVERY_MS)
  }

  take(now: number, way: number): boolean {
    if (this.left(now, way) < 1) return false
    this.#fullAt[way] = Math.max(now, this.#fullAt[way]!) + EVERY_MS
    return true
  }
}
