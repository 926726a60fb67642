// Shares the application's event loop among the replicas of a node. In: work that is done in steps. Out: those steps, a
// short slice in each turn of the loop, in which the waiting work takes turns. A slice grows with the application's own
// turns, because a busy application would otherwise starve its replicas.

import type { Timers } from './timers.js'

const SLICE_MS_MIN = 2
const SLICE_MS_MAX = 12
/** The length of a slice, relative to the application's time since the last one. */
const SHARE_OF_WAIT = 1 / 8
/** A backlog that lasts this many turns may take as much time as the application. */
const BACKLOG_TURNS = 32
const LAST_WAIT_WEIGHT = 1 / 8
/** Ends a slice on a clock that does not advance, such as a test's. */
const STEPS_MAX = 512

/** The time of all slices on this thread. If they took each other for the application, all would grow to the limit. */
let slicedMs = 0

/** Returns true if more steps remain. It must not throw. */
type Step = () => boolean

/** How long work may run that last yielded `waitedMs` ago. */
export function sliceMsAfter(waitedMs: number): number {
  return Math.min(Math.max(SLICE_MS_MIN, waitedMs * SHARE_OF_WAIT), SLICE_MS_MAX)
}

export class TimeSlices {
  readonly #clock: Pick<Timers, 'now'>
  readonly #waiting: Step[] = []
  #busyTurns = 0
  /** A moving average, so that a single pause, such as a garbage collection, is not followed by a long slice. */
  #usualWaitMs = 0
  /** The time of the work that has started at once since the last slice. */
  #directMs = 0

  constructor(clock: Pick<Timers, 'now'>) {
    this.#clock = clock
  }

  /** Starts at once, or in the next slice if others have used this one. Returns true if steps are left for later. */
  run(step: Step): boolean {
    const before = slicedMs
    const remains = this.#waiting.length > 0 || this.#runFor(SLICE_MS_MIN, step)
    this.#directMs += slicedMs - before
    if (remains) this.defer(step)
    // Many short runs must not add up to a long turn, so the next ones wait behind an empty step.
    else if (this.#directMs >= SLICE_MS_MIN) this.defer(() => false)
    return remains
  }

  defer(step: Step): void {
    if (this.#waiting.push(step) > 1) return
    const yieldedAt = this.#clock.now() - slicedMs
    setImmediate(() => this.#runSlice(this.#clock.now() - slicedMs - yieldedAt))
  }

  #runSlice(waitedMs: number): void {
    const steps = this.#waiting.splice(0)
    this.#usualWaitMs += (waitedMs - this.#usualWaitMs) * LAST_WAIT_WEIGHT
    const backlogMs = this.#busyTurns < BACKLOG_TURNS ? 0 : Math.min(waitedMs, this.#usualWaitMs, SLICE_MS_MAX)
    const sliceMs = Math.max(sliceMsAfter(waitedMs), backlogMs)
    const partMs = sliceMs / steps.length
    const until = slicedMs + sliceMs
    const skipped: Step[] = []
    const unfinished: Step[] = []
    for (const step of steps) {
      // One step of code that runs for the first time can take the whole slice.
      if (slicedMs >= until) skipped.push(step)
      else if (this.#runFor(partMs, step)) unfinished.push(step)
    }
    unfinished.unshift(...skipped)
    this.#directMs = 0
    this.#busyTurns = unfinished.length > 0 ? this.#busyTurns + 1 : 0
    for (const step of unfinished) this.defer(step)
  }

  #runFor(ms: number, step: Step): boolean {
    const began = this.#clock.now()
    let remains = step()
    for (let steps = 1; remains && steps < STEPS_MAX && this.#clock.now() < began + ms; steps++) remains = step()
    slicedMs += this.#clock.now() - began
    return remains
  }
}
