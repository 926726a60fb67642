// Real timers on a clock that a test can move forward, for clusters that also use real sockets.

import { SYSTEM_TIMERS, type Timer, type Timers } from '../../../src/connection/core/timers.js'

/** Short enough that the library does not take a step for a stall. */
const STEP_MS = 50

export class SkippingTimers implements Timers {
  /** When each pending timer is due. */
  readonly #pending = new Map<() => void, number>()
  #skippedMs = 0

  now(): number {
    return SYSTEM_TIMERS.now() + this.#skippedMs
  }

  timeOfDay(): number {
    return SYSTEM_TIMERS.timeOfDay() + this.#skippedMs
  }

  after(ms: number, act: () => void): Timer {
    const fire = (): void => {
      timer.cancel()
      act()
    }
    const real = SYSTEM_TIMERS.after(ms, fire)
    const timer: Timer = {
      cancel: () => {
        real.cancel()
        this.#pending.delete(fire)
      },
      unref: () => {
        real.unref()
        return timer
      },
    }
    this.#pending.set(fire, this.now() + ms)
    return timer
  }

  pause(ms: number): Promise<void> {
    return new Promise(resolve => this.after(ms, resolve))
  }

  /** Moves the clock by one step, and runs the timers that are due. */
  skip(): void {
    this.#skippedMs += STEP_MS
    for (const [fire, dueAt] of [...this.#pending].sort((a, b) => a[1] - b[1]))
      if (dueAt <= this.now() && this.#pending.has(fire)) fire()
  }
}
