// One request of this process for a lock, a leadership or a job, from the call until it is released or lost. It owns
// the promise that the caller awaits, and the signal that reports a loss. claims.ts changes its state.

import type { Timer } from '../../connection/core/timers.js'
import type { WriteTerms } from '../service/store-access.js'

export interface ClaimRequest {
  /** How long the claim may be held; 0 for no limit. */
  readonly ttlMs: number
  /** The process id of the client for which a coordination server makes the claim. */
  readonly clientPid?: number | undefined
}

export class Claim<Request extends ClaimRequest, Held> {
  readonly number: number
  readonly request: Request
  /** False if the request fails at once when nothing is available. */
  readonly mayWait: boolean
  /** `asking`: the request is not in the replicated state yet. `confirming`: granted, but the lease needs renewal. */
  state: 'asking' | 'waiting' | 'confirming' | 'held' | 'over' = 'asking'
  /** Set while the grant waits for `prepareToHold`. Resolves after that wait. */
  preparing: Promise<void> | undefined
  /** Why the claim's last request was refused, if it will be retried. */
  refusal: string | undefined
  /** The claim's record in the replicated state, once it is granted. */
  ticket: Held | undefined
  /** Fires when the time to live expires. */
  timer: Pick<Timer, 'cancel'> | undefined
  /** When that timer is due, on the monotonic clock. */
  expiresAtMs = Number.POSITIVE_INFINITY
  /** When the last successful renewal was sent. The time to live has started no earlier. */
  renewedAtMs = Number.NEGATIVE_INFINITY
  /** Drops the request and returns true, if it still waits in this client. */
  withdraw: (() => boolean) | undefined
  /** For the write of the request. */
  readonly terms: WriteTerms = {
    signal: undefined,
    queued: withdraw => {
      this.withdraw = withdraw
    },
  }
  /** Resolves when the claim is granted. */
  readonly held: Promise<void>
  /** Aborts when the claim is lost. Created on demand, because it costs more than the rest of a claim. */
  #loss: AbortController | undefined
  #lostBy: Error | undefined
  readonly #settle: { readonly resolve: () => void; readonly reject: (error: unknown) => void }

  constructor(number: number, request: Request, mayWait: boolean) {
    this.number = number
    this.request = request
    this.mayWait = mayWait
    let settle: { resolve: () => void; reject: (error: unknown) => void } | undefined
    this.held = new Promise<void>((resolve, reject) => {
      settle = { resolve, reject }
    })
    this.#settle = settle!
  }

  /** Aborts with an OwnershipLostError when the claim is lost, but not when it is released. */
  get signal(): AbortSignal {
    if (this.#loss === undefined) {
      this.#loss = new AbortController()
      if (this.#lostBy !== undefined) this.#loss.abort(this.#lostBy)
    }
    return this.#loss.signal
  }

  get wasRenewed(): boolean {
    return this.renewedAtMs > Number.NEGATIVE_INFINITY
  }

  hold(ticket: Held): void {
    this.state = 'held'
    this.ticket = ticket
    this.#settle.resolve()
  }

  /** The process no longer holds or wants the claim. If it is still waiting, `held` rejects with the error. */
  close(error?: unknown): void {
    this.state = 'over'
    this.timer?.cancel()
    this.#settle.reject(error)
  }

  lose(error: Error): void {
    this.close()
    this.#lostBy = error
    this.#loss?.abort(error)
  }
}
