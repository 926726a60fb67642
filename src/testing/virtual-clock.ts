// The timers of all nodes of a test cluster. In: timers to set, and time to pass. Out: calls of those that are due.
// It never moves by itself; scheduler.ts decides when time passes.

import type { Timer } from '../connection/core/timers.js'

/** The minimum delay, as in Node.js. It keeps a timer that re-arms itself immediately from stopping the clock. */
const MIN_DELAY_MS = 1

interface PendingTimer {
  readonly dueMs: number
  readonly act: () => void
}

export class VirtualClock {
  #nowMs = 0
  /**
   * The pending timers, with the next one last. Timers with the same deadline fire in the order in which they were set.
   */
  readonly #pending: PendingTimer[] = []

  get nowMs(): number {
    return this.#nowMs
  }

  /** The deadline of the next timer, or Infinity if there is none. */
  get nextDueMs(): number {
    return this.#pending.at(-1)?.dueMs ?? Number.POSITIVE_INFINITY
  }

  after(ms: number, act: () => void): Timer {
    const pending = this.#pending
    const entry: PendingTimer = { dueMs: this.#nowMs + (ms >= MIN_DELAY_MS ? Math.ceil(ms) : MIN_DELAY_MS), act }
    pending.splice(pending.findLastIndex(({ dueMs }) => dueMs > entry.dueMs) + 1, 0, entry)
    const timer: Timer = {
      cancel: () => {
        const index = pending.lastIndexOf(entry)
        if (index >= 0) pending.splice(index, 1)
      },
      unref: () => timer,
    }
    return timer
  }

  /** Moves the clock to `ms` and fires the due timers. `ms` must not be after `nextDueMs`. */
  moveTo(ms: number): void {
    this.#nowMs = ms
    while (this.nextDueMs <= ms) this.#pending.pop()?.act()
  }
}
