// The timers of all nodes of a test cluster. In: timers to set, and time to pass. Out: calls of those that are due.
// It never moves by itself; scheduler.ts decides when time passes.

import type { Timer } from '../library/core/timers.js'

/** As in Node.js. A timer that sets itself again at once can therefore not stop the clock. */
const MIN_DELAY_MS = 1

interface PendingTimer {
  readonly dueMs: number
  readonly act: () => void
}

export class VirtualClock {
  #nowMs = 0
  /** The next timer is last. Timers with the same deadline fire in the order in which they were set. */
  readonly #pending: PendingTimer[] = []

  get nowMs(): number {
    return this.#nowMs
  }

  /** Infinity without a timer. */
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

  /** `ms` must not be after `nextDueMs`. */
  moveTo(ms: number): void {
    this.#nowMs = ms
    while (this.nextDueMs <= ms) this.#pending.pop()?.act()
  }
}
