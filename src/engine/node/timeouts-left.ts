// How long the timeouts would still have waited for each node that the ring has removed before them. They count from
// the last token before the membership change. In: events of the ring. Out: the value of a statistics key.

import type { TotemEvent } from '../totem/events.js'

export class TimeoutsLeft {
  /** When the token was last seen before each absent node was removed. */
  readonly #silentSince = new Map<number, number>()
  /** The same time for the current membership change. */
  #stalledAt: number | undefined

  take(event: TotemEvent, lastTokenAt: number): void {
    if (event.kind === 'gatherEntered') this.#stalledAt ??= lastTokenAt
    if (event.kind !== 'membershipFormed') return
    for (const nodeId of event.left) this.#silentSince.set(nodeId, this.#stalledAt ?? lastTokenAt)
    for (const nodeId of event.joined) this.#silentSince.delete(nodeId)
    this.#stalledAt = undefined
  }

  /** `roundMs` is the token timeout plus the consensus timeout. */
  text(now: number, roundMs: number): string {
    return [...this.#silentSince]
      .filter(([, since]) => since + roundMs > now)
      .map(([nodeId, since]) => `${nodeId}:${Math.ceil(since + roundMs - now)}`)
      .join(' ')
  }
}
