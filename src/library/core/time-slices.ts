// Shares the application's event loop among the replicas of a node. In: work that is done in steps. Out: those steps, a
// short slice in each turn of the loop, of which all waiting work gets a part. A slice grows with the application's own
// turns, because a busy application would otherwise starve its replicas.

import type { Timers } from './timers.js'

const SLICE_MS_MIN = 2
const SLICE_MS_MAX = 12
/** The length of a slice, relative to the time since the last one. */
const SHARE_OF_WAIT = 1 / 8
/** A backlog that lasts this many turns may take as much time as the application. */
const BACKLOG_TURNS = 32
/** Ends a slice on a clock that does not advance, such as a test's. */
const STEPS_MAX = 512

/** Returns true if more steps remain. It must not throw. */
type Step = () => boolean

/** How long work may run that last yielded `waitedMs` ago. */
export function sliceMsAfter(waitedMs: number, share = SHARE_OF_WAIT): number {
  return Math.min(Math.max(SLICE_MS_MIN, waitedMs * share), SLICE_MS_MAX)
}

export class TimeSlices {
  readonly #clock: Pick<Timers, 'now'>
  readonly #waiting: Step[] = []
  #busyTurns = 0

  constructor(clock: Pick<Timers, 'now'>) {
    this.#clock = clock
  }

  get hasBacklog(): boolean {
    return this.#waiting.length > 0
  }

  /** Starts at once, or in the next slice if other work waits. Returns true if steps are left for later. */
  run(step: Step): boolean {
    const remains = this.hasBacklog || this.#runFor(SLICE_MS_MIN, step)
    if (remains) this.defer(step)
    return remains
  }

  defer(step: Step): void {
    if (this.#waiting.push(step) > 1) return
    const yieldedAt = this.#clock.now()
    setImmediate(() => this.#runSlice(this.#clock.now() - yieldedAt))
  }

  #runSlice(waitedMs: number): void {
    const steps = this.#waiting.splice(0)
    const sliceMs = sliceMsAfter(waitedMs, this.#busyTurns < BACKLOG_TURNS ? SHARE_OF_WAIT : 1)
    const unfinished = steps.filter(step => this.#runFor(sliceMs / steps.length, step))
    this.#busyTurns = unfinished.length > 0 ? this.#busyTurns + 1 : 0
    for (const step of unfinished) this.defer(step)
  }

  #runFor(ms: number, step: Step): boolean {
    const until = this.#clock.now() + ms
    for (let steps = 1; step(); steps++) if (steps === STEPS_MAX || this.#clock.now() >= until) return true
    return false
  }
}
