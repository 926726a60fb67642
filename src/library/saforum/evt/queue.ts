// What one user of the event service has not read yet (spec: ais 5.6). In: deliveries with priorities. Out: the one to
// be read next, and those that find no room. The length is bounded: when it is full, the user gets one notice of that,
// and until it has read enough, something new only takes the place of something less urgent. Must not know: events.

import { EVT_PRIORITIES } from './messages.js'

export class DeliveryQueue<Item> {
  readonly #size: number
  readonly #resume: number
  /** The most urgent ones first. */
  #byPriority: Item[][] = Array.from({ length: EVT_PRIORITIES }, () => [])
  #isFull = false

  /** `resume`: it is full until it has fewer than these. */
  constructor(size: number, resume: number) {
    this.#size = size
    this.#resume = resume
  }

  get length(): number {
    return this.#byPriority.reduce((sum, items) => sum + items.length, 0)
  }

  /** Returns what has found no room, if there is something. `notice`: that something is lost, as an item. */
  push(item: Item, priority: number, notice: () => Item): Item | undefined {
    const { length } = this
    if (length < this.#resume) this.#isFull = false
    if (length >= this.#size && !this.#isFull) {
      this.#isFull = true
      this.#byPriority[0]!.push(notice())
    }
    if (!this.#isFull) {
      this.#byPriority[priority]!.push(item)
      return undefined
    }
    const lowest = this.#byPriority.findLastIndex(items => items.length > 0)
    if (lowest <= priority) return item
    this.#byPriority[priority]!.push(item)
    return this.#byPriority[lowest]!.pop()
  }

  /** The oldest of the most urgent ones. */
  take(): Item | undefined {
    return this.#byPriority.find(items => items.length > 0)?.shift()
  }

  /** Changes what waits, or takes it away where `change` returns undefined. */
  review(change: (item: Item) => Item | undefined): void {
    this.#byPriority = this.#byPriority.map(items => items.flatMap(item => change(item) ?? []))
  }
}
