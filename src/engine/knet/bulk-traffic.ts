// Estimates whether bulk data may be queued in the network, by passing this node's traffic through a model of a slow
// link. In: the sizes of sent and received packets. Out: whether loss or silence may be due to a full queue.

/** The rate of the model: 10 Mbit/s. */
const BYTES_PER_MS = 1250
/** Tokens and other small packets wait for replies, so they cannot fill a queue. */
const SMALL_BYTES = 400
/** A shorter queue is harmless, and a longer one would make the link time out. */
const QUEUE_MIN_MS = 20
const QUEUE_MAX_MS = 2000

export class BulkTraffic {
  #drainedAt = Number.NEGATIVE_INFINITY

  add(now: number, bytes: number, copies: number): void {
    if (bytes <= SMALL_BYTES) return
    this.#drainedAt = Math.min(now + QUEUE_MAX_MS, Math.max(now, this.#drainedAt) + (bytes * copies) / BYTES_PER_MS)
  }

  mayBeQueued(now: number): boolean {
    return this.#drainedAt - now > QUEUE_MIN_MS
  }
}
