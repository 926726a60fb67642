// Tracks the other replicas that may have a copy of this replica's last committed entry. Only a log with that entry can
// continue, so nothing can be committed without this replica while each of them has stayed in its ring or has announced
// its departure. In: group members, departures, ring changes. Out: whether that condition holds.

import { addressKey, type ReplicaAddress } from '../replica-id.js'

export class Copies {
  /** The replicas that may have a copy, by address. Undefined if there may be others. */
  #replicas: Map<string, ReplicaAddress> | undefined
  /** The replicas with a copy that do not move on to the next ring. Their departure announcements may still arrive. */
  readonly #outside = new Set<string>()

  get areAccountedFor(): boolean {
    return this.#replicas !== undefined && this.#outside.size === 0
  }

  /** An entry of the current term is committed, so only the current members can have it. */
  reset(members: readonly ReplicaAddress[]): void {
    this.#replicas = new Map()
    this.#outside.clear()
    this.add(members)
  }

  /** Adds members that may receive the state. */
  add(members: readonly ReplicaAddress[]): void {
    for (const member of members) this.#replicas?.set(addressKey(member), member)
  }

  /** Removes a replica that will never vote or send its state again. */
  remove(replica: ReplicaAddress): void {
    this.#replicas?.delete(addressKey(replica))
    this.#outside.delete(addressKey(replica))
  }

  /** The ring ends, and only these nodes move on with this one. */
  ringEnds(nodes: readonly number[]): void {
    for (const [key, { nodeId }] of this.#replicas ?? []) {
      // A replica that leaves the ring without LEAVE may still be running. If 1 leaves cleanly and 2 and 3 are then
      // partitioned, both would otherwise conclude that they are the last holder.
      // rule: departure-is-explicit
      if (!nodes.includes(nodeId)) this.#outside.add(key)
    }
  }

  /**
   * Starts a new ring with these members. Any other replica with a copy was on a node that stayed, so it has exited.
   */
  ringStarts(members: readonly ReplicaAddress[]): void {
    if (this.areAccountedFor) this.reset(members)
    else this.end()
  }

  end(): void {
    this.#replicas = undefined
    this.#outside.clear()
  }
}
