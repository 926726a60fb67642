// Granted claims that one holder uses as one: the locks of `lock([a, b])`, or a single lock, leadership or job. The set
// is lost when any claim is. In: the calls of the holder. Out: the same for each claim.

import { unlessAborted } from '../../connection/core/validation/wait-options.js'
import type { HeldClaim } from '../fencing/holder-access.js'
import type { Claim, ClaimRequest } from './claim.js'
import type { ExpiringClaims, ExpiringTicket } from './expiring-claims.js'

export class ClaimSet<Request extends ClaimRequest, Held extends ExpiringTicket> {
  /** In the order of their grants. Never empty. */
  readonly claims: readonly Claim<Request, Held>[]
  readonly #service: ExpiringClaims<Request, Held>
  /** A single claim has its own signal, which it creates on demand. */
  readonly #loss: AbortController | undefined

  constructor(service: ExpiringClaims<Request, Held>, claims: readonly Claim<Request, Held>[]) {
    this.claims = claims
    this.#service = service
    if (claims.length === 1) return
    const loss = new AbortController()
    this.#loss = loss
    for (const { signal } of claims) whenAborted(signal, () => loss.abort(signal.reason))
  }

  get last(): Claim<Request, Held> {
    return this.claims.at(-1)!
  }

  /** Aborts with the first loss. */
  get signal(): AbortSignal {
    return (this.#loss ?? this.last).signal
  }

  get isHeld(): boolean {
    return this.claims.every(claim => this.#service.isHeld(claim))
  }

  /** True once a claim is released or lost. */
  get isOver(): boolean {
    return this.claims.some(({ state }) => state !== 'held')
  }

  get expiresAtMs(): number {
    return Math.min(...this.claims.map(claim => claim.expiresAtMs))
  }

  checkHeld(): void {
    this.#loss?.signal.throwIfAborted()
    for (const claim of this.claims) this.#service.checkHeld(claim)
  }

  checkNotLost(): void {
    this.#loss?.signal.throwIfAborted()
    for (const claim of this.claims) this.#service.checkNotLost(claim)
  }

  heldClaim(): HeldClaim {
    return this.#service.heldClaim(this.claims, this.signal)
  }

  async renew(signal?: AbortSignal): Promise<void> {
    this.checkHeld()
    await unlessAborted(this.signal, Promise.all(this.claims.map(claim => this.#service.renew(claim, signal))))
  }

  /** The releases share one command. */
  async release(): Promise<void> {
    await Promise.all(this.claims.map(claim => this.#service.release(claim)))
  }

  /** Releases a set that is lost, with the lost claims that a coordination server keeps for its client. */
  async releaseLost(): Promise<void> {
    await Promise.all([this.release(), ...this.claims.map(claim => this.#service.releaseLost(claim))])
  }
}

export function whenAborted(signal: AbortSignal, listener: () => void): void {
  if (signal.aborted) listener()
  else signal.addEventListener('abort', listener)
}
