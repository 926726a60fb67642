// A bounded first-in first-out queue of frames that wait for the token.

import type { Frame } from '../frame.js'

export class SendQueue {
  /** Grows to `capacity` with use. */
  readonly #frames: (Frame | null)[] = [null]
  readonly capacity: number
  #first = 0
  #length = 0

  constructor(capacity: number) {
    this.capacity = capacity
  }

  get length(): number {
    return this.#length
  }

  /** Appends a frame. Throws if the queue is full, so the caller must check first. */
  push(frame: Frame): void {
    if (this.#length === this.capacity) throw new Error('send queue overrun')
    let at = this.#first + this.#length
    if (at >= this.capacity) at -= this.capacity
    this.#frames[at] = frame
    this.#length++
  }

  /** Returns the oldest frame without removing it, or null if the queue is empty. */
  peek(): Frame | null {
    return this.#length === 0 ? null : (this.#frames[this.#first] as Frame)
  }

  shift(): Frame | null {
    if (this.#length === 0) return null
    const frame = this.#frames[this.#first] as Frame
    this.#frames[this.#first] = null
    this.#first++
    if (this.#first === this.capacity) this.#first = 0
    this.#length--
    return frame
  }
}
