// A FIFO queue of distinct objects that supports removal from any position in amortized constant time. A Set alone
// keeps the order too, but finding its first element scans past deleted entries, so each step gets slower as the queue
// grows.

/** The array is not compacted for fewer removed items than this. */
const COMPACTION_SLACK = 16

export class WaitQueue<Item extends object> {
  readonly #waiting = new Set<Item>()
  /** Insertion order; may still contain removed items. */
  #order: Item[] = []
  /** All items before this index have been removed. */
  #first = 0

  get size(): number {
    return this.#waiting.size
  }

  add(item: Item): void {
    this.#waiting.add(item)
    this.#order.push(item)
  }

  delete(item: Item): void {
    if (!this.#waiting.delete(item)) return
    if (this.#order.length > 2 * this.#waiting.size + COMPACTION_SLACK) {
      this.#order = [...this.#waiting]
      this.#first = 0
    }
    while (this.#first < this.#order.length && !this.#waiting.has(this.#order[this.#first]!)) this.#first++
  }

  /** Items may be deleted during the iteration. */
  *[Symbol.iterator](): Generator<Item> {
    const order = this.#order
    for (let at = this.#first; at < order.length; at++) if (this.#waiting.has(order[at]!)) yield order[at]!
  }
}
