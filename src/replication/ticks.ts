// The one timer that all replicas of a cluster handle share for their work of each second, so that an idle replica
// costs no wake-up of its own. In: listeners. Out: a call of each, once per interval. A listener's first call may come
// at any time within the first interval.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { invokeCallback } from '../connection/core/callbacks.js'
import type { Timer, Timers } from '../connection/core/timers.js'

/** A process that stalls for one to two of these intervals is excluded until it resumes. */
export const REPLICA_TICK_MS = 1000

export class ReplicaTicks {
  readonly #timers: Timers
  readonly #listeners = new Set<() => void>()
  #timer: Timer | undefined

  constructor(timers: Timers) {
    this.#timers = timers
  }

  add(listener: () => void): void {
    this.#listeners.add(listener)
    this.#timer ??= this.#next()
  }

  delete(listener: () => void): void {
    this.#listeners.delete(listener)
    if (this.#listeners.size > 0) return
    this.#timer?.cancel()
    this.#timer = undefined
  }

  #next(): Timer {
    return this.#timers.after(REPLICA_TICK_MS, () => this.#tick()).unref()
  }

  async #tick(): Promise<void> {
    this.#timer = this.#next()
    // After a busy period, confirmations may be waiting to be read.
    await nextTurn()
    for (const listener of this.#listeners) invokeCallback(listener)
  }
}
