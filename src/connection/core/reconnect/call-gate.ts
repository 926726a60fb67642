// Holds back the calls that an application makes during an outage, before anything is sent. In: the start and the end
// of the outage. Out: the calls in their order, or an error that says that the call had no effect.

import { Errno } from '../../../base/sys/errno.js'
import { ConnectionError, QueueFullError } from '../errors.js'
import type { Timer, Timers } from '../timers.js'

/** The same limits as for the calls that wait for a busy daemon. */
export const WAITING_CALLS_MAX = 65_536
export const WAITING_BYTES_MAX = 256 << 20
/** The longest timer of Node.js, 24 days. A longer timeout is treated as infinite. */
const MAX_TIMER_MS = 2 ** 31 - 1

interface WaitingCall {
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
  readonly timer: Timer | undefined
}

/** The error for a call that an outage has kept from being sent. */
export function unsentError(reason: string): ConnectionError {
  const error = new ConnectionError(Errno.EAGAIN, `${reason}; the call was not sent`)
  error.applied = 'no'
  return error
}

export class CallGate {
  /** Why calls wait. Undefined while they pass. */
  reason: string | undefined
  readonly #timers: Timers
  readonly #timeoutMs: number
  readonly #calls = new Set<WaitingCall>()
  #bytes = 0

  constructor(timers: Timers, timeoutMs: number) {
    this.#timers = timers
    this.#timeoutMs = timeoutMs
  }

  /** Resolves when the gate is open. Rejects with ConnectionError after the timeout, or with QueueFullError. */
  pass(bytes = 0): Promise<void> {
    if (this.reason === undefined) return Promise.resolve()
    if (this.#calls.size >= WAITING_CALLS_MAX || this.#bytes >= WAITING_BYTES_MAX) {
      return Promise.reject(new QueueFullError())
    }
    return new Promise((resolve, reject) => {
      const expire = (): void => {
        this.#calls.delete(call)
        this.#bytes -= bytes
        reject(unsentError(`there was no reconnection within ${this.#timeoutMs} ms: ${this.reason}`))
      }
      const timer = this.#timeoutMs > MAX_TIMER_MS ? undefined : this.#timers.after(this.#timeoutMs, expire)
      const call: WaitingCall = { resolve, reject, timer }
      this.#calls.add(call)
      this.#bytes += bytes
    })
  }

  /** Lets the waiting calls continue, or rejects them with `error`. */
  open(error?: Error): void {
    this.reason = undefined
    this.#bytes = 0
    for (const { resolve, reject, timer } of this.#calls) {
      timer?.cancel()
      if (error === undefined) resolve()
      else reject(error)
    }
    this.#calls.clear()
  }
}
