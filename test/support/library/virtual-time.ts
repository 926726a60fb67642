// Time that a test moves. While it is installed, the timers and clocks of this process are the test's, so that a
// history of years takes seconds, and a seed gives the same history on every machine. `setImmediate` stays as it is.

interface VirtualTimer {
  readonly act: () => void
  readonly everyMs: number | undefined
  at: number
  isOver: boolean
  unref(): VirtualTimer
  ref(): VirtualTimer
}

const REAL = {
  setTimeout: globalThis.setTimeout,
  setInterval: globalThis.setInterval,
  clearTimeout: globalThis.clearTimeout,
  clearInterval: globalThis.clearInterval,
  dateNow: Date.now,
  now: performance.now,
}

export class VirtualTime {
  now = 0
  #timers: VirtualTimer[] = []
  /** The wall clock time at virtual time 0. */
  readonly #startMs: number

  constructor(startMs = Date.UTC(2026, 0, 1)) {
    this.#startMs = startMs
  }

  install(): void {
    const start = (act: () => void, ms: number, everyMs?: number): VirtualTimer => {
      const timer: VirtualTimer = {
        act,
        everyMs,
        at: this.now + Math.max(1, ms),
        isOver: false,
        unref: () => timer,
        ref: () => timer,
      }
      this.#timers.push(timer)
      return timer
    }
    const stop = (timer: VirtualTimer | undefined) => {
      if (timer !== undefined) timer.isOver = true
    }
    Object.assign(globalThis, {
      setTimeout: (act: () => void, ms = 1) => start(act, ms),
      setInterval: (act: () => void, ms = 1) => start(act, ms, ms),
      clearTimeout: stop,
      clearInterval: stop,
    })
    Date.now = () => this.#startMs + Math.floor(this.now)
    performance.now = () => this.now
  }

  uninstall(): void {
    const { dateNow, now, ...timers } = REAL
    Object.assign(globalThis, timers)
    Date.now = dateNow
    performance.now = now
    this.#timers = []
  }

  /** Advances the clock, firing due timers in order. */
  advance(ms: number): void {
    const until = this.now + ms
    for (;;) {
      let next: VirtualTimer | undefined
      let live = 0
      for (const timer of this.#timers) {
        if (timer.isOver) continue
        this.#timers[live++] = timer
        if (timer.at <= until && (next === undefined || timer.at < next.at)) next = timer
      }
      this.#timers.length = live
      if (next === undefined) break
      this.now = next.at
      if (next.everyMs === undefined) next.isOver = true
      else next.at += Math.max(1, next.everyMs)
      next.act()
    }
    this.now = until
  }
}
