// Splits a byte stream into frames, each of which starts with its length as a little-endian u32.

import { readU32 } from '../../base/wire/cursor.js'

/** An estimate of the memory of a chunk without its bytes. It matters if the sender writes one byte at a time. */
export const CHUNK_OVERHEAD_BYTES = 256

/** Throws a RangeError for a frame above `maxBytes`. */
export class FrameReader {
  /** The number of frames that were returned. */
  count = 0
  readonly #maxBytes: number
  readonly #chunks: Uint8Array[] = []
  #bytes = 0

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  /** The memory of frames that are incomplete or not yet taken. */
  get bufferedBytes(): number {
    return this.#bytes + this.#chunks.length * CHUNK_OVERHEAD_BYTES
  }

  /** The first chunk, merged with the others if it is shorter than a length prefix. */
  #peek(): Uint8Array {
    const first = this.#chunks[0]!
    if (first.length >= 4) return first
    const joined = Buffer.concat(this.#chunks)
    this.#chunks.splice(0, this.#chunks.length, joined)
    return joined
  }

  /** Takes ownership of the chunk and yields the frames that it completes. */
  *take(chunk: Uint8Array): Generator<Uint8Array> {
    this.add(chunk)
    for (let frame = this.next(); frame !== undefined; frame = this.next()) yield frame
  }

  /** Takes ownership of the chunk. */
  add(chunk: Uint8Array): void {
    this.#chunks.push(chunk)
    this.#bytes += chunk.length
  }

  /** Removes the first frame, and returns it without its length. Undefined if it is incomplete. */
  next(): Uint8Array | undefined {
    if (this.#bytes < 4) return undefined
    const length = readU32(this.#peek(), 0, true)
    if (length > this.#maxBytes) throw new RangeError(`a frame of ${length} bytes is too long`)
    if (this.#bytes < 4 + length) return undefined
    this.count++
    const { buffer, byteOffset } = this.#cut(4 + length)
    // Not a Buffer: its `slice` does not copy, so decoded values would share memory with the frame.
    return new Uint8Array(buffer, byteOffset + 4, length)
  }

  /** Removes `length` bytes, and returns an array that starts with them. */
  #cut(length: number): Uint8Array {
    const first = this.#chunks[0]!
    const whole = first.length >= length ? first : Buffer.concat(this.#chunks)
    if (whole !== first) this.#chunks.length = 0
    else this.#chunks.shift()
    if (whole.length > length) this.#chunks.unshift(whole.subarray(length))
    this.#bytes -= length
    return whole
  }
}
