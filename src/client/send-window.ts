// How much a client may have in flight to one service on one connection. In: replies, and the advice of an overloaded
// server. Out: whether to send another call. The rest waits in the client, where it costs the servers no memory, delays
// no heartbeat, and can fail with a known result.

import type { Timers } from '../connection/core/timers.js'
import { START_CALLS } from '../coordination/sessions/protocol.js'

/** Twice what a server executes at once. More would only make it stop reading, which delays renewals. */
export const WINDOW_BYTES = 1 << 20
/** The bytes start low too: many clients may send before the first advice arrives. */
const START_BYTES = 64 << 10
/** Advice expires unless the server repeats it. */
const ADVICE_MS = 1000

export class SendWindow {
  /** The size of the requests in flight. */
  bytes = 0
  readonly #timers: Timers
  #calls = START_CALLS
  #bytesMax = START_BYTES
  #advisedAt = Number.NEGATIVE_INFINITY

  constructor(timers: Timers) {
    this.#timers = timers
  }

  get isOverloaded(): boolean {
    return this.#timers.now() - this.#advisedAt < ADVICE_MS
  }

  hasRoom(callsInFlight: number): boolean {
    return callsInFlight === 0 || (callsInFlight < this.#calls && this.bytes < this.#bytesMax)
  }

  advise(calls: number): void {
    this.#calls = calls
    this.#advisedAt = this.#timers.now()
  }

  replied(requestBytes: number): void {
    this.bytes -= requestBytes
    if (this.isOverloaded) return
    this.#calls++
    this.#bytesMax = Math.min(this.#bytesMax + requestBytes, WINDOW_BYTES)
  }

  /** Call it periodically: a window that is not used says nothing about what the server can take. */
  shrinkTo(pendingCalls: number): void {
    if (pendingCalls === 0) this.#bytesMax = START_BYTES
    if (!this.isOverloaded) this.#calls = Math.max(START_CALLS, Math.min(this.#calls, 2 * pendingCalls))
  }
}
