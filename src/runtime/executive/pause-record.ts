// The last time that a node did not run for a token timeout. The application's thread can read it right after a
// freeze, before the node's thread or any timer has run, and so tell a frozen process from a busy event loop.

import { hostClockMs } from './host-clock.js'

const Slot = { RAN_AT: 0, PAUSE_MS: 1, RESUMED_AT: 2 } as const

export class PauseRecord {
  readonly #tokenTimeoutMs: number
  readonly #slots: BigInt64Array

  /** Both threads pass the same memory. */
  constructor(tokenTimeoutMs: number, slots: BigInt64Array = new BigInt64Array(3)) {
    this.#tokenTimeoutMs = tokenTimeoutMs
    this.#slots = slots
  }

  /** Records that the node runs. Call it several times in a token timeout. */
  mark(): void {
    const now = hostClockMs()
    const pauseMs = this.#currentPauseMs(now)
    if (pauseMs > 0) {
      this.#store(Slot.PAUSE_MS, pauseMs)
      this.#store(Slot.RESUMED_AT, now)
    }
    // This comes last, so that a reader finds the pause either in progress or recorded.
    this.#store(Slot.RAN_AT, now)
  }

  /** The length of a pause that overlaps the last `periodMs`; otherwise 0. */
  pauseWithin(periodMs: number): number {
    const now = hostClockMs()
    const currentMs = this.#currentPauseMs(now)
    return Math.max(currentMs, now - this.#load(Slot.RESUMED_AT) < periodMs ? this.#load(Slot.PAUSE_MS) : 0)
  }

  #currentPauseMs(now: number): number {
    const ranAt = this.#load(Slot.RAN_AT)
    return ranAt > 0 && now - ranAt > this.#tokenTimeoutMs ? now - ranAt : 0
  }

  #load(slot: number): number {
    return Number(Atomics.load(this.#slots, slot))
  }

  #store(slot: number, ms: number): void {
    Atomics.store(this.#slots, slot, BigInt(Math.floor(ms)))
  }
}
