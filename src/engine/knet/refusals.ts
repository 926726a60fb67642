// Rejected datagrams, counted by cause and sender, to explain why a node does not join. The number of entries is
// limited: a flood of forged senders replaces the oldest ones. In: what the endpoint drops. Out: counts.

export type KnetRefusalCause = 'key' | 'unsealed' | 'version' | 'address' | 'unknown node' | 'own id'

export interface KnetRefusal {
  readonly cause: KnetRefusalCause
  /** Numeric source address. */
  readonly from: string
  /** The node id in the packet; 0 if it is not readable. */
  readonly nodeId: number
  count: number
  /** When it came last, in the endpoint's time. */
  last: number
}

/** Two links to each of 48 nodes; as JSON they fit a text of the map. */
const SOURCES_MAX = 96

export class Refusals {
  readonly #found: KnetRefusal[] = []

  /** Oldest first. */
  get list(): readonly KnetRefusal[] {
    return this.#found
  }

  note(now: number, cause: KnetRefusalCause, from: string, nodeId: number): void {
    for (let i = 0; i < this.#found.length; i++) {
      const known = this.#found[i]!
      if (known.cause !== cause || known.nodeId !== nodeId || known.from !== from) continue
      known.count++
      known.last = now
      return
    }
    if (this.#found.length === SOURCES_MAX) {
      const oldest = this.#found.reduce((a, b) => (a.last <= b.last ? a : b))
      this.#found.splice(this.#found.indexOf(oldest), 1)
    }
    this.#found.push({ cause, from, nodeId, count: 1, last: now })
  }
}
