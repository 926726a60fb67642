// Splits a byte stream into frames, each of which starts with its length as a little-endian u32.

import { BORROWED_BYTES_MIN, borrowBytes, freeBytes } from '../../base/borrowed-bytes.js'
import { readU32 } from '../../base/wire/cursor.js'

/** An estimate of the memory of a chunk without its bytes. It matters if the sender writes one byte at a time. */
export const CHUNK_OVERHEAD_BYTES = 256

/** A part that is shared with another frame is not freed. */
function joinAndFree(parts: readonly Uint8Array[], length: number): Uint8Array {
  const whole = borrowBytes(length)
  let at = 0
  for (const part of parts) {
    const used = part.subarray(0, length - at)
    whole.set(used, at)
    at += used.length
    freeBytes(used)
  }
  return whole
}

/** Throws a RangeError for a frame above `maxBytes`. */
export class FrameReader {
  /** The number of frames that were returned. */
  count = 0
  /** Joins the chunks of a large frame in borrowed memory, and frees them. Their source must not use them again. */
  reusesMemory = false
  readonly #maxBytes: number
  readonly #chunks: Uint8Array[] = []
  /** The bytes of the first chunk that are taken. */
  #offset = 0
  #bytes = 0
  /** The bytes of a skipped frame that have not arrived yet. */
  #skippedBytes = 0

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  /** The memory of frames that are incomplete or not yet taken. */
  get bufferedBytes(): number {
    return this.#bytes + this.#chunks.length * CHUNK_OVERHEAD_BYTES
  }

  /** Returns the first chunk, after extending it to at least `length` unread bytes. */
  #peek(length: number): Uint8Array {
    const chunks = this.#chunks
    const first = chunks[0]!
    if (first.length - this.#offset >= length) return first
    chunks[0] = first.subarray(this.#offset)
    this.#offset = 0
    let count = 0
    let surplus = -length
    while (surplus < 0) surplus += chunks[count++]!.length
    const parts = chunks.splice(0, count)
    if (surplus > 0) chunks.unshift(parts.at(-1)!.subarray(-surplus))
    const isReused = this.reusesMemory && length >= BORROWED_BYTES_MIN
    chunks.unshift(isReused ? joinAndFree(parts, length) : Buffer.concat(parts, length))
    return chunks[0]!
  }

  /** Takes ownership of the chunk and yields the frames that it completes. */
  *take(chunk: Uint8Array): Generator<Uint8Array> {
    this.add(chunk)
    for (let frame = this.next(); frame !== undefined; frame = this.next()) yield frame
  }

  /** Takes ownership of the chunk. */
  add(chunk: Uint8Array): void {
    const skipped = Math.min(this.#skippedBytes, chunk.length)
    this.#skippedBytes -= skipped
    if (skipped === chunk.length) return
    this.#chunks.push(skipped === 0 ? chunk : chunk.subarray(skipped))
    this.#bytes += chunk.length - skipped
  }

  get isSkipping(): boolean {
    return this.#skippedBytes > 0
  }

  /** The length of the first frame; 0 until it is known. */
  get firstLength(): number {
    return this.#bytes < 4 ? 0 : readU32(this.#peek(4), this.#offset, true)
  }

  /** The start of the first frame, without its length. Undefined until that much has arrived. */
  protected head(length: number): Uint8Array | undefined {
    if (this.#bytes < 4 + length) return undefined
    const chunk = this.#peek(4 + length)
    // Not a Buffer: its `slice` does not copy, so decoded values would share memory with the frame.
    return new Uint8Array(chunk.buffer, chunk.byteOffset + this.#offset + 4, length)
  }

  /** Discards the first frame, including the part that is still to arrive. */
  protected skip(): void {
    this.#skippedBytes = 4 + this.firstLength + this.#offset
    this.#offset = 0
    this.#bytes = 0
    this.count++
    for (const chunk of this.#chunks.splice(0)) this.add(chunk)
  }

  /** Removes the first frame, and returns it without its length. Undefined if it is incomplete. */
  next(): Uint8Array | undefined {
    const length = this.firstLength
    if (length > this.#maxBytes) throw new RangeError(`a frame of ${length} bytes is too long`)
    const frame = this.head(length)
    if (frame === undefined) return undefined
    this.count++
    this.#bytes -= 4 + length
    this.#offset += 4 + length
    if (this.#offset === this.#chunks[0]!.length) {
      this.#chunks.shift()
      this.#offset = 0
    }
    return frame
  }
}
