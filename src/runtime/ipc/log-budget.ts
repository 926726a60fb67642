// Prevents clients from flooding the log: passes a limited number of lines per second, and reports how many were
// suppressed. In: lines, the time. Out: lines.

import type { LogLevel } from '../../base/log-types.js'

/** The log budget: enough for real problems, but not for a client that retries in a tight loop. */
export const LINES_PER_SECOND = 50
const WINDOW_MS = 1000

export class LogBudget {
  readonly #log: (level: LogLevel, message: string) => void
  #windowEnd = Number.NEGATIVE_INFINITY
  #written = 0
  #suppressed = 0

  constructor(log: (level: LogLevel, message: string) => void) {
    this.#log = log
  }

  write(now: number, level: LogLevel, message: string): void {
    if (now >= this.#windowEnd) {
      const suppressed = this.#suppressed
      this.#windowEnd = now + WINDOW_MS
      this.#written = 0
      this.#suppressed = 0
      if (suppressed > 0) this.#log('warning', `Messages about clients were suppressed. suppressed=${suppressed}`)
    }
    if (this.#written === LINES_PER_SECOND) {
      this.#suppressed++
      return
    }
    this.#written++
    this.#log(level, message)
  }
}
