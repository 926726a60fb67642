// The leases of forwarded lock sessions (spec: sa-calls 8). A frozen server cannot report a lost lock, so its client
// watches the time itself. In: the times in the server's events. Out: the expiry.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { LOOP_STALL_MS, type Timer, type Timers } from '../../connection/core/timers.js'

/** After a stall of this process, the server has this time to report, because it may have been paused too. */
const GRACE_MS = 500

export class LockLeases {
  readonly #timers: Timers
  readonly #expired: (handle: bigint) => void
  readonly #running = new Map<bigint, Timer>()
  /** This clock minus the server's, from the event that was read soonest. */
  #offsetMs = Number.POSITIVE_INFINITY

  constructor(timers: Timers, expired: (handle: bigint) => void) {
    this.#timers = timers
    this.#expired = expired
  }

  /** `validMs` is 0 if the session holds no lock. */
  renew(handle: bigint, sentAtMs: number, validMs: number): void {
    this.#offsetMs = Math.min(this.#offsetMs, this.#timers.now() - sentAtMs)
    this.#running.get(handle)?.cancel()
    this.#running.delete(handle)
    if (validMs > 0) this.#expireAt(handle, sentAtMs + this.#offsetMs + validMs, true)
  }

  #expireAt(handle: bigint, end: number, allowsGrace: boolean): void {
    const timer = this.#timers.after(Math.max(0, Math.ceil(end - this.#timers.now())), async () => {
      // An event may be waiting to be read.
      await nextTurn()
      if (this.#running.get(handle) !== timer) return
      this.#running.delete(handle)
      const now = this.#timers.now()
      if (allowsGrace && now > end + LOOP_STALL_MS) this.#expireAt(handle, now + GRACE_MS, false)
      else this.#expired(handle)
    })
    timer.unref()
    this.#running.set(handle, timer)
  }
}
