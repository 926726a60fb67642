// Estimates how long a token or message may be late before it counts as lost. In: rotation times, and evidence of
// packet loss. Out: a timeout and its backoff factor.
//
// The estimate follows the shortest recent rotation. A mean would include pauses and the waits for lost tokens, so it
// would grow when it is needed most. An estimate that is too short costs only a small duplicate packet.

/** The minimum is taken over the current block of this many rotations, and the previous block. */
const BLOCK_ROTATIONS = 12
/** How long the network counts as lossy after a loss. */
export const LOSSY_MS = 60_000

export interface RepeatPace {
  readonly minMs: number
  /** The first timeout, in rotations. Above 1, repeats are less frequent than the tokens of a healthy ring. */
  readonly rotations: number
  readonly backoff: number
}

/** Without known loss, a late token is usually waiting for a CPU or behind a burst of messages. */
export const CAUTIOUS: RepeatPace = { minMs: 20, rotations: 3, backoff: 2 }
/** Ten attempts fit in 100 ms on a LAN. At 30 % loss, they all fail for one token in 170 000. */
const EAGER: RepeatPace = { minMs: 2, rotations: 1.5, backoff: 1.25 }

export class RepeatTimeout {
  #shortestMs = Number.POSITIVE_INFINITY
  #previousShortestMs = Number.POSITIVE_INFINITY
  #rotations = 0
  #lossyUntil = Number.NEGATIVE_INFINITY

  /** The shortest recent rotation, or 0 before the first one. */
  get rotationMs(): number {
    const ms = Math.min(this.#shortestMs, this.#previousShortestMs)
    return Number.isFinite(ms) ? ms : 0
  }

  addRotation(ms: number): void {
    // rule: shortest-rotation
    this.#shortestMs = Math.min(this.#shortestMs, ms)
    if (++this.#rotations < BLOCK_ROTATIONS) return
    this.#previousShortestMs = this.#shortestMs
    this.#shortestMs = Number.POSITIVE_INFINITY
    this.#rotations = 0
  }

  noteLoss(now: number): void {
    this.#lossyUntil = now + LOSSY_MS
  }

  isLossy(now: number): boolean {
    return now < this.#lossyUntil
  }

  paceAt(now: number): RepeatPace {
    return this.isLossy(now) ? EAGER : CAUTIOUS
  }

  firstMs(pace: RepeatPace): number {
    return Math.max(pace.minMs, pace.rotations * this.rotationMs)
  }
}
