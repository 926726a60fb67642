// The clocks and timers of one cluster handle. The library reads the time only through `cluster.context.timers`, so
// that a test cluster can run it on a virtual clock without replacing any global.

/** The longest delay that a Node.js timer supports, about 24 days. */
export const MAX_TIMER_MS = 2 ** 31 - 1
/** A timer that is later than this shows that the event loop was blocked, or the process was paused. */
export const LOOP_STALL_MS = 250

export interface Timer {
  cancel(): void
  /** The timer no longer keeps the process running. */
  unref(): Timer
}

export interface Timers {
  /** A monotonic clock, in milliseconds. */
  now(): number
  /** Milliseconds since 1970. */
  timeOfDay(): number
  /** Like `setTimeout`. */
  after(ms: number, act: () => void): Timer
  /**
   * The delay between two attempts of a call that has a time limit. A virtual clock skips it as soon as the cluster is
   * idle, so a loop without a limit must use `after`.
   */
  pause(ms: number): Promise<void>
}

class SystemTimer implements Timer {
  readonly #timeout: NodeJS.Timeout

  constructor(ms: number, act: () => void) {
    // Node.js warns of a negative delay, which a deadline in the past yields.
    this.#timeout = setTimeout(act, Math.max(0, ms))
  }

  cancel(): void {
    clearTimeout(this.#timeout)
  }

  unref(): Timer {
    this.#timeout.unref()
    return this
  }
}

export const SYSTEM_TIMERS: Timers = {
  now: () => performance.now(),
  timeOfDay: () => Date.now(),
  after: (ms, act) => new SystemTimer(ms, act),
  pause: ms => new Promise(resolve => setTimeout(resolve, Math.max(0, ms))),
}

/** Like `timers.after`, for a delay of any length. */
export function afterLongDelay(timers: Timers, ms: number, act: () => void): Pick<Timer, 'cancel'> {
  if (ms <= MAX_TIMER_MS) return timers.after(ms, act)
  const dueAt = timers.now() + ms
  let timer: Pick<Timer, 'cancel'> = timers.after(MAX_TIMER_MS, () => {
    timer = afterLongDelay(timers, Math.max(0, dueAt - timers.now()), act)
  })
  return { cancel: () => timer.cancel() }
}
