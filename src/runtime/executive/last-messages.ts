// The last step of a clean shutdown: only this node can repeat a client's multicast that the network has dropped. In:
// the ring, and its changes since the shutdown began. Out: whether the other members have this node's messages.

import type { TotemEvent } from '../../engine/totem/events.js'
import type { SingleRing } from '../../engine/totem/single-ring.js'

export class LastMessages {
  /** Members that were removed during the shutdown without a leave message. They may still run, and lack messages. */
  readonly lostMembers = new Set<number>()
  readonly #ring: SingleRing
  #areSafe: (() => boolean) | undefined

  constructor(ring: SingleRing) {
    this.#ring = ring
  }

  take(event: TotemEvent): void {
    if (event.kind !== 'membershipFormed') return
    this.#areSafe = undefined
    for (const nodeId of event.unannounced) this.lostMembers.add(nodeId)
  }

  /** Call this only once everything has been sent. */
  haveReachedMembers(): boolean {
    const ring = this.#ring
    if (ring.members.length <= 1) return true
    if (ring.state === 'operational') this.#areSafe ??= ring.watchSafety()
    return this.#areSafe?.() === true
  }
}
