// Rejected datagrams, counted by cause and sender, to explain why a node does not join. The number of entries is
// limited: a flood of forged senders replaces the oldest ones. In: what the endpoint drops. Out: counts.

export type KnetRefusalCause = 'key' | 'unsealed' | 'version' | 'address' | 'unknown node' | 'own id'

export interface KnetRefusal {
  readonly cause: KnetRefusalCause
  /** The numeric source address of the datagrams. */
  readonly from: string
  /** The node id in the packet; 0 if it is not readable. */
  readonly nodeId: number
  count: number
  /** The time of the most recent such datagram, on the endpoint's clock. */
  last: number
}

/** The maximum number of entries: enough for two links to each of 48 nodes, and small enough for one cmap string. */
const SOURCES_MAX = 96

export class Refusals {
  readonly #found: KnetRefusal[] = []

  /** The recorded rejections, oldest first. */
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
