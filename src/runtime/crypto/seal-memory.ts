// The memory that the ring thread shares with the encryption threads: a circular queue of batches of packets. Only the
// ring thread writes the input area, and each encryption thread writes only an output area of its own. The ring thread
// can therefore take over any batch, and a late encryption thread damages nothing that is still in use.

import { DATAGRAM_SIZE_MAX } from '../../base/sys/datagrams.js'
import { addressOf, viewMemory } from '../../base/sys/native.js'
import type { PacketSecurity } from '../../engine/knet/types.js'

/** A batch is complete at this size or count. Batches are small, because a takeover repeats the work of one. */
export const BATCH_BYTES = 8 * 1024
export const BATCH_PACKETS = 16
/** The queue's capacity: enough work for the time in which the ring thread is in the kernel. A power of two. */
export const BATCHES = 32
/** The last packet of a batch may have any size. Pages that are never used take no memory. */
export const SLOT_BYTES = BATCH_BYTES + DATAGRAM_SIZE_MAX

/** Indexes in `words`. Batches are numbered with wrapping 32-bit integers. */
export const SealWord = {
  /** The number of the first incomplete batch. */
  PUBLISHED: 0,
  /** The number of the first batch that no thread has claimed. */
  CLAIMED: 1,
  /** How many keys have been posted to each encryption thread. */
  KEYS: 2,
  STOP: 3,
} as const
const WORDS = 16
const TABLES_BYTES = 4 * (WORDS + 2 * BATCHES + 2 * BATCHES * BATCH_PACKETS)
const THREAD_TABLES_BYTES = 4 * (BATCHES + 2)
const AREA_BYTES = BATCHES * SLOT_BYTES

export type Sealing = Pick<PacketSecurity, 'headroom' | 'block' | 'digest' | 'seal'>

export function slotOf(batch: number): number {
  return batch & (BATCHES - 1)
}

export class SealMemory {
  readonly buffer: SharedArrayBuffer
  readonly words: Int32Array
  /** By slot: the packets and bytes in the input area. */
  readonly counts: Int32Array
  readonly sizes: Int32Array
  /** By packet, BATCH_PACKETS per slot: its offset in all areas, and the length of its plaintext. */
  readonly offsets: Int32Array
  readonly lengths: Int32Array
  readonly input: Uint8Array
  /** By encryption thread: 1 while it sleeps, or is about to; 1 once it has stopped. */
  readonly asleep: Int32Array
  readonly stopped: Int32Array
  readonly #outputs: readonly Uint8Array[]
  /** By slot, one entry for each encryption thread: the number of the batch in its output area. */
  readonly #finished: Int32Array

  constructor(
    threads: number,
    buffer: SharedArrayBuffer = new SharedArrayBuffer(
      AREA_BYTES + TABLES_BYTES + threads * (AREA_BYTES + THREAD_TABLES_BYTES),
    ),
  ) {
    this.buffer = buffer
    // V8 copies unaligned ranges of a SharedArrayBuffer byte by byte; through an ordinary view it uses memcpy.
    const areas = viewMemory(BigInt(addressOf(new Uint8Array(buffer))), (1 + threads) * AREA_BYTES)
    this.input = new Uint8Array(areas, 0, AREA_BYTES)
    this.#outputs = Array.from({ length: threads }, (_, i) => new Uint8Array(areas, (1 + i) * AREA_BYTES, AREA_BYTES))
    const after = (table: Int32Array, length: number): Int32Array =>
      new Int32Array(buffer, table.byteOffset + table.byteLength, length)
    this.words = new Int32Array(buffer, areas.byteLength, WORDS)
    this.asleep = after(this.words, threads)
    this.stopped = after(this.asleep, threads)
    this.#finished = after(this.stopped, BATCHES * threads)
    this.counts = after(this.#finished, BATCHES)
    this.sizes = after(this.counts, BATCHES)
    this.offsets = after(this.sizes, BATCHES * BATCH_PACKETS)
    this.lengths = after(this.offsets, BATCHES * BATCH_PACKETS)
  }

  /** Lets the threads claim the batch, whose packets are in its slot. */
  publish(batch: number): void {
    const threads = this.#outputs.length
    // The slot may hold this batch's number from the start, or from before the numbers wrapped.
    for (let i = 0; i < threads; i++) Atomics.store(this.#finished, slotOf(batch) * threads + i, batch - 1)
    Atomics.store(this.words, SealWord.PUBLISHED, batch + 1)
  }

  /** Claims the oldest unclaimed batch for the calling thread. Returns its number, or undefined if there is none. */
  claim(): number | undefined {
    const { words } = this
    for (;;) {
      const batch = Atomics.load(words, SealWord.CLAIMED)
      if (batch === Atomics.load(words, SealWord.PUBLISHED)) return undefined
      if (Atomics.compareExchange(words, SealWord.CLAIMED, batch, batch + 1) === batch) return batch
    }
  }

  /** Encrypts the packets of a slot in place, in one of the areas. */
  seal(area: Uint8Array, slot: number, security: Sealing): void {
    const end = slot * BATCH_PACKETS + this.counts[slot]!
    for (let i = slot * BATCH_PACKETS; i < end; i++) security.seal(area, this.offsets[i]!, this.lengths[i]!)
  }

  /** Encrypts a claimed batch into a thread's area. After a takeover the result is garbage, and is never read. */
  sealCopy(thread: number, batch: number, security: Sealing): void {
    const slot = slotOf(batch)
    const start = slot * SLOT_BYTES
    const output = this.#outputs[thread]!
    output.set(this.input.subarray(start, start + this.sizes[slot]!), start)
    this.seal(output, slot, security)
    Atomics.store(this.#finished, slot * this.#outputs.length + thread, batch)
  }

  /** The output area that has the encrypted batch. Undefined if no encryption thread has finished it. */
  outputOf(batch: number): Uint8Array | undefined {
    const threads = this.#outputs.length
    for (let i = 0; i < threads; i++) {
      if (Atomics.load(this.#finished, slotOf(batch) * threads + i) === batch) return this.#outputs[i]
    }
    return undefined
  }

  /** Wakes at most `count` sleeping threads. It prefers the first ones, whose code and caches are warm. */
  wake(count: number): void {
    for (let i = 0, woken = 0; i < this.asleep.length && woken < count; i++) {
      if (Atomics.exchange(this.asleep, i, 0) === 0) continue
      Atomics.notify(this.asleep, i)
      woken++
    }
  }
}
