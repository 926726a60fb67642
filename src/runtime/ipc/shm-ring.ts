// Both ends of a libqb ring buffer in shared memory (spec: ipc 7.5 to 7.8). One process writes and the other reads. The
// peer is untrusted and can change any byte at any time, so sizes and this side's position are kept locally, and values
// from shared memory are read once and validated. The data is mapped twice in a row, so a chunk that wraps around
// continues in the second mapping.

import type { ArenaSlot } from '../../base/sys/arena.js'
import { SharedSemaphore } from '../../base/sys/semaphore.js'
import { copyBytes } from '../../base/wire/copy.js'
import {
  CHUNK_HEADER_WORDS,
  CHUNK_MARGIN_BYTES,
  ChunkMagic,
  RequestHeader,
  RingHeader,
} from '../../base/wire/ipc-transport.js'

/** Where a ring lies in a slot, in bytes, and how large its data is. */
export interface RingPlace {
  readonly header: number
  readonly data: number
  readonly dataBytes: number
  /** The maximum message size, in bytes. */
  readonly maxMessage: number
}

function chunkWords(length: number): number {
  return CHUNK_HEADER_WORDS + ((length + 3) >>> 2)
}

/** The writing end of a libqb ring buffer. */
export class ShmRingWriter {
  readonly semaphore: SharedSemaphore
  readonly #bytes: Uint8Array
  readonly #words: Int32Array
  readonly #headerWord: number
  readonly #dataWord: number
  readonly #wordSize: number
  readonly #maxMessage: number
  #write = 0

  constructor(slot: ArenaSlot, place: RingPlace) {
    this.#bytes = slot.bytes
    this.#words = slot.words
    this.#headerWord = place.header >> 2
    this.#dataWord = place.data >> 2
    this.#wordSize = place.dataBytes >> 2
    this.#maxMessage = place.maxMessage
    this.semaphore = new SharedSemaphore(slot.pointer(place.header + RingHeader.semaphore))
  }

  /**
   * Writes a message of two parts. Writes nothing and returns 'full' if there is no room, 'long' if it exceeds the
   * agreed size, or 'invalid' if the reader's position is out of range.
   */
  write(
    head: Uint8Array,
    headOff: number,
    headLen: number,
    body: Uint8Array,
    bodyOff: number,
    bodyLen: number,
  ): 'written' | 'full' | 'long' | 'invalid' {
    const length = headLen + bodyLen
    if (length > this.#maxMessage) return 'long'
    const free = this.#freeWords()
    if (free < 0) return 'invalid'
    if (free * 4 < length + CHUNK_MARGIN_BYTES) return 'full'
    const words = this.#words
    const at = this.#dataWord + this.#write
    words[at] = 0
    Atomics.store(words, at + 1, ChunkMagic.ALLOCATED)
    const payload = (at + CHUNK_HEADER_WORDS) * 4
    copyBytes(head, headOff, this.#bytes, payload, headLen)
    if (bodyLen > 0) copyBytes(body, bodyOff, this.#bytes, payload + headLen, bodyLen)
    words[at] = length
    this.#write = (this.#write + chunkWords(length)) % this.#wordSize
    Atomics.store(words, this.#headerWord, this.#write)
    Atomics.store(words, at + 1, ChunkMagic.VALID)
    this.semaphore.post()
    return 'written'
  }

  /** The number of free words; negative if the reader's position is out of range. */
  #freeWords(): number {
    const read = Atomics.load(this.#words, this.#headerWord + (RingHeader.readPosition >> 2))
    if (read < 0 || read >= this.#wordSize) return -1
    const write = this.#write
    if (write > read) return read - write + this.#wordSize - 1
    if (write < read) return read - write - 1
    return this.semaphore.value > 0 ? 0 : this.#wordSize
  }
}

/** The reading end of a libqb ring buffer. Messages are read in place. */
export class ShmRingReader {
  readonly semaphore: SharedSemaphore
  /** The offset in `bytes`, and the length according to its header, of the message that `next` returned. */
  off = 0
  len = 0
  readonly bytes: Uint8Array
  readonly #words: Int32Array
  readonly #headerWord: number
  readonly #dataWord: number
  readonly #wordSize: number
  readonly #maxMessage: number
  #read = 0
  #shownWords = 0

  constructor(slot: ArenaSlot, place: RingPlace) {
    this.bytes = slot.bytes
    this.#words = slot.words
    this.#headerWord = place.header >> 2
    this.#dataWord = place.data >> 2
    this.#wordSize = place.dataBytes >> 2
    this.#maxMessage = place.maxMessage
    this.semaphore = new SharedSemaphore(slot.pointer(place.header + RingHeader.semaphore))
  }

  get isEmpty(): boolean {
    return this.semaphore.value <= 0
  }

  /**
   * Exposes the next message, which must be released with `reclaim` or `unread`. Returns 'none' if the ring is empty;
   * any other text describes corruption, after which nothing more can be read.
   */
  next(): 'message' | 'none' | RingFault {
    return this.semaphore.tryTake() ? this.#show() : 'none'
  }

  /** Like `next`, but blocks for at most `microseconds` while the ring is empty. */
  nextWithin(microseconds: number): 'message' | 'none' | RingFault {
    return this.semaphore.take(microseconds) ? this.#show() : 'none'
  }

  /** Puts the current message back, so that `next` returns it again. */
  unread(): void {
    this.semaphore.post()
  }

  /** Releases the current message's space to the writer. */
  reclaim(): void {
    const words = this.#words
    const at = this.#dataWord + this.#read
    // Clear the chunk header before publishing the read position, because the writer may reuse the space immediately.
    words[at] = 0
    Atomics.store(words, at + 1, ChunkMagic.DEAD)
    this.#read = (this.#read + this.#shownWords) % this.#wordSize
    Atomics.store(words, this.#headerWord + (RingHeader.readPosition >> 2), this.#read)
  }

  #show(): 'message' | RingFault {
    const at = this.#dataWord + this.#read
    if (Atomics.load(this.#words, at + 1) !== ChunkMagic.VALID) return 'a chunk without a valid marker'
    const length = this.#words[at]!
    if (length < RequestHeader.bytes || length > this.#maxMessage) return 'a message with an invalid length'
    const payload = at + CHUNK_HEADER_WORDS
    const size = this.#words[payload + (RequestHeader.size >> 2)]!
    if (size < RequestHeader.bytes || size > length) return 'a header that does not match the message length'
    this.#shownWords = chunkWords(length)
    this.off = payload * 4
    this.len = size
    return 'message'
  }
}

export type RingFault =
  | 'a chunk without a valid marker'
  | 'a message with an invalid length'
  | 'a header that does not match the message length'
