// Those that wait for something, in their order. Each can leave from any place. In: objects, each of them once. Out:
// the same in their order. A Set alone would do it, too, but looks for its first element among all that have left
// before: the longer the line, the longer each step would take.

/** So short a line is not worth the tidying. */
const LEAST_GONE = 16

export class WaitQueue<Item extends object> {
  readonly #waiting = new Set<Item>()
  /** With some that have left. */
  #line: Item[] = []
  /** Before it are only those that have left. */
  #first = 0

  get size(): number {
    return this.#waiting.size
  }

  add(item: Item): void {
    this.#waiting.add(item)
    this.#line.push(item)
  }

  delete(item: Item): void {
    if (!this.#waiting.delete(item)) return
    if (this.#line.length > 2 * this.#waiting.size + LEAST_GONE) {
      this.#line = [...this.#waiting]
      this.#first = 0
    }
    while (this.#first < this.#line.length && !this.#waiting.has(this.#line[this.#first]!)) this.#first++
  }

  /** Items may leave meanwhile. */
  *[Symbol.iterator](): Generator<Item> {
    const line = this.#line
    for (let at = this.#first; at < line.length; at++) if (this.#waiting.has(line[at]!)) yield line[at]!
  }
}
