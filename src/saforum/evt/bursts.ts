// Extra room in the backlog of a subscriber that the coordination server serves (spec: sa-calls 3). One commit can
// deliver more than a full backlog before even an idle subscriber can take any of it. In: the sizes of arriving events.
// Out: by how many events the backlog may exceed its limit.

const BURST_BYTES = 16 << 20
/** An estimate of the memory of a queued event without patterns and data. */
const DELIVERY_BYTES = 512

export class BurstAllowance {
  /** Counts events that arrive together as one, for a subscriber that cannot report when it waits in `select`. */
  absorbsBursts = false
  #blockingBytesLeft = 0
  #absorbed = { count: 0, bytes: 0 }
  #isInBurst = false

  /** Called when a blocking dispatch has emptied the backlog. */
  caughtUp(): void {
    this.#blockingBytesLeft = BURST_BYTES
  }

  /** Counts an event that finds `queued` others in the backlog, and returns the extra room. */
  admit(bytes: number, queued: number): number {
    if (this.absorbsBursts) this.#absorb(DELIVERY_BYTES + bytes, queued)
    if (this.#blockingBytesLeft > 0) this.#blockingBytesLeft -= DELIVERY_BYTES + bytes
    return this.#blockingBytesLeft > 0 ? Number.POSITIVE_INFINITY : this.#absorbed.count
  }

  #absorb(bytes: number, queued: number): void {
    if (queued === 0) this.#absorbed = { count: 0, bytes: 0 }
    this.#absorbed.bytes += bytes
    if (this.#absorbed.bytes > BURST_BYTES) this.#absorbed.count = 0
    else if (this.#isInBurst) this.#absorbed.count++
    else {
      this.#isInBurst = true
      setImmediate(() => {
        this.#isInBurst = false
      })
    }
  }
}
