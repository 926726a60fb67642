// A C daemon that is left out of the ring tries again at once, whether that can work or not. So a node pauses before it
// answers one that it has heard in several attempts without getting it into the ring. In: the C daemons that were heard
// and left out, at each installation. Out: whether to ignore one.
//
// Example: C daemon 3 does not hear node 2. It declares 1 and 2 failed, forms its own ring, hears 1, and sends a join.
// If 1 answered each time, the ring {1, 2} would never deliver a message.

import type { Processor } from '../../base/wire/generation.js'

/** The first failure costs no pause. From the second on it is 2, 4, and then this many rounds. */
const PAUSE_ROUNDS_MAX = 8

interface Pause {
  /** Attempts in a row. */
  readonly failures: number
  readonly until: number
}

export class RetryPauses {
  #pauses = new Map<Processor, Pause>()

  /** `size`: of the new ring. `roundMs`: token timeout plus consensus timeout. */
  ringInstalled(size: number, leftOut: readonly Processor[], now: number, roundMs: number): void {
    const pauses = new Map<Processor, Pause>()
    // The smaller side never pauses: the C daemons would hear it, and wait for its answer instead of working.
    for (const processor of size > leftOut.length ? leftOut : []) {
      const failures = (this.#pauses.get(processor)?.failures ?? 0) + 1
      const rounds = failures === 1 ? 0 : Math.min(2 ** (failures - 1), PAUSE_ROUNDS_MAX)
      pauses.set(processor, { failures, until: now + rounds * roundMs })
    }
    this.#pauses = pauses
  }

  /** The node runs this engine now, which does not try in vain. */
  replaced(processor: Processor): void {
    this.#pauses.delete(processor)
  }

  ignores(processor: Processor, now: number): boolean {
    return now < (this.#pauses.get(processor)?.until ?? Number.NEGATIVE_INFINITY)
  }
}
