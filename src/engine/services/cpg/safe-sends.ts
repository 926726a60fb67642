// Multicasts of one connection whose sender is told when every node of the ring has them. In: those that come back from
// the ring, how far it is safe, its end and the next one. Out: answers, in the order of sending. Must not know: how the
// ring finds out what is safe.
//
// When a ring ends first, the answer waits until the services of the next one agree: the nodes that come along have the
// message then. The others may have it or not. Meanwhile no further multicast comes back, for the ring holds them up.

/** That many messages, the oldest without an answer, are everywhere, except perhaps at the `unknown` nodes. */
export type TellSafe = (messages: number, unknown: readonly number[]) => void

export class SafeSends {
  readonly #tell: TellSafe
  /** Places in the order of the ring of messages that came back and have no answer, oldest first. */
  #places: number[] = []
  /** Since the end of their ring: its nodes that came along so far, and those that did not. */
  #ended: { readonly along: readonly number[]; readonly unknown: readonly number[] } | undefined

  constructor(tell: TellSafe) {
    this.#tell = tell
  }

  /** Messages wait for the ring to become safe. */
  get isWaiting(): boolean {
    return this.#ended === undefined && this.#places.length > 0
  }

  cameBack(place: number): void {
    this.#places.push(place)
  }

  /** Every node of the ring has what came up to that place. */
  safeReached(place: number): void {
    if (this.#ended !== undefined) return
    const unsafe = this.#places.findIndex(other => other > place)
    this.#answer(unsafe < 0 ? this.#places.length : unsafe, [])
  }

  /** `left`: nodes of the ring that do not come along to the next one. */
  ringEnds(along: readonly number[], left: readonly number[]): void {
    const ended = this.#ended ?? { along, unknown: left }
    this.#ended = {
      along: ended.along.filter(node => along.includes(node)),
      unknown: [...ended.unknown, ...ended.along.filter(node => !along.includes(node))],
    }
  }

  /** All nodes of the new ring are at the same place. */
  synchronised(): void {
    if (this.#ended === undefined) return
    const { unknown } = this.#ended
    this.#ended = undefined
    this.#answer(this.#places.length, unknown)
  }

  #answer(messages: number, unknown: readonly number[]): void {
    if (messages === 0) return
    this.#places.splice(0, messages)
    this.#tell(messages, unknown)
  }
}
