// The members that are sending a transfer in an open term. In: delivered markers and chunks, and departures. Out: the
// donor that the other replicas wait for, and whether a donor is still taking its snapshot.

import { compareAddresses, type ReplicaAddress, type ReplicaId, sameReplica } from '../replica-id.js'
import type { StateChunk } from './transfer.js'

export class ActiveDonors {
  #donors: readonly { readonly replica: ReplicaId; readonly isTakingSnapshot: boolean }[] = []

  get first(): ReplicaId | undefined {
    return this.#donors[0]?.replica
  }

  /** True from the marker of a snapshot until its first chunk. */
  isTakingSnapshot(replica: ReplicaId): boolean {
    return this.#donors.some(donor => donor.isTakingSnapshot && sameReplica(donor.replica, replica))
  }

  marked(replica: ReplicaId, isTakingSnapshot: boolean): void {
    this.remove([replica])
    this.#donors = [...this.#donors, { replica, isTakingSnapshot }]
  }

  chunkDelivered(sender: ReplicaId, { offset, total, data }: StateChunk): void {
    if (data.length === 0 || offset + data.length >= total) this.remove([sender])
    else if (!this.#donors.some(donor => !donor.isTakingSnapshot && sameReplica(donor.replica, sender)))
      this.marked(sender, false)
  }

  /** Returns true if one of them was a donor. */
  remove(members: readonly ReplicaAddress[]): boolean {
    const before = this.#donors.length
    this.#donors = this.#donors.filter(({ replica }) => !members.some(each => compareAddresses(each, replica) === 0))
    return this.#donors.length < before
  }
}
