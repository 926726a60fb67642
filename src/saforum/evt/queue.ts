// The bounded queue of one event client's unread deliveries (spec: ais 5.6). In: deliveries with priorities. Out: the
// next one to read, and dropped ones. On overflow the client gets one loss notice. Until the queue has drained enough,
// a new delivery can only displace one of lower priority. Must not know: events.

import { EVT_PRIORITIES } from './messages.js'

export class DeliveryQueue<Item> {
  readonly #size: number
  readonly #resume: number
  /** One queue per priority, highest priority first. */
  #byPriority: Item[][] = Array.from({ length: EVT_PRIORITIES }, () => [])
  #isFull = false

  /** `resume`: after an overflow, the queue counts as full until its length is below this. */
  constructor(size: number, resume: number) {
    this.#size = size
    this.#resume = resume
  }

  get length(): number {
    return this.#byPriority.reduce((sum, items) => sum + items.length, 0)
  }

  /**
   * Adds an item, and returns the item that was dropped, if any. `notice` creates the loss notice. `extra` is added to
   * the size.
   */
  push(item: Item, priority: number, notice: () => Item, extra = 0): Item | undefined {
    const { length } = this
    if (length < this.#resume) this.#isFull = false
    if (length >= this.#size + extra && !this.#isFull) {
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

  /** Adds a loss notice, even to a full queue, unless an equivalent one is unread. */
  pushNotice(notice: Item, isEquivalent: (item: Item) => boolean): void {
    const highest = this.#byPriority[0]!
    if (!highest.some(isEquivalent)) highest.push(notice)
  }

  /** Removes and returns the oldest item of the highest priority. */
  take(): Item | undefined {
    return this.#byPriority.find(items => items.length > 0)?.shift()
  }

  /** Replaces each queued item with the result of `change`, or removes it if that is undefined. */
  review(change: (item: Item) => Item | undefined): void {
    this.#byPriority = this.#byPriority.map(items => items.flatMap(item => change(item) ?? []))
  }
}
