// This process's clock for the time of a service (../state/service-time.ts). It runs at the rate of the monotonic
// clock, and every reading of another replica is a lower bound. In: readings. Out: the service time now.

import type { Timers } from '../../core/timers.js'

export class ServiceClock {
  /** A recent reading has arrived. Readings from a log or a snapshot may be old. */
  isKnown = false
  readonly #timers: Timers
  #offsetMicros = Number.NEGATIVE_INFINITY

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /** In microseconds. */
  now(): number | undefined {
    return this.isKnown ? this.lowerBound() : undefined
  }

  /** 0 without any reading. */
  lowerBound(): number {
    return Math.max(0, Math.floor(this.#timers.now() * 1000 + this.#offsetMicros))
  }

  reset(): void {
    this.isKnown = false
    this.#offsetMicros = Number.NEGATIVE_INFINITY
  }

  observe(micros: number): void {
    this.#offsetMicros = Math.max(this.#offsetMicros, micros - this.#timers.now() * 1000)
  }
}
