// The events that a replica skips when it restores a snapshot. Each node numbers its events consecutively, across all
// channels. In: the last number of each node in both states, the snapshot's retained events. Out: whether any is lost.

import { LAST_RESERVED_ID, type ServiceEvent } from './messages.js'

export class EventGap {
  readonly #byNode = new Map<number, { readonly from: number; readonly to: number; recovered: number }>()

  constructor(before: ReadonlyMap<number, number>, after: Iterable<{ nodeId: number; number: number }>) {
    for (const [nodeId, from] of before) this.#byNode.set(nodeId, { from, to: LAST_RESERVED_ID, recovered: 0 })
    for (const { nodeId, number } of after) {
      this.#byNode.set(nodeId, { from: before.get(nodeId) ?? LAST_RESERVED_ID, to: number, recovered: 0 })
    }
  }

  /** Counts an event that the snapshot retains. */
  recover({ owner, number }: ServiceEvent): void {
    const range = this.#byNode.get(owner.nodeId)
    if (range !== undefined && number > range.from && number <= range.to) range.recovered++
  }

  /** Also true if a number has decreased, because it has wrapped or the state was reset. */
  get hasLoss(): boolean {
    return [...this.#byNode.values()].some(({ from, to, recovered }) => from + recovered !== to)
  }
}
