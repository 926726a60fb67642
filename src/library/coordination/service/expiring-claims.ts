// Claims with a time to live: locks, leaderships and jobs. The holder renews or releases its claim. If it hangs, any
// other client expires the claim. In: grants and removals of the state machine. Out: commands to renew and to expire.

import { OwnershipLostError } from '../../core/errors.js'
import { unlessAborted } from '../../core/wait-options.js'
import { isBaseLevel } from '../../replication/consensus/features.js'
import { ExpiryWatch } from '../common/expiry.js'
import type { TimedTicket } from '../state/tickets.js'
import type { Claim, ClaimRequest } from './claim.js'
import { Claims, type ClaimTable } from './claims.js'
import type { ServiceReplica } from './service-replica.js'

/** A holder releases an expired claim itself. Other clients wait this much longer, and then assume that it hangs. */
const HOLDER_FIRST_MS = 1000

export abstract class ExpiringClaims<Request extends ClaimRequest, Held extends TimedTicket> extends Claims<
  Request,
  Held
> {
  /** The service's replica. This object is its listener and receives the output of its state machine. */
  abstract override readonly replica: ServiceReplica<ClaimTable<Held> & { held(): Iterable<Held> }, unknown>
  #watch: ExpiryWatch<Held> | undefined

  protected abstract renewCommand(number: number): Uint8Array
  protected abstract expireCommand(tickets: readonly Held[]): Uint8Array
  /** A ticket of any client was granted or removed. Undefined if the whole state was replaced. */
  protected changed(_ticket: Held | undefined): void {}

  /** The watch that expires other clients' claims. Created lazily, because it needs the subclass's replica. */
  get #expiry(): ExpiryWatch<Held> {
    const { replica } = this
    const expire = (tickets: readonly Held[]): unknown =>
      replica.submitIfOpen(this.expireCommand(tickets)).catch(() => {})
    this.#watch ??= new ExpiryWatch(expire, () => replica.now(), replica.timers)
    return this.#watch
  }

  protected override ttlLeftMs({ request }: Claim<Request, Held>, ticket: Held | undefined): number | undefined {
    if (isBaseLevel(this.replica.level)) return request.ttlMs
    const now = ticket?.expiresAt ? this.replica.now() : undefined
    return now === undefined ? undefined : (ticket!.expiresAt! - now) / 1000
  }

  protected override async restartTtl({ number }: Claim<Request, Held>): Promise<void> {
    await this.replica.submit(this.renewCommand(number))
  }

  /** Restarts the time to live. Rejects as soon as the claim is lost. */
  async renew(claim: Claim<Request, Held>): Promise<void> {
    this.checkHeld(claim)
    await unlessAborted(claim.signal, this.restartTtl(claim))
    this.checkHeld(claim)
    this.startTtl(claim)
  }

  checkHeld(claim: Claim<Request, Held>): void {
    if (claim.state === 'held') return
    throw claim.signal.reason ?? new OwnershipLostError(`${this.nameOf(claim.request)} ${this.endingOf(claim)}`)
  }

  /** For error messages: how the application released the claim. */
  protected endingOf(_claim: Claim<Request, Held>): string {
    return 'was already released'
  }

  /** Notifies the client of this coordination server that owns the ticket, if it has no copy of the state. */
  updated({ owner, number }: Held): void {
    if (owner.nodeId === this.replica.self.nodeId) this.replica.clients.thin.get(owner.pid)?.(number)
  }

  given(ticket: Held): void {
    this.updated(ticket)
    if (this.replica.isOwn(ticket)) this.lookUp(ticket.number)
    else this.#expiry.add(ticket, HOLDER_FIRST_MS)
    this.changed(ticket)
  }

  ended(ticket: Held): void {
    this.updated(ticket)
    if (this.replica.isOwn(ticket)) this.lookUp(ticket.number)
    else this.#expiry.delete(ticket)
    this.changed(ticket)
  }

  override replaced(): void {
    super.replaced()
    this.#expiry.clear()
    for (const ticket of this.replica.machine.held()) {
      if (!this.replica.isOwn(ticket)) this.#expiry.add(ticket, HOLDER_FIRST_MS)
    }
    this.changed(undefined)
  }

  override closed(error: Error): void {
    this.#expiry.clear()
    super.closed(error)
  }
}
