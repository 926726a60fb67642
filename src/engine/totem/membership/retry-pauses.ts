// Backs off from C daemons that repeatedly fail to join the ring. An excluded C daemon retries immediately, even if it
// cannot succeed, so after several failed attempts this node ignores it for a while. In: the C daemons that were heard
// but excluded, at each installation. Out: whether to ignore one.
//
// Example: C daemon 3 cannot hear node 2. It declares 1 and 2 failed, forms its own ring, hears 1, and sends a join. If
// 1 responded each time, the ring {1, 2} would never deliver a message.

import type { Processor } from '../../../base/wire/generation.js'

/** The maximum backoff, in membership rounds. The first failure has none; later ones wait 2, 4, and then this many. */
const PAUSE_ROUNDS_MAX = 8

interface Pause {
  /** The number of consecutive failed attempts. */
  readonly failures: number
  readonly until: number
}

export class RetryPauses {
  #pauses = new Map<Processor, Pause>()

  /**
   * Updates the backoff for a new ring of `size` members. `roundMs` is the token timeout plus the consensus timeout.
   */
  ringInstalled(size: number, leftOut: readonly Processor[], now: number, roundMs: number): void {
    const pauses = new Map<Processor, Pause>()
    // The smaller side never backs off, because the C daemons would hear it and block waiting for its reply.
    for (const processor of size > leftOut.length ? leftOut : []) {
      const failures = (this.#pauses.get(processor)?.failures ?? 0) + 1
      const rounds = failures === 1 ? 0 : Math.min(2 ** (failures - 1), PAUSE_ROUNDS_MAX)
      pauses.set(processor, { failures, until: now + rounds * roundMs })
    }
    this.#pauses = pauses
  }

  /** Clears the backoff for a node that now runs corosync-ts, which makes no futile retries. */
  replaced(processor: Processor): void {
    this.#pauses.delete(processor)
  }

  ignores(processor: Processor, now: number): boolean {
    return now < (this.#pauses.get(processor)?.until ?? Number.NEGATIVE_INFINITY)
  }
}
