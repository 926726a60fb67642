// The queue of future events, ordered by virtual time: a binary heap of pooled entries. Events with equal times keep
// their insertion order, so runs are deterministic. Input: datagram arrivals and actions (faults, workload). Output:
// the next event. Node timers are not queued here; the simulation polls them directly.

import type { Datagram } from './network.js'

/** An entry: either a datagram that arrives at a host, or an action. */
export interface ScheduledEvent {
  time: number
  order: number
  /** Index of the receiving host; unused for actions. */
  to: number
  datagram: Datagram | undefined
  action: ((now: number) => void) | undefined
}

function before(a: ScheduledEvent, b: ScheduledEvent): boolean {
  return a.time < b.time || (a.time === b.time && a.order < b.order)
}

export class EventSchedule {
  readonly #heap: ScheduledEvent[] = []
  readonly #spare: ScheduledEvent[] = []
  #size = 0
  #order = 0

  get size(): number {
    return this.#size
  }

  /** Time of the next entry; Infinity when there is none. */
  nextTime(): number {
    return this.#size === 0 ? Number.POSITIVE_INFINITY : this.#heap[0]!.time
  }

  pushArrival(time: number, to: number, datagram: Datagram): void {
    const event = this.#entry(time)
    event.to = to
    event.datagram = datagram
    this.#siftUp(event)
  }

  pushAction(time: number, action: (now: number) => void): void {
    const event = this.#entry(time)
    event.action = action
    this.#siftUp(event)
  }

  /** Removes the next entry. The caller owns it until it calls `recycle`. */
  pop(): ScheduledEvent {
    const heap = this.#heap
    const first = heap[0]!
    const last = heap[--this.#size]!
    heap[this.#size] = first
    if (this.#size > 0) this.#siftDown(last)
    heap.length = this.#size
    return first
  }

  recycle(event: ScheduledEvent): void {
    event.datagram = undefined
    event.action = undefined
    this.#spare.push(event)
  }

  #entry(time: number): ScheduledEvent {
    const event = this.#spare.pop() ?? { time: 0, order: 0, to: -1, datagram: undefined, action: undefined }
    event.time = time
    event.order = this.#order++
    return event
  }

  #siftUp(event: ScheduledEvent): void {
    const heap = this.#heap
    let place = this.#size++
    while (place > 0) {
      const parent = (place - 1) >> 1
      const other = heap[parent]!
      if (!before(event, other)) break
      heap[place] = other
      place = parent
    }
    heap[place] = event
  }

  #siftDown(event: ScheduledEvent): void {
    const heap = this.#heap
    const size = this.#size
    let place = 0
    for (;;) {
      let child = 2 * place + 1
      if (child >= size) break
      if (child + 1 < size && before(heap[child + 1]!, heap[child]!)) child++
      if (!before(heap[child]!, event)) break
      heap[place] = heap[child]!
      place = child
    }
    heap[place] = event
  }
}
