// Holds the token briefly for a client that has just received a response. Most clients send another request at once,
// for example to release a lock that they acquired. A request that arrives while the token is held is sent with it,
// instead of one rotation later. In: token visits, before messages are sent. Out: requests, performed during the visit.
// Applies only when all other messages are safe, and costs a fraction of a rotation.

import { availableParallelism } from 'node:os'

/**
 * The time that an otherwise idle client needs to send its next request, including thread switches. A daemon's client
 * is usually the coordination server, which first exchanges a response and a request with a third process.
 */
export const LINGER_MS = { embedded: 0.2, daemon: 0.5 } as const
/** Maximum waits per token visit: enough to release one lock and request the next. */
const ROUNDS_MAX = 2
/**
 * The limit of the credit that decides whether to hold the token for a client. A successful wait earns one; a wasted
 * wait costs two.
 */
const CREDIT_MAX = 16
/**
 * The maximum number of waits that are skipped, with exponential backoff, when waiting for clients has not paid off.
 */
const SKIPPED_MAX = 256

export interface LingeringOptions {
  /** The longest wait for one request. */
  readonly limitMs: number
  /** Whether clients have been notified of responses since the last turn, and have sent no request since. */
  readonly haveAnswers: () => boolean
  /** Whether those clients have pending requests. It may block for up to `waitMs` until they have. */
  readonly haveRequests: (waitMs: number) => boolean
  /** Performs the pending requests so that they are sent with the token. Returns whether a client got a response. */
  readonly performRequests: () => boolean
  readonly clock: () => number
  /** The number of CPU cores. Defaults to this machine's. */
  readonly cores?: number
}

export class Lingering {
  readonly #options: LingeringOptions
  /** False on a single core, where the client could not run during the wait. */
  readonly #isUseful: boolean
  #credit = 0
  #toSkip = 0
  #skippedNext = 1

  constructor(options: LingeringOptions) {
    this.#options = options
    this.#isUseful = (options.cores ?? availableParallelism()) > 1
  }

  tokenCame(): void {
    const { limitMs, haveAnswers, haveRequests, performRequests, clock } = this.#options
    if (!this.#isUseful || !haveAnswers()) return
    if (this.#toSkip > 0) {
      this.#toSkip--
      return
    }
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const until = clock() + limitMs
      for (let leftMs = limitMs; !haveRequests(leftMs); ) {
        leftMs = until - clock()
        if (leftMs > 0) continue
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
