// The other replicas that may have this replica's last committed entry. Only a log with that entry can continue, so
// nothing is committed without this replica while each of them has stayed in its ring or has announced its departure.
// In: members of the group, departures, ends of rings. Out: whether this replica is sure.

import { addressKey, type ReplicaAddress } from './replica-id.js'

export class Copies {
  /** The replicas that may have a copy, by address. Undefined if there may be others. */
  #replicas: Map<string, ReplicaAddress> | undefined
  /** The copies that do not move on to the next ring. The departure of one may still be delivered. */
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
      // rule: departure-is-explicit
      if (!nodes.includes(nodeId)) this.#outside.add(key)
    }
  }

  /** `members`: those of the new ring. The other copies were on nodes that stayed, so their processes have exited. */
  ringStarts(members: readonly ReplicaAddress[]): void {
    if (this.areAccountedFor) this.reset(members)
    else this.end()
  }

  end(): void {
    this.#replicas = undefined
    this.#outside.clear()
  }
}
