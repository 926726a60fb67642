// The clocks and timers of one cluster handle. The library reads the time only through `cluster.context.timers`, so
// that a test cluster can run it on a virtual clock without replacing any global.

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
    this.#timeout = setTimeout(act, ms)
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
  pause: ms => new Promise(resolve => setTimeout(resolve, ms)),
}
