// Records when the host failed to schedule the engine in time, as stats.schedmiss.* (spec: services 7.6, config 14.5).
// In: periodic calls with the time, and the token timeout. Out: log lines, and the last ten misses in the statistics
// map.

import type { LogSink } from '../../../base/log-types.js'
import type { StatsMap } from './stats-map.js'

/** The number of scheduling misses that are kept. */
export const SCHEDULE_MISSES_MAX = 10
/** The number of scheduling checks per token timeout. */
const LOOKS_PER_TOKEN = 3
/** A gap between checks that exceeds this fraction of the token timeout counts as a scheduling miss. */
const MISS_SHARE = 0.8

interface Miss {
  readonly timestampMs: number
  readonly delayMs: number
}

export interface ScheduleMissesOptions {
  readonly map: StatsMap
  readonly log: LogSink
  readonly tokenTimeoutMs: () => number
  /** Returns the wall-clock time, in ms since 1970. */
  readonly timeOfDay: () => number
  /** Called at each check with the check's lateness in ms. */
  readonly late?: ((ms: number) => void) | undefined
}

export class ScheduleMisses {
  readonly #options: ScheduleMissesOptions
  /** The recorded misses, newest first. */
  readonly #misses: Miss[] = []
  #lookedAt = Number.NaN
  #lookAt = Number.NEGATIVE_INFINITY
  #threshold = 0

  constructor(options: ScheduleMissesOptions) {
    this.#options = options
    options.map.onClear('schedmiss', () => this.#clear())
  }

  nextDeadline(): number {
    return this.#lookAt
  }

  expire(now: number): void {
    if (now < this.#lookAt) return
    if (this.#lookedAt <= now) this.#options.late?.(now - this.#lookAt)
    const delay = now - this.#lookedAt
    // Use the threshold from the start of the interval, because the token timeout may have changed since.
    if (delay > this.#threshold) this.#missed(delay, this.#threshold)
    const token = this.#options.tokenTimeoutMs()
    this.#threshold = token * MISS_SHARE
    this.#lookedAt = now
    this.#lookAt = now + token / LOOKS_PER_TOKEN
  }

  #missed(delayMs: number, threshold: number): void {
    const { map, log, timeOfDay } = this.#options
    const timestampMs = Math.round(timeOfDay())
    log(
      'warning',
      'MAIN',
      `Corosync main process was not scheduled (@${timestampMs}) for ${delayMs.toFixed(4)} ms (threshold is ${threshold.toFixed(4)} ms). Consider token timeout increase.`,
    )
    const full = this.#misses.length === SCHEDULE_MISSES_MAX
    this.#misses.unshift({ timestampMs, delayMs })
    if (full) {
      this.#misses.pop()
      return
    }
    const index = this.#misses.length - 1
    map.define(keyOf(index, 'timestamp'), () => ({ type: 'u64', value: BigInt(this.#misses[index]!.timestampMs) }))
    map.define(keyOf(index, 'delay'), () => ({ type: 'flt', value: Math.fround(this.#misses[index]!.delayMs) }))
  }

  #clear(): void {
    for (let i = 0; i < this.#misses.length; i++) {
      this.#options.map.remove(keyOf(i, 'timestamp'))
      this.#options.map.remove(keyOf(i, 'delay'))
    }
    this.#misses.length = 0
  }
}

function keyOf(index: number, name: string): string {
  return `stats.schedmiss.${index}.${name}`
}
