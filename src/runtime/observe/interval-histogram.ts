// A histogram of times since the start, such as the time between token visits or the delay of a timer. Adding a time
// costs one comparison per bucket and allocates nothing.

/** Upper edges of the buckets, ms; longer times count in one more bucket. */
export const INTERVAL_EDGES_MS = [0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500] as const

export class IntervalHistogram {
  /** One count per edge, and one for longer times. */
  readonly counts = new Float64Array(INTERVAL_EDGES_MS.length + 1)
  sumMs = 0
  #last = Number.NaN

  /** Adds the time since the previous call. */
  mark(now: number): void {
    const interval = now - this.#last
    this.#last = now
    if (interval >= 0) this.add(interval)
  }

  add(ms: number): void {
    this.sumMs += ms
    let bucket = 0
    while (bucket < INTERVAL_EDGES_MS.length && ms > INTERVAL_EDGES_MS[bucket]!) bucket++
    this.counts[bucket]!++
  }
}
