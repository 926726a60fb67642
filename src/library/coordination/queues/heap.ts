// A binary heap. `compare` must be a total order, so that all replicas remove the items in the same order.

export class MinHeap<Item extends object> {
  readonly #compare: (a: Item, b: Item) => number
  #items: Item[] = []

  constructor(compare: (a: Item, b: Item) => number) {
    this.#compare = compare
  }

  get size(): number {
    return this.#items.length
  }

  get first(): Item | undefined {
    return this.#items[0]
  }

  sorted(): Item[] {
    return this.#items.toSorted(this.#compare)
  }

  add(item: Item): void {
    const items = this.#items
    let at = items.length
    while (at > 0) {
      const parent = (at - 1) >> 1
      if (this.#compare(items[parent]!, item) <= 0) break
      items[at] = items[parent]!
      at = parent
    }
    items[at] = item
  }

  /** Removes the first item. */
  shift(): Item | undefined {
    const items = this.#items
    const first = items[0]
    const last = items.pop()
    if (last === undefined || items.length === 0) return first
    let at = 0
    for (let child = 1; child < items.length; child = 2 * at + 1) {
      if (child + 1 < items.length && this.#compare(items[child + 1]!, items[child]!) < 0) child++
      if (this.#compare(last, items[child]!) <= 0) break
      items[at] = items[child]!
      at = child
    }
    items[at] = last
    return first
  }

  /** Removes all items, and returns them in no particular order. */
  drain(): readonly Item[] {
    const items = this.#items
    this.#items = []
    return items
  }
}
