// Finds the voters of a durable state that are in the group but store nothing, as when their process is frozen. Their
// last report still counts for what it covers, but they cannot be part of the next majority. In: the stored lengths,
// about once a second. Out: the nodes, for readiness only.

import type { StoredLog } from './group.js'

/** A busy but healthy replica stores something within this many ticks. */
export const STALL_TICKS = 3

export class StalledVoters {
  /** By directory's node, while it lacks committed entries: its stored length, and the ticks since that has changed. */
  #behind = new Map<number, { readonly length: number; readonly ticks: number }>()

  tick(stored: readonly StoredLog[], committed: number): void {
    const before = this.#behind
    this.#behind = new Map()
    for (const { directoryId, length } of stored) {
      const last = before.get(directoryId.nodeId)
      if (length < committed)
        this.#behind.set(directoryId.nodeId, { length, ticks: last?.length === length ? last.ticks + 1 : 0 })
    }
  }

  has(nodeId: number): boolean {
    return (this.#behind.get(nodeId)?.ticks ?? 0) >= STALL_TICKS
  }
}
