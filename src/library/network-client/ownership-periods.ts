// Keeps the writes of a client from outliving its locks and jobs. Any pending write may depend on them, so all fail when
// the client loses them with a session. In: losses. Out: the end of a period, in the sessions of all services.

import type { OwnershipPeriod } from '../coordination/common/store-access.js'
import type { SessionLease } from './session-lease.js'

interface WritingSession {
  readonly lease: SessionLease
  rejectOutdatedWrites(): void
}

export class OwnershipPeriods {
  current: OwnershipPeriod = {}
  readonly sessions: WritingSession[] = []
  /** The leases of the claims that `close` has ended. They cover the writes that it completes. */
  readonly #closing = new Map<SessionLease, Error>()

  end(loss: Error): void {
    this.current.loss = loss
    this.current = {}
    for (const session of this.sessions) session.rejectOutdatedWrites()
  }

  endWithLease(lease: SessionLease, loss: Error): void {
    this.#closing.set(lease, loss)
  }

  /** Call it before sending. After a pause of the process, the timer of an expired lease may not have fired yet. */
  review(): void {
    for (const { lease } of this.sessions) {
      lease.review()
      const loss = this.#closing.get(lease)
      if (loss !== undefined && !(lease.isValid && lease.hasSession) && this.#closing.delete(lease)) this.end(loss)
    }
  }
}
