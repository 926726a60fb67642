// The ring thread's side of parallel encryption. In: plaintext packets with their destinations. Out: the encrypted
// packets, in the same order. It never waits for an encryption thread: if the oldest batch is not ready, it encrypts
// unclaimed batches, and then that batch itself.

import { DATAGRAM_SIZE_MAX } from '../../base/sys/datagrams.js'
import { sealedLength } from '../../engine/knet/mtu.js'
import {
  BATCH_BYTES,
  BATCH_PACKETS,
  BATCHES,
  type Sealing,
  type SealMemory,
  SealWord,
  SLOT_BYTES,
  slotOf,
} from './seal-memory.js'

/** With fewer batches queued, waking a thread costs as much time as it saves. Each further batch wakes one. */
export const WAKE_BATCHES = 4

/** Takes an encrypted packet, which is valid only during the call. It must not use the queue. */
export type SealedSink<To> = (bytes: Uint8Array, off: number, length: number, to: To) => void

export class SealQueue<To> {
  /** The buffer in which packets are built. */
  readonly bytes: Uint8Array
  readonly #memory: SealMemory
  readonly #sink: SealedSink<To>
  readonly #destinations = new Array<To>(BATCHES * BATCH_PACKETS)
  /** By slot: 1 if this thread has encrypted the batch, in the input area. */
  readonly #sealedHere = new Uint8Array(BATCHES)
  #security: Sealing
  /** The numbers of the oldest batch and of the one being filled; the packets and bytes in the latter. */
  #head: number
  #tail: number
  #count = 0
  #size = 0

  constructor(memory: SealMemory, security: Sealing, sink: SealedSink<To>) {
    this.bytes = memory.input
    this.#memory = memory
    this.#security = security
    this.#sink = sink
    this.#head = Atomics.load(memory.words, SealWord.PUBLISHED)
    this.#tail = this.#head
  }

  /** The offset in `bytes` at which to write the next plaintext. */
  get next(): number {
    return slotOf(this.#tail) * SLOT_BYTES + this.#size + this.#security.headroom
  }

  /** Queues the plaintext at `next`, and returns its encrypted length. A full queue passes on its oldest batch. */
  add(length: number, to: To): number {
    const sealed = sealedLength(length, this.#security)
    if (sealed > DATAGRAM_SIZE_MAX) throw new RangeError(`a datagram of ${sealed} bytes is too large`)
    const slot = slotOf(this.#tail)
    const packet = slot * BATCH_PACKETS + this.#count++
    this.#memory.offsets[packet] = slot * SLOT_BYTES + this.#size
    this.#memory.lengths[packet] = length
    this.#destinations[packet] = to
    this.#size += sealed
    if (this.#size < BATCH_BYTES && this.#count < BATCH_PACKETS) return sealed
    this.#publish()
    const queued = (this.#tail - this.#head) | 0
    if (queued >= WAKE_BATCHES) this.#memory.wake(1)
    if (queued === BATCHES) this.#passOldest()
    return sealed
  }

  /** Passes all queued packets to the sink. */
  drain(): void {
    if (this.#count > 0) this.#publish()
    while (this.#head !== this.#tail) this.#passOldest()
  }

  /** Changes this thread's key, after passing on the packets that were queued under the old one. */
  use(security: Sealing): void {
    this.drain()
    this.#security = security
  }

  #publish(): void {
    const memory = this.#memory
    const slot = slotOf(this.#tail)
    memory.counts[slot] = this.#count
    memory.sizes[slot] = this.#size
    this.#sealedHere[slot] = 0
    this.#count = 0
    this.#size = 0
    memory.publish(this.#tail)
    this.#tail = (this.#tail + 1) | 0
  }

  #passOldest(): void {
    const memory = this.#memory
    const slot = slotOf(this.#head)
    while (this.#sealedHere[slot] === 0 && memory.outputOf(this.#head) === undefined) {
      const taken = slotOf(memory.claim() ?? this.#head)
      memory.seal(memory.input, taken, this.#security)
      this.#sealedHere[taken] = 1
    }
    const area = this.#sealedHere[slot] === 1 ? memory.input : memory.outputOf(this.#head)!
    const end = slot * BATCH_PACKETS + memory.counts[slot]!
    for (let i = slot * BATCH_PACKETS; i < end; i++) {
      this.#sink(area, memory.offsets[i]!, sealedLength(memory.lengths[i]!, this.#security), this.#destinations[i]!)
    }
    this.#head = (this.#head + 1) | 0
  }
}
