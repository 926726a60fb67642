// The timer delay of the main thread. Two histograms are reset in turn, and the older one is read, so that a reading
// always covers the last one to two minutes.

import { type IntervalHistogram, monitorEventLoopDelay } from 'node:perf_hooks'

/** The period of the sampling timer. The histograms record the actual time between two of its expirations. */
export const RESOLUTION_MS = 20
export const TURN_MS = 60_000

type Histogram = Pick<IntervalHistogram, 'enable' | 'disable' | 'percentile' | 'reset'>

export class LoopDelay {
  #older: Histogram
  #newer: Histogram
  readonly #timer: NodeJS.Timeout

  constructor(create: () => Histogram = () => monitorEventLoopDelay({ resolution: RESOLUTION_MS })) {
    this.#older = create()
    this.#newer = create()
    this.#older.enable()
    this.#newer.enable()
    this.#timer = setInterval(() => this.#turn(), TURN_MS)
    this.#timer.unref()
  }

  get p99Ms(): number {
    return Math.max(0, this.#older.percentile(99) / 1e6 - RESOLUTION_MS)
  }

  close(): void {
    clearInterval(this.#timer)
    this.#older.disable()
    this.#newer.disable()
  }

  #turn(): void {
    this.#older.reset()
    const older = this.#newer
    this.#newer = this.#older
    this.#older = older
  }
}
