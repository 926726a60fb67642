// Delays the stop of a node's components after it has lost the majority. When the ring changes from {1, 3} to {2, 3},
// node 3 is alone for a moment. In: the rest of the lease, and whether the ring has a majority. Out: when to stop.
// Safety does not depend on this wait, because the lease expires regardless of it.

import type { Host, HostTimer } from '../host/host.js'

/** The part of the remaining lease to wait. Components need the rest to exit after SIGTERM. */
const WAIT_PART = 1 / 4
const WAIT_MAX_MS = 2000

export interface MajorityWaitOwner {
  remainingLeaseMs(): number
  /** True if the ring has a majority of the voters, even if they cannot commit yet. */
  hasMajority(): boolean
  stopComponents(): void
}

export class MajorityWait {
  readonly #host: Host
  readonly #owner: MajorityWaitOwner
  #timer: HostTimer | undefined

  constructor(host: Host, owner: MajorityWaitOwner) {
    this.#host = host
    this.#owner = owner
  }

  start(): void {
    this.cancel()
    const review = (): void => (this.#owner.hasMajority() ? this.start() : this.giveUp())
    const waitMs = Math.min(this.#owner.remainingLeaseMs() * WAIT_PART, WAIT_MAX_MS)
    if (waitMs > 0) this.#timer = this.#host.setTimeout(review, waitMs).unref()
    else this.#owner.stopComponents()
  }

  cancel(): void {
    this.#host.clearTimer(this.#timer)
    this.#timer = undefined
  }

  /** Stops the components now, if a wait is in progress. */
  giveUp(): void {
    if (this.#timer === undefined) return
    this.cancel()
    this.#owner.stopComponents()
  }
}
