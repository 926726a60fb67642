// Claims with a time to live: locks, leaderships and jobs. The holder renews or releases its claim. If it hangs, any
// replica expires the claim (ticket-replica.ts). In: calls. Out: renewals.

import { abortable } from '../../connection/core/abortable.js'
import { OwnershipLostError } from '../../connection/core/errors.js'
import { unlessAborted } from '../../connection/core/validation/wait-options.js'
import type { HeldClaim } from '../fencing/holder-access.js'
import type { HolderName } from '../fencing/mark-writes.js'
import type { Claim, ClaimRequest } from './claim.js'
import { Claims } from './claims.js'
import type { TimedTicket } from './tickets.js'

export type ExpiringTicket = Pick<TimedTicket, 'expiresAt'>

export abstract class ExpiringClaims<Request extends ClaimRequest, Held extends ExpiringTicket> extends Claims<
  Request,
  Held
> {
  protected abstract override restartTtl(claim: Claim<Request, Held>, signal?: AbortSignal): Promise<void>
  protected abstract holderOf(claim: Claim<Request, Held>): HolderName

  protected override ttlLeftMs(_claim: Claim<Request, Held>, ticket: Held | undefined): number | undefined {
    const now = ticket?.expiresAt ? this.access.now() : undefined
    return now === undefined ? undefined : (ticket!.expiresAt! - now) / 1000
  }

  /** Restarts the time to live. Rejects as soon as the claim is lost. */
  async renew(claim: Claim<Request, Held>, signal?: AbortSignal): Promise<void> {
    this.checkHeld(claim)
    await unlessAborted(claim.signal, this.renewTtl(claim, signal))
    this.checkHeld(claim)
    this.startTtl(claim)
  }

  /** False as soon as the lease or the time to live is known to be over, even if their timers are late. */
  isHeld(claim: Claim<Request, Held>): boolean {
    return claim.state === 'held' && this.lease.checkValid() && this.access.timers.now() < claim.expiresAtMs
  }

  /** Throws if the claim was lost rather than released, even if its signal has not aborted yet. */
  checkNotLost(claim: Claim<Request, Held>): void {
    if (this.isHeld(claim)) return
    claim.signal.throwIfAborted()
    if (claim.state === 'held')
      throw new OwnershipLostError(`${this.nameOf(claim.request)} was lost: its ttlMs or its lease has expired`)
  }

  /** Throws unless this process holds the claim, and the state that it knows agrees. */
  checkGranted(claim: Claim<Request, Held>): void {
    this.checkNotLost(claim)
    this.checkHeld(claim)
    const ticket = this.ticketOf(claim.number)
    if (ticket === undefined || !this.isGranted(ticket))
      throw new OwnershipLostError(`${this.nameOf(claim.request)} was lost: the other nodes have released it`)
  }

  /** `signal` aborts when any of the claims is lost. */
  heldClaim(claims: readonly Claim<Request, Held>[], signal: AbortSignal): HeldClaim {
    const check = (): void => {
      signal.throwIfAborted()
      for (const claim of claims) this.checkNotLost(claim)
      for (const claim of claims) this.checkHeld(claim)
    }
    // The lease proves nothing after a pause that has stopped this process's clock.
    const confirm = async (): Promise<void> => {
      await abortable(signal, () => this.access.sync())
      check()
      for (const claim of claims) this.checkGranted(claim)
    }
    return { holders: claims.map(claim => this.holderOf(claim)), signal, check, confirm }
  }

  checkHeld(claim: Claim<Request, Held>): void {
    if (claim.state === 'held') return
    throw claim.signal.reason ?? new OwnershipLostError(`${this.nameOf(claim.request)} ${this.endingOf(claim)}`)
  }

  /** For error messages: how the application released the claim. */
  protected endingOf(_claim: Claim<Request, Held>): string {
    return 'was already released'
  }
}
