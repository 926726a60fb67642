// When each node was in GATHER, the only state in which it sends joins. In: the events of the simulation. Out: whether
// a node was in another ring while a peer waited for its joins. Must not depend on explanations.

import type { SimEvent } from '../observe.js'

interface Period {
  readonly since: number
  until: number
}

export class GatherTimes {
  readonly #periods = new Map<number, Period[]>()

  observe(event: SimEvent): void {
    const { nodeId, time } = event
    const kind = event.kind === 'totem' ? event.event.kind : event.kind
    if (kind !== 'gatherEntered' && kind !== 'commitEntered' && kind !== 'ended') return
    const periods = this.#periods.get(nodeId) ?? []
    this.#periods.set(nodeId, periods)
    const open = periods.at(-1)?.until === Number.POSITIVE_INFINITY ? periods.at(-1) : undefined
    if (kind === 'gatherEntered' && open === undefined) periods.push({ since: time, until: Number.POSITIVE_INFINITY })
    if (kind !== 'gatherEntered' && open !== undefined) open.until = time
  }

  /** The longest time between `since` and `now` for which node `to` was in GATHER, and node `from` was not. */
  longestApartMs(from: number, to: number, since: number, now: number): number {
    let longest = 0
    for (const waiting of this.#periods.get(to) ?? []) {
      const end = Math.min(waiting.until, now)
      let start = Math.max(waiting.since, since)
      for (const sending of this.#periods.get(from) ?? []) {
        longest = Math.max(longest, Math.min(sending.since, end) - start)
        start = Math.max(start, sending.until)
      }
      longest = Math.max(longest, end - start)
    }
    return longest
  }
}
