// Models Linux's limit on the ICMP errors that a host sends to one peer: a burst of six, then one per second
// (net.ipv4.icmp_ratelimit). Input: the network way and time of a refusal. Output: whether it is sent.

const BURST = 6
const EVERY_MS = 1000

export class RefusalLimit {
  /** For each direction of each link, the time at which a full burst of ICMP errors is allowed again. */
  readonly #fullAt: Float64Array

  constructor(ways: number) {
    this.#fullAt = new Float64Array(ways)
  }

  /** The number of refusals that could be sent now. */
  left(now: number, way: number): number {
    return Math.floor(BURST - Math.max(0, this.#fullAt[way]! - now) / EVERY_MS)
  }

  take(now: number, way: number): boolean {
    if (this.left(now, way) < 1) return false
    this.#fullAt[way] = Math.max(now, this.#fullAt[way]!) + EVERY_MS
    return true
  }
}
