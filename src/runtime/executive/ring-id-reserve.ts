// Ring sequence numbers that are stored before they are needed, so that a new ring does not wait for the disk. While a
// node runs, its ring id file holds an upper bound of the numbers in use. In: each ring's number, completed writes.
// Out: the bytes to write. The ring's thread and the main thread share this memory.

import { isNodeJs } from '../../base/sys/runtime.js'
import { RING_SEQUENCE_LENGTH } from '../../engine/node/ring-sequence.js'

/** Enough for 64 rings. A node that crashes skips them. */
export const RESERVED_SEQUENCES = 256
const SEQUENCES_PER_SECOND = 4

const WANTED = 0
const STORED = 1
const USED = 2

/** Where a node without a state directory starts, so that its ring ids still increase across restarts. */
export function sequenceOfClock(): number {
  return Math.floor(Date.now() / 1000) * SEQUENCES_PER_SECOND
}

export class RingIdReserve {
  /** Other runtimes may copy `bytes`, so they store each number when it is needed. */
  readonly isEnabled = isNodeJs()
  readonly memory: SharedArrayBuffer
  /**
   * The content of the file. Pass this memory itself to the system call: a write that is delayed past a later one then
   * stores the later number again, and never lowers it.
   */
  readonly bytes: Uint8Array
  readonly #numbers: BigUint64Array

  constructor(memory = new SharedArrayBuffer(3 * RING_SEQUENCE_LENGTH)) {
    this.memory = memory
    this.bytes = new Uint8Array(memory, 0, RING_SEQUENCE_LENGTH)
    this.#numbers = new BigUint64Array(memory)
  }

  /** The number in `bytes`. */
  get wanted(): number {
    return this.#get(WANTED)
  }

  get isStored(): boolean {
    return this.#get(STORED) >= this.wanted
  }

  /** Returns false if the ring must wait until `bytes` are written. */
  use(sequence: number): boolean {
    // Skipped numbers must not outrun a peer that starts from its clock.
    const bound = this.isEnabled ? Math.min(sequence + RESERVED_SEQUENCES, sequenceOfClock()) : 0
    this.#set(USED, sequence)
    this.#set(WANTED, Math.max(this.wanted, sequence, bound))
    return sequence <= this.#get(STORED)
  }

  /** Takes what `wanted` was before the write. A race of two threads can only leave too low a number, which is safe. */
  written(sequence: number): void {
    if (sequence > this.#get(STORED)) this.#set(STORED, sequence)
  }

  /** Gives up the unused numbers, after the node has stopped. The next write stores the number of its last ring. */
  release(): void {
    if (this.wanted === this.#get(USED)) return
    this.#set(WANTED, this.#get(USED))
    this.#set(STORED, 0)
  }

  /** A write that outlives its node may follow the first ones of the next run, so it must exceed them. */
  abandon(): void {
    if (this.isEnabled) this.#set(WANTED, this.#get(USED) + 4 * RESERVED_SEQUENCES)
  }

  #get(index: number): number {
    return Number(Atomics.load(this.#numbers, index))
  }

  #set(index: number, sequence: number): void {
    Atomics.store(this.#numbers, index, BigInt(sequence))
  }
}
