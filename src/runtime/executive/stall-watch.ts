// Watches the executive's heartbeat, a counter that is incremented at every loop turn. If it stops for longer than the
// threshold, the executive has stalled, and the ring loses its token if that lasts. Pure. In: the time and the counter.
// Out: reports. Each stall is counted once, when it is detected.

/**
 * The minimum stall threshold. A healthy executive sleeps for at most half the threshold, and never waits without a
 * timeout.
 */
export const STALL_THRESHOLD_MIN_MS = 500
/** How many stalls are remembered, newest first. */
export const STALLS_KEPT = 10

export type StallReport =
  | { readonly kind: 'stalled'; readonly forMs: number }
  | { readonly kind: 'resumed'; readonly afterMs: number }

export interface Stall {
  /** The time at which the stall was detected, on the caller's clock. */
  readonly at: number
  /** The stall's duration when it was detected, or its total duration once it is over. */
  forMs: number
}

/** The stall threshold is half a token timeout: long enough to indicate a fault, but before the ring breaks. */
export function stallThresholdMs(tokenTimeoutMs: number): number {
  return Math.max(tokenTimeoutMs / 2, STALL_THRESHOLD_MIN_MS)
}

/** How long the executive may sleep when nothing is due. On an idle node, waking up costs more than the work itself. */
export function sleepMaxMs(tokenTimeoutMs: number): number {
  return stallThresholdMs(tokenTimeoutMs) / 2
}

export class StallWatch {
  readonly thresholdMs: number
  readonly stalls: Stall[] = []
  count = 0
  /** The duration of the current stall at the last check; 0 if the executive is running. */
  stalledMs = 0
  #lastBeat: number
  #lastMove: number
  #stalled = false

  constructor(thresholdMs: number, now: number, beat: number) {
    this.thresholdMs = thresholdMs
    this.#lastMove = now
    this.#lastBeat = beat
  }

  /** Checks the heartbeat. Call this a few times per threshold period. */
  observe(now: number, beat: number): StallReport | undefined {
    const stillMs = now - this.#lastMove
    this.stalledMs = beat === this.#lastBeat && stillMs > this.thresholdMs ? stillMs : 0
    if (beat !== this.#lastBeat) {
      this.#lastBeat = beat
      this.#lastMove = now
      if (!this.#stalled) return undefined
      this.#stalled = false
      const stall = this.stalls[0]
      if (stall !== undefined) stall.forMs = stillMs
      return { kind: 'resumed', afterMs: stillMs }
    }
    if (this.#stalled || stillMs <= this.thresholdMs) return undefined
    this.#stalled = true
    this.count++
    this.stalls.unshift({ at: now, forMs: stillMs })
    if (this.stalls.length > STALLS_KEPT) this.stalls.pop()
    return { kind: 'stalled', forMs: stillMs }
  }
}
