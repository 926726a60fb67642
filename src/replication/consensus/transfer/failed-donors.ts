// Chooses the donor of a snapshot after the state machine of another has failed to take one. In: the failures in an
// open term. Out: whether this replica may offer a snapshot. Two offers for one receiver do no harm.

import type { ReplicaGroup } from '../group.js'
import { keepsState, type ReplicaId, sameReplica } from '../replica-id.js'
import type { StateChunk, TransferId } from './transfer.js'

/** The longest delay before a donor tries again. A snapshot may block its event loop for seconds before it fails. */
export const RETRY_TICKS_MAX = 30

/** The only chunk of a failed transfer. It is too short for any state, so every release drops it and asks again. */
export const FAILED_CHUNK: StateChunk = { offset: 0, total: 1, data: new Uint8Array(1) }

/** The delay of a donor whose snapshot has failed. It doubles with each failure. */
export class SnapshotBackoff {
  #retryTicks = 1
  #waitTicks = 0

  get isWaiting(): boolean {
    return this.#waitTicks > 0
  }

  failed(): void {
    this.#retryTicks = Math.min(2 * this.#retryTicks, RETRY_TICKS_MAX)
    this.#waitTicks = this.#retryTicks
  }

  /** Returns true when the delay ends. */
  tick(): boolean {
    return this.#waitTicks > 0 && --this.#waitTicks === 0
  }
}

export class FailedDonors {
  readonly backoff = new SnapshotBackoff()
  readonly #incarnations = new Set<number>()

  chunkDelivered({ incarnation, total }: StateChunk & TransferId): void {
    if (total === FAILED_CHUNK.total) this.#incarnations.add(incarnation)
  }

  /** A holder offers if all lower ones have failed. Those try again too, because it may run 0.5.0, and never offer. */
  mayOffer(self: ReplicaId, { holders }: ReplicaGroup): boolean {
    // rule: next-holder-replaces-failed-donor
    const first = holders.find(
      holder =>
        /* rule: donor-holds-state */ keepsState(holder) &&
        (sameReplica(holder, self) || !this.#incarnations.has(holder.incarnation)),
    )
    return !this.backoff.isWaiting && first !== undefined && sameReplica(first, self)
  }
}
