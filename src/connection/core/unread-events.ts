// A queue of the events that a client has not read yet, with their total size. The largest event is not counted: a
// single message may exceed the queue's limit, and a client that reads promptly must not be treated as slow.

import { Fifo } from '../../base/fifo.js'

interface Size {
  readonly bytes: number
  count: number
}

export class UnreadEvents<Event> {
  readonly #sizeOf: (event: Event) => number
  readonly #events = new Fifo<Event>()
  #bytes = 0
  /** A monotonic queue for the running maximum: the largest size, then the largest size after it, and so on. */
  readonly #largest: Size[] = []

  constructor(sizeOf: (event: Event) => number) {
    this.#sizeOf = sizeOf
  }

  get length(): number {
    return this.#events.length
  }

  /** The total size of the queued events, not counting the largest one. */
  get bytes(): number {
    return this.#bytes - (this.#largest[0]?.bytes ?? 0)
  }

  push(event: Event): void {
    const bytes = this.#sizeOf(event)
    this.#events.push(event)
    this.#bytes += bytes
    const sizes = this.#largest
    while (sizes.length > 0 && sizes[sizes.length - 1]!.bytes < bytes) sizes.pop()
    const last = sizes[sizes.length - 1]
    if (last?.bytes === bytes) last.count++
    else sizes.push({ bytes, count: 1 })
  }

  shift(): Event | undefined {
    const event = this.#events.shift()
    if (event === undefined) return undefined
    const bytes = this.#sizeOf(event)
    this.#bytes -= bytes
    const first = this.#largest[0]
    if (first?.bytes === bytes && --first.count === 0) this.#largest.shift()
    return event
  }

  clear(): void {
    this.#events.clear()
    this.#bytes = 0
    this.#largest.length = 0
  }
}
