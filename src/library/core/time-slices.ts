// Shares the application's event loop among the replicas of a node. In: work that is done in steps. Out: those steps, a
// short slice in each turn of the loop, round-robin. A slice grows with the application's own turns, because a busy
// application would otherwise starve its replicas.

import { Fifo } from '../../base/fifo.js'
import type { Timers } from './timers.js'

const SLICE_MS_MIN = 2
const SLICE_MS_MAX = 20
/** The length of a slice, relative to the time since the last one. */
const SHARE_OF_WAIT = 1 / 4

/** Returns true if more steps remain. It must not throw. */
type Step = () => boolean

export class TimeSlices {
  readonly #clock: Pick<Timers, 'now'>
  readonly #waiting = new Fifo<Step>()
  #isScheduled = false

  constructor(clock: Pick<Timers, 'now'>) {
    this.#clock = clock
  }

  /** Starts at once, unless other work waits. Returns true if steps are left for later turns. */
  run(step: Step): boolean {
    const remains = this.#waiting.length > 0 || this.#runUntil(this.#clock.now() + SLICE_MS_MIN, step)
    if (remains) this.defer(step)
    return remains
  }

  defer(step: Step): void {
    this.#waiting.push(step)
    this.#schedule()
  }

  #runUntil(until: number, step: Step): boolean {
    while (step()) if (this.#clock.now() >= until) return true
    return false
  }

  #schedule(): void {
    if (this.#isScheduled || this.#waiting.length === 0) return
    this.#isScheduled = true
    const yieldedAt = this.#clock.now()
    setImmediate(() => {
      const now = this.#clock.now()
      const until = now + Math.min(Math.max(SLICE_MS_MIN, (now - yieldedAt) * SHARE_OF_WAIT), SLICE_MS_MAX)
      do {
        const step = this.#waiting.shift()!
        if (this.#runUntil(until, step)) this.#waiting.push(step)
      } while (this.#waiting.length > 0 && this.#clock.now() < until)
      this.#isScheduled = false
      this.#schedule()
    })
  }
}
