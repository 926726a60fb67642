// Tracks one connection's multicasts that are acknowledged once every node of the ring has them. In: the connection's
// own delivered messages, the ring's safe position, and ring changes. Out: acknowledgements, in send order.
//
// If the ring changes first, the acknowledgement waits until the next ring is synchronised. The surviving nodes then
// have the message; the nodes that left may or may not have it. No further multicasts are delivered in the meantime,
// because synchronisation blocks them.
//
// A long message can span a ring change. The nodes that join meanwhile discard it, so they are reported as unknown.

/**
 * Acknowledges the oldest `messages` unacknowledged messages. Every node has them, except possibly the `unknown` nodes.
 */
export type TellSafe = (messages: number, unknown: readonly number[]) => void

export class SafeSends {
  readonly #tell: TellSafe
  /** The positions in the total order of delivered but unacknowledged messages, oldest first. */
  #places: number[] = []
  /** By position: the nodes that have missed the start of a message. */
  readonly #lateJoiners = new Map<number, readonly number[]>()
  /** Set after a ring change: the old ring's nodes that are still members, and those that have left. */
  #ended: { readonly along: readonly number[]; readonly unknown: readonly number[] } | undefined

  constructor(tell: TellSafe) {
    this.#tell = tell
  }

  /** Whether any messages are waiting to become safe. */
  get isWaiting(): boolean {
    return this.#ended === undefined && this.#places.length > 0
  }

  cameBack(place: number, lateJoiners: readonly number[]): void {
    if (lateJoiners.length > 0) this.#lateJoiners.set(place, lateJoiners)
    this.#places.push(place)
  }

  /** Acknowledges the messages up to `place`, which every node of the ring now has. */
  safeReached(place: number): void {
    if (this.#ended !== undefined) return
    // rule: send-waits-until-safe
    const unsafe = this.#places.findIndex(other => other > place)
    this.#answer(unsafe < 0 ? this.#places.length : unsafe, [])
  }

  /** Records a ring change. `along` is the transitional membership, and `left` is the nodes that have left. */
  ringEnds(along: readonly number[], left: readonly number[]): void {
    const ended = this.#ended ?? { along, unknown: left }
    this.#ended = {
      along: ended.along.filter(node => along.includes(node)),
      unknown: [...ended.unknown, ...ended.along.filter(node => !along.includes(node))],
    }
  }

  /** Acknowledges all pending messages once the new ring is synchronised. */
  synchronised(): void {
    if (this.#ended === undefined) return
    // rule: lost-nodes-are-unknown
    const unknown = this.#ended.unknown
    this.#ended = undefined
    this.#answer(this.#places.length, unknown)
  }

  #answer(messages: number, unknown: readonly number[]): void {
    if (messages === 0) return
    const places = this.#places.splice(0, messages)
    if (this.#lateJoiners.size === 0) {
      this.#tell(messages, unknown)
      return
    }
    for (const place of places) this.#tell(1, [...new Set([...unknown, ...(this.#lateJoiners.get(place) ?? [])])])
    for (const place of places) this.#lateJoiners.delete(place)
  }
}
