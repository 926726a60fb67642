// Lets the token wait for a program that has just had its answer. Most ask again at once: a lock that was taken is
// released. A request that comes while the token is here leaves with it, in place of a rotation later. In: visits of
// the token, before it takes messages along. Out: requests, performed during the visit. Happens only when all other
// messages are safe, and costs the ring a fraction of a rotation.

import { availableParallelism } from 'node:os'

/** As long as a program takes that has nothing to do but ask, thread switches included. */
const LINGER_MS = 0.2
/** In one visit: a lock is given back, and the next one is asked for. */
const ROUNDS_MAX = 2
/** A wait for nothing costs two of the waits before it that were worth it, of which so many count. */
const CREDIT_MAX = 16
/** Without any left, the next chances are left out: one, two, four, up to this many. */
const SKIPPED_MAX = 256

export interface LingeringOptions {
  /** Programs of this process have had answers since the last turn, and know it now. None has asked anything since. */
  readonly haveAnswers: () => boolean
  /** They have requests. */
  readonly haveRequests: () => boolean
  /** They leave with the token. Returns whether that is an answer for somebody. */
  readonly performRequests: () => boolean
  readonly clock: () => number
  /** Of this machine, unless given. */
  readonly cores?: number
}

export class Lingering {
  readonly #options: LingeringOptions
  /** On a single core, the program could not run meanwhile. */
  readonly #isUseful: boolean
  #credit = 0
  #toSkip = 0
  #skippedNext = 1

  constructor(options: LingeringOptions) {
    this.#options = options
    this.#isUseful = (options.cores ?? availableParallelism()) > 1
  }

  tokenCame(): void {
    const { haveAnswers, haveRequests, performRequests, clock } = this.#options
    if (!this.#isUseful || !haveAnswers()) return
    if (this.#toSkip > 0) {
      this.#toSkip--
      return
    }
    for (let round = 0; round < ROUNDS_MAX; round++) {
      for (const until = clock() + LINGER_MS; !haveRequests(); ) {
        if (clock() < until) continue
        this.#waitedForNothing()
        return
      }
      this.#credit = Math.min(this.#credit + 1, CREDIT_MAX)
      this.#skippedNext = 1
      if (!performRequests()) return
    }
  }

  #waitedForNothing(): void {
    this.#credit -= 2
    if (this.#credit >= 0) return
    this.#credit = 0
    this.#toSkip = this.#skippedNext
    this.#skippedNext = Math.min(2 * this.#skippedNext, SKIPPED_MAX)
  }
}
