// The nodes that are known to have left the ring because their process has exited: they sent a leave message, or their
// host sent a death notice. Any other node that has left may still be running. In: events of the ring. Out: a list.

import type { TotemEvent } from '../totem/events.js'

export class ExitedNodes {
  readonly #exited = new Set<number>()
  /** Nodes whose death notice was accepted, but that are still members of the ring. */
  readonly #noticed = new Set<number>()

  get nodeIds(): readonly number[] {
    return [...this.#exited]
  }

  take(event: TotemEvent): void {
    if (event.kind === 'deathNoticeAccepted') this.#noticed.add(event.nodeId)
    if (event.kind !== 'membershipFormed') return
    for (const nodeId of event.left) {
      // rule: exit-needs-proof
      if (this.#noticed.has(nodeId) || !event.unannounced.includes(nodeId)) this.#exited.add(nodeId)
    }
    for (const nodeId of event.joined) this.#exited.delete(nodeId)
    this.#noticed.clear()
  }
}
