// The sort queue: received and own messages of one ring by sequence number, a window of fixed size whose lower end
// moves up as the ring releases messages (spec: totem 5). It owns its frames and returns them to the pool.

import type { Frame, FramePool } from '../frame.js'

/** The number of sequence numbers that the queue holds. Flow control requires the same size on all members. */
export const SORT_QUEUE_SIZE = 16384
/** Most rings use only the start of the window, so the arrays begin with this many slots. A power of two. */
const INITIAL_SLOTS = 512

export class SortQueue {
  readonly #pool: FramePool
  #frames: (Frame | null)[] = new Array<Frame | null>(INITIAL_SLOTS).fill(null)
  #misses = new Uint16Array(INITIAL_SLOTS)
  #mask = INITIAL_SLOTS - 1
  #head = 0
  #count = 0

  constructor(pool: FramePool) {
    this.#pool = pool
  }

  get head(): number {
    return this.#head
  }

  get count(): number {
    return this.#count
  }

  /** Empties the queue; the window starts at `head` again. */
  reset(head: number): void {
    if (this.#count > 0) {
      for (let i = 0; i <= this.#mask; i++) {
        const frame = this.#frames[i]
        if (frame) {
          this.#frames[i] = null
          this.#pool.give(frame)
        }
      }
    }
    this.#misses.fill(0)
    this.#count = 0
    this.#head = head
  }

  inRange(seq: number): boolean {
    return (seq - this.#head) >>> 0 < SORT_QUEUE_SIZE
  }

  get(seq: number): Frame | null {
    return (seq - this.#head) >>> 0 <= this.#mask ? (this.#frames[seq & this.#mask] as Frame | null) : null
  }

  has(seq: number): boolean {
    return this.get(seq) !== null
  }

  /** Stores a frame and takes ownership of it. The caller must check that `seq` is in range and not already present. */
  insert(seq: number, frame: Frame): void {
    if ((seq - this.#head) >>> 0 > this.#mask) this.#grow()
    this.#frames[seq & this.#mask] = frame
    this.#misses[seq & this.#mask] = 0
    this.#count++
  }

  /** Counts one more token visit during which `seq` was missing; returns how many there have been. */
  countMiss(seq: number): number {
    if ((seq - this.#head) >>> 0 > this.#mask) this.#grow()
    const misses = this.#misses[seq & this.#mask] as number
    if (misses < 0xffff) this.#misses[seq & this.#mask] = misses + 1
    return misses + 1
  }

  /** Releases all messages up to and including `seq`. Does nothing if `seq` is below the window. */
  release(seq: number): void {
    const places = (seq - this.#head + 1) >>> 0
    if (places > SORT_QUEUE_SIZE) return
    let at = this.#head
    for (let i = 0; i < places; i++) {
      const frame = this.#frames[at & this.#mask]
      if (frame) {
        this.#frames[at & this.#mask] = null
        this.#count--
        // rule: free-released-frame
        this.#pool.give(frame)
      }
      this.#misses[at & this.#mask] = 0
      at = (at + 1) >>> 0
    }
    this.#head = at
  }

  /** Extends the arrays to the whole window. */
  #grow(): void {
    const frames = new Array<Frame | null>(SORT_QUEUE_SIZE).fill(null)
    const misses = new Uint16Array(SORT_QUEUE_SIZE)
    const mask = SORT_QUEUE_SIZE - 1
    for (let seq = this.#head; seq <= this.#head + this.#mask; seq++) {
      frames[seq & mask] = this.#frames[seq & this.#mask] as Frame | null
      misses[seq & mask] = this.#misses[seq & this.#mask] as number
    }
    this.#frames = frames
    this.#misses = misses
    this.#mask = mask
  }
}
