// The memory that the ring thread shares with the encryption thread: a circular queue of batches of packets. Only the
// ring thread writes the input area, and only the encryption thread writes the output area. The ring thread can
// therefore take over any batch, and a late encryption thread damages nothing that is still in use.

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
  /** The number of the first batch that neither thread has claimed. */
  CLAIMED: 1,
  /** How many keys have been posted to the encryption thread. */
  KEYS: 2,
  /** 1 while the encryption thread sleeps, or is about to. */
  ASLEEP: 3,
  STOP: 4,
  STOPPED: 5,
} as const
const WORDS = 16
const TABLES_BYTES = 4 * (WORDS + 3 * BATCHES + 2 * BATCHES * BATCH_PACKETS)
const AREA_BYTES = BATCHES * SLOT_BYTES

export type Sealing = Pick<PacketSecurity, 'headroom' | 'block' | 'digest' | 'seal'>

export function slotOf(batch: number): number {
  return batch & (BATCHES - 1)
}

export class SealMemory {
  readonly buffer: SharedArrayBuffer
  readonly words: Int32Array
  /** By slot: the number of the batch in the output area; the packets and bytes in the input area. */
  readonly finished: Int32Array
  readonly counts: Int32Array
  readonly sizes: Int32Array
  /** By packet, BATCH_PACKETS per slot: its offset in both areas, and the length of its plaintext. */
  readonly offsets: Int32Array
  readonly lengths: Int32Array
  readonly input: Uint8Array
  readonly output: Uint8Array

  constructor(buffer: SharedArrayBuffer = new SharedArrayBuffer(2 * AREA_BYTES + TABLES_BYTES)) {
    this.buffer = buffer
    // V8 copies unaligned ranges of a SharedArrayBuffer byte by byte; through an ordinary view it uses memcpy.
    const areas = viewMemory(BigInt(addressOf(new Uint8Array(buffer))), 2 * AREA_BYTES)
    this.input = new Uint8Array(areas, 0, AREA_BYTES)
    this.output = new Uint8Array(areas, AREA_BYTES)
    const after = (table: Int32Array, length: number): Int32Array =>
      new Int32Array(buffer, table.byteOffset + table.byteLength, length)
    this.words = new Int32Array(buffer, 2 * AREA_BYTES, WORDS)
    this.finished = after(this.words, BATCHES)
    this.counts = after(this.finished, BATCHES)
    this.sizes = after(this.counts, BATCHES)
    this.offsets = after(this.sizes, BATCHES * BATCH_PACKETS)
    this.lengths = after(this.offsets, BATCHES * BATCH_PACKETS)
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

  /** Encrypts the packets of a slot in place, in one of the two areas. */
  seal(area: Uint8Array, slot: number, security: Sealing): void {
    const end = slot * BATCH_PACKETS + this.counts[slot]!
    for (let i = slot * BATCH_PACKETS; i < end; i++) security.seal(area, this.offsets[i]!, this.lengths[i]!)
  }

  /** Encrypts a claimed batch into the output area. After a takeover the result is garbage, and is never read. */
  sealCopy(batch: number, security: Sealing): void {
    const slot = slotOf(batch)
    const start = slot * SLOT_BYTES
    this.output.set(this.input.subarray(start, start + this.sizes[slot]!), start)
    this.seal(this.output, slot, security)
    Atomics.store(this.finished, slot, batch)
  }

  wake(): void {
    if (Atomics.exchange(this.words, SealWord.ASLEEP, 0) === 1) Atomics.notify(this.words, SealWord.ASLEEP)
  }
}
