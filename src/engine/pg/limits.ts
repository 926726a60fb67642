// Admission control for the send queue (spec: totem 6.5, services 1.4): the slots that a message needs, reservations
// made before a request is handled, and the fill level that throttles clients. In: message sizes and queue usage. Out:
// accept or reject, and a level. The thresholds match the C engine, so clients see the same limits.

import type { FrameQueue } from './types.js'

export type QueueLevel = 'low' | 'good' | 'high' | 'critical'

/** The assumed header bytes per packet, chosen so that the slot count is never underestimated. */
const PACKET_OVERHEAD = 24

export class QueueLimits {
  readonly #queue: FrameQueue
  readonly #perPacket: number
  /** Requests of this size or more can never be sent. */
  readonly sizeLimit: number
  // The number of reserved slots. One slot is always reserved.
  #reserved = 1
  #level: QueueLevel = 'good'

  constructor(queue: FrameQueue, packetSize: number) {
    this.#queue = queue
    this.#perPacket = packetSize - PACKET_OVERHEAD
    this.sizeLimit = (queue.available() - 1) * this.#perPacket
  }

  /** Returns the number of queue slots that a message of this size needs. */
  places(bytes: number): number {
    return Math.floor(bytes / this.#perPacket) + 1
  }

  /**
   * Reserves slots for a request of this size. Returns their number, to be released after the request is handled; 0 if
   * too few are free now; or -1 if the request can never fit.
   */
  reserve(bytes: number): number {
    if (bytes >= this.sizeLimit) return -1
    const places = this.places(bytes)
    if (this.#queue.available() < this.#reserved + places) return 0
    this.#reserved += places
    return places
  }

  release(places: number): void {
    this.#reserved -= places
  }

  /** Returns the queue's fill level, with hysteresis: between two bands, the previous level is kept. */
  level(): QueueLevel {
    const used = 100 - Math.trunc(((this.#queue.available() - this.#reserved) * 100) / this.#queue.queueSize)
    if (used >= 75) this.#level = 'critical'
    else if (used > 60 && used < 70) this.#level = 'high'
    else if (used > 40 && used < 50) this.#level = 'good'
    else if (used < 30) this.#level = 'low'
    return this.#level
  }
}
