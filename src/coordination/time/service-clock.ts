// This process's clock for the time of a service (./service-time.ts). It runs at the rate of the monotonic
// clock, and every reading of another replica is a lower bound. In: readings. Out: the service time now.

import type { Timers } from '../../connection/core/timers.js'

export class ServiceClock {
  /** True once a recent reading has arrived. Readings from a log or a snapshot may be stale. */
  isKnown = false
  readonly #timers: Timers
  #offsetMicros = Number.NEGATIVE_INFINITY

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /** The service time in microseconds, or undefined while it is not known. */
  now(): number | undefined {
    return this.isKnown ? this.lowerBound() : undefined
  }

  /** A lower bound of the service time in microseconds; 0 before the first reading. */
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
