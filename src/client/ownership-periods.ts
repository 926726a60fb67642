// Keeps the writes of a client from outliving its locks and jobs. Any pending write may depend on them, so all fail
// when the client loses them with a session. In: losses. Out: the end of a period, in the sessions of all services.

import type { OwnershipPeriod } from '../coordination/service/store-access.js'
import type { SessionLease } from './session-lease.js'

interface WritingSession {
  readonly lease: SessionLease
  readonly isReady: boolean
  rejectOutdatedWrites(): void
}

export class OwnershipPeriods {
  current: OwnershipPeriod = {}
  readonly sessions: WritingSession[] = []
  /** The leases of the claims that `close` has released. They cover the writes that it completes. */
  readonly #closing = new Map<SessionLease, Error>()
  readonly #expiries = new Map<SessionLease, { readonly loss: Error; readonly at: number }>()

  end(loss: Error): void {
    this.current.loss = loss
    this.current = {}
    for (const session of this.sessions) session.rejectOutdatedWrites()
  }

  endWithLease(lease: SessionLease, loss: Error): void {
    this.#closing.set(lease, loss)
  }

  /** A time to live has expired. That is a part of an outage, unless a server confirms the lease afterwards. */
  endUnlessRenewed(lease: SessionLease, loss: Error, at: number): void {
    this.#expiries.set(lease, { loss, at })
    for (const session of this.sessions) this.#reviewExpiry(session)
  }

  #reviewExpiry({ lease, isReady }: WritingSession): void {
    const expiry = this.#expiries.get(lease)
    if (expiry === undefined) return
    if (lease.confirmedAt >= expiry.at) this.#expiries.delete(lease)
    else if (!(isReady && lease.isValid) && this.#expiries.delete(lease)) this.end(expiry.loss)
  }

  /** Call it before sending. After a pause of the process, the timer of an expired lease may not have fired yet. */
  review(): void {
    for (const session of this.sessions) {
      const { lease } = session
      lease.review()
      this.#reviewExpiry(session)
      const loss = this.#closing.get(lease)
      if (loss !== undefined && !(lease.isValid && lease.hasSession) && this.#closing.delete(lease)) this.end(loss)
    }
  }
}
