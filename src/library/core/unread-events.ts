// The events that a program has not taken yet, and how many bytes they hold. The largest event does not count: a
// message may be longer than everything that may wait, and a program that takes each event at once is never slow.

import { Fifo } from '../../base/fifo.js'

interface Size {
  readonly bytes: number
  count: number
}

export class UnreadEvents<Event> {
  readonly #sizeOf: (event: Event) => number
  readonly #events = new Fifo<Event>()
  #bytes = 0
  /** The largest size, then the largest of those that came after it, and so on. */
  readonly #largest: Size[] = []

  constructor(sizeOf: (event: Event) => number) {
    this.#sizeOf = sizeOf
  }

  get length(): number {
    return this.#events.length
  }

  /** Without the largest event. */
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
