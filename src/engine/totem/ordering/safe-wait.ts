// Decides when unsafe messages need the token of an idle ring to rotate. In: the receive log, the safe line, and
// clients that wait. Out: a request for the token, or the start of a timeout.
//
// Without the fast path, only rotations make a message safe, so a waiting client needs them at once. With it,
// acknowledgements do, and the token is needed only when the oldest unsafe message has waited for a timeout.

import { Fifo } from '../../../base/fifo.js'
import type { RingEnvironment } from '../environment.js'
import { NOT_WAITING } from '../timers.js'
import type { ReceiveLog } from './receive-log.js'
import type { SafeLine } from './safe-line.js'

interface Arrival {
  /** The highest position in the total order that had been seen at that time. */
  readonly position: number
  readonly at: number
}

export class SafeWait {
  readonly #environment: RingEnvironment
  readonly #log: ReceiveLog
  readonly #safe: SafeLine
  /** The unsafe messages, oldest first. Empty without the fast path. */
  readonly #arrivals = new Fifo<Arrival>()
  #lastPosition = 0
  #watchedPosition = 0

  constructor(environment: RingEnvironment, log: ReceiveLog, safe: SafeLine) {
    this.#environment = environment
    this.#log = log
    this.#safe = safe
  }

  /** A client waits for all messages so far. Returns the position of the last one. */
  watch(): number {
    this.#watchedPosition = this.#safe.positionOf(this.#log.high)
    return this.#watchedPosition
  }

  needsTokenNow(isFastPathOn: boolean): boolean {
    const safe = this.#safe
    if (isFastPathOn || safe.seq === this.#log.highDelivered) return false
    return safe.position < this.#watchedPosition || this.#environment.upper.awaitsSafe?.() === true
  }

  /** Returns the start of the timeout, or NOT_WAITING. Call it after each event that may bring a message. */
  review(isFastPathOn: boolean): number {
    const arrivals = this.#arrivals
    const safe = this.#safe
    const over = isFastPathOn ? safe.position : Number.POSITIVE_INFINITY
    while (arrivals.length > 0 && arrivals.peek()!.position <= over) arrivals.shift()
    if (!isFastPathOn) return NOT_WAITING
    const position = safe.positionOf(this.#log.high)
    // rule: safe-timeout-runs-from-arrival
    const known = arrivals.length > 0 ? this.#lastPosition : safe.position
    if (position > known) arrivals.push({ position, at: this.#environment.timers.now })
    this.#lastPosition = position
    return arrivals.peek()?.at ?? NOT_WAITING
  }
}
