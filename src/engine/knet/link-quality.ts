// What pings have shown about one link, and the verdicts of link-selection.ts on it. In: the outcome and round-trip
// time of each ping. Out: counts for comparison with the peer's other links.

import type { LinkAvoided } from './types.js'

/** A longer run of lost pings is an outage. Only its start counts, which alone does not make a link lossy. */
export const RUN_COUNTED = 4
const PEAK_HALF_LIFE_MS = 500

export class LinkQuality {
  /** The pings of the current survey. */
  answered = 0
  lost = 0
  lostAt = Number.NEGATIVE_INFINITY
  /** The longest recent round trip. */
  peakMs = 0
  isLossy = false
  /** The share of lost pings, in thousandths, in the last survey that found the link lossy. */
  loss = 0
  /** How long a lossy link must be free of loss before it is surveyed again. */
  holdMs = 0
  recoveredAt = Number.NEGATIVE_INFINITY
  /** When another link answered while an older ping on this one had no pong; Infinity after any pong. */
  overtakenAt = Number.POSITIVE_INFINITY
  /** When the link was last found silent, while it is avoided for that. */
  silentAt: number | undefined
  #lostInRow = 0
  #shortestMs = Number.POSITIVE_INFINITY
  #measuredAt = Number.NEGATIVE_INFINITY

  get verdict(): LinkAvoided | undefined {
    if (this.silentAt !== undefined) return 'silent'
    return this.isLossy ? 'lossy' : undefined
  }

  /** The longest time that a recent ping has spent in queues. */
  get queuedMs(): number {
    return Math.max(0, this.peakMs - this.#shortestMs)
  }

  measured(now: number, roundTripMs: number): void {
    this.peakMs = Math.max(roundTripMs, this.peakMs * 0.5 ** ((now - this.#measuredAt) / PEAK_HALF_LIFE_MS))
    this.#shortestMs = Math.min(this.#shortestMs, roundTripMs)
    this.#measuredAt = now
    this.overtakenAt = Number.POSITIVE_INFINITY
  }

  count(now: number, isLost: boolean): void {
    this.#lostInRow = isLost ? this.#lostInRow + 1 : 0
    if (isLost) this.lostAt = now
    else this.answered++
    if (isLost && /* rule: outage-is-not-loss */ this.#lostInRow <= RUN_COUNTED) this.lost++
  }

  resetCounts(): void {
    this.answered = 0
    this.lost = 0
  }

  /** A lossy link keeps its verdict, because heavy loss can take it down. */
  wentDown(): void {
    this.resetCounts()
    this.silentAt = undefined
    this.overtakenAt = Number.POSITIVE_INFINITY
  }
}
