// The leases of forwarded lock sessions (spec: sa-calls 8). A frozen server cannot report a lost lock, so its client
// watches the time itself. In: `validMs` of the server's events. Out: the expiry.

import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Timer, Timers } from '../../core/timers.js'

/** A timer that is later than this shows that the process was paused, perhaps together with the server. */
const STALL_MS = 250
/** The time that the server then has to report. */
const GRACE_MS = 2000

export class LockLeases {
  readonly #timers: Timers
  readonly #expired: (handle: bigint) => void
  readonly #running = new Map<bigint, Timer>()

  constructor(timers: Timers, expired: (handle: bigint) => void) {
    this.#timers = timers
    this.#expired = expired
  }

  /** `validMs` is 0 if the session holds no lock. */
  renew(handle: bigint, validMs: number, allowsGrace = true): void {
    this.#running.get(handle)?.cancel()
    this.#running.delete(handle)
    if (validMs === 0) return
    const end = this.#timers.now() + validMs
    const timer = this.#timers.after(validMs, async () => {
      // An event may be waiting to be read.
      await nextTurn()
      if (this.#running.get(handle) !== timer) return
      this.#running.delete(handle)
      if (allowsGrace && this.#timers.now() > end + STALL_MS) this.renew(handle, GRACE_MS, false)
      else this.#expired(handle)
    })
    timer.unref()
    this.#running.set(handle, timer)
  }
}
