// A single-producer, single-consumer ring buffer, which two threads may share. In: messages as (kind, three words,
// bytes). Out: the same messages, whole and in order. A message of up to a quarter of the ring is stored contiguously
// and read in place; a longer one is sent in chunks as the reader makes room, and reassembled by the reader. Neither
// side ever blocks: the owner handles waiting and wake-ups.

import { copyBytes } from '../../base/wire/copy.js'

/**
 * Bytes before the data: the two positions, each on a cache line of its own so that the sides do not slow each other.
 */
const CONTROL_BYTES = 128
const HEAD_WORD = 0
const TAIL_WORD = 16

// A chunk:  +0 length of the bytes that follow | +4 kind, flags << 8 | +8 length of the whole message | +12 a |
//           +16 b | +20 c
const CHUNK_HEADER_BYTES = 24
const LENGTH = 0
const KIND = 1
const TOTAL = 2
const A = 3
const B = 4
const C = 5
const FIRST = 0x100
const LAST = 0x200
const KIND_MASK = 0xff
/**
 * A chunk kind that marks the rest of the ring as unused; the next chunk is at the start. Message kinds are never 0.
 */
const SKIP = 0

/** Smallest data area; a power of two, as every size is. */
export const MIN_RING_BYTES = 1024
/** The maximum ring buffer size, limited because positions are compared as 32-bit differences. */
export const MAX_RING_BYTES = 1 << 30
/** A reassembly buffer of up to this size is kept for the next long message. */
const KEPT_ASSEMBLY_BYTES = 1 << 20
/**
 * V8 copies into shared memory byte by byte, unless both sides are aligned alike. `Buffer.fill` calls memcpy, which is
 * up to 25 times as fast, but costs more for each call.
 */
export const FILLED_BYTES_MIN = 8 << 10

export function ringBytes(dataBytes: number): number {
  if (dataBytes < MIN_RING_BYTES || dataBytes > MAX_RING_BYTES || (dataBytes & (dataBytes - 1)) !== 0) {
    throw new RangeError(`ring size ${dataBytes} is not a power of two from ${MIN_RING_BYTES} to ${MAX_RING_BYTES}`)
  }
  return CONTROL_BYTES + dataBytes
}

/** Empties a ring that neither side uses. */
export function clearRing(memory: ArrayBuffer | SharedArrayBuffer, offset: number): void {
  new Uint8Array(memory, offset, CONTROL_BYTES).fill(0)
}

function align8(n: number): number {
  return (n + 7) & ~7
}

export class RingWriter {
  #control!: Int32Array
  #words!: Uint32Array
  #bytes!: Uint8Array
  /** The same bytes, if they are shared. */
  #shared: Buffer | undefined
  #size = 0
  /** Longest run of message bytes that one chunk carries. */
  maxChunk = 0

  constructor(memory: ArrayBuffer | SharedArrayBuffer, offset: number, dataBytes: number) {
    this.moveTo(memory, offset, dataBytes)
  }

  /** Switches the writer to another, empty ring buffer. This is allowed in the middle of a message. */
  moveTo(memory: ArrayBuffer | SharedArrayBuffer, offset: number, dataBytes: number): void {
    ringBytes(dataBytes)
    this.#control = new Int32Array(memory, offset, CONTROL_BYTES / 4)
    this.#words = new Uint32Array(memory, offset + CONTROL_BYTES, dataBytes / 4)
    this.#bytes = new Uint8Array(memory, offset + CONTROL_BYTES, dataBytes)
    this.#shared = memory instanceof ArrayBuffer ? undefined : Buffer.from(memory, offset + CONTROL_BYTES, dataBytes)
    this.#size = dataBytes
    this.maxChunk = dataBytes / 4 - CHUNK_HEADER_BYTES
  }

  /**
   * Writes a message, or continues one from its byte `from` (initially 0). Returns the position reached: `len` if the
   * message is complete, less if the ring filled up, and -1 if nothing could be written.
   */
  write(
    kind: number,
    a: number,
    b: number,
    c: number,
    buf: Uint8Array,
    off: number,
    len: number,
    from: number,
  ): number {
    let done = from
    let progress = -1
    do {
      const length = Math.min(len - done, this.maxChunk)
      const at = this.#claim(align8(CHUNK_HEADER_BYTES + length))
      if (at < 0) return progress
      const word = at >> 2
      const words = this.#words
      let flags = 0
      if (done === 0) flags |= FIRST
      if (done + length === len) flags |= LAST
      words[word + LENGTH] = length
      words[word + KIND] = kind | flags
      words[word + TOTAL] = len
      words[word + A] = a
      words[word + B] = b
      words[word + C] = c
      const start = at + CHUNK_HEADER_BYTES
      if (length < FILLED_BYTES_MIN || this.#shared === undefined)
        copyBytes(buf, off + done, this.#bytes, start, length)
      else this.#shared.fill(buf.subarray(off + done, off + done + length), start, start + length)
      this.#publish(align8(CHUNK_HEADER_BYTES + length))
      done += length
      progress = done
    } while (done < len)
    return progress
  }

  get empty(): boolean {
    return Atomics.load(this.#control, HEAD_WORD) === Atomics.load(this.#control, TAIL_WORD)
  }

  /**
   * Returns the offset of `size` contiguous free bytes, or -1 if there is no room. Skips the end of the buffer if it is
   * too short.
   */
  #claim(size: number): number {
    const head = Atomics.load(this.#control, HEAD_WORD) >>> 0
    const tail = Atomics.load(this.#control, TAIL_WORD) >>> 0
    const free = this.#size - ((head - tail) >>> 0)
    const at = head & (this.#size - 1)
    const toEnd = this.#size - at
    if (size <= toEnd) return size <= free ? at : -1
    if (toEnd + size > free) return -1
    this.#words[(at >> 2) + KIND] = SKIP
    this.#publish(toEnd)
    return 0
  }

  #publish(size: number): void {
    Atomics.store(this.#control, HEAD_WORD, (this.#control[HEAD_WORD]! + size) | 0)
  }
}

const NOTHING = new Uint8Array(0)

/** The reading side of the ring. `peek` exposes the oldest message in the fields, and `consume` releases it. */
export class RingReader {
  #control!: Int32Array
  #words!: Uint32Array
  #bytes!: Uint8Array
  #size = 0
  /** The rings to which the writer has moved, oldest first. */
  readonly #following: (readonly [ArrayBuffer | SharedArrayBuffer, number, number])[] = []
  /** The longest message that is accepted; a longer one means that the ring is corrupt. */
  readonly #maxMessage: number
  /** The size of the chunk that `peek` exposes; 0 if there is none, or the message was reassembled outside the ring. */
  #shown = 0
  #ready = false
  #assembly = NOTHING
  #assembled = 0

  kind = 0
  a = 0
  b = 0
  c = 0
  /** The message's bytes; valid until `consume`. */
  buf: Uint8Array = NOTHING
  off = 0
  len = 0

  constructor(memory: ArrayBuffer | SharedArrayBuffer, offset: number, dataBytes: number, maxMessage: number) {
    this.#maxMessage = maxMessage
    this.#moveTo(memory, offset, dataBytes)
  }

  /** Registers the ring buffer to which the writer has switched. The reader drains the earlier buffers first. */
  follow(memory: ArrayBuffer | SharedArrayBuffer, offset: number, dataBytes: number): void {
    this.#following.push([memory, offset, dataBytes])
  }

  #moveTo(memory: ArrayBuffer | SharedArrayBuffer, offset: number, dataBytes: number): void {
    ringBytes(dataBytes)
    this.#control = new Int32Array(memory, offset, CONTROL_BYTES / 4)
    this.#words = new Uint32Array(memory, offset + CONTROL_BYTES, dataBytes / 4)
    this.#bytes = new Uint8Array(memory, offset + CONTROL_BYTES, dataBytes)
    this.#size = dataBytes
  }

  /** Returns true if a whole message is available. Chunks of an incomplete message are copied out, which makes room. */
  peek(): boolean {
    if (this.#ready) return true
    for (;;) {
      const tail = this.#control[TAIL_WORD]! >>> 0
      const head = Atomics.load(this.#control, HEAD_WORD) >>> 0
      if (head === tail) {
        if (this.#following.length === 0) return false
        this.#moveTo(...this.#following.shift()!)
        continue
      }
      const at = tail & (this.#size - 1)
      const word = at >> 2
      const words = this.#words
      const kindAndFlags = words[word + KIND]!
      if (kindAndFlags === SKIP) {
        this.#release(this.#size - at)
        continue
      }
      const length = words[word + LENGTH]!
      const total = words[word + TOTAL]!
      if (length > total || total > this.#maxMessage || at + CHUNK_HEADER_BYTES + length > this.#size) {
        throw new Error(`ring buffer: a chunk of ${length} bytes of a message of ${total} bytes`)
      }
      const size = align8(CHUNK_HEADER_BYTES + length)
      if ((kindAndFlags & (FIRST | LAST)) === (FIRST | LAST)) {
        this.#show(kindAndFlags & KIND_MASK, word, this.#bytes, at + CHUNK_HEADER_BYTES, length)
        this.#shown = size
        return true
      }
      if ((kindAndFlags & FIRST) !== 0) {
        if (this.#assembly.length < total) this.#assembly = new Uint8Array(total)
        this.#assembled = 0
      }
      if (this.#assembled + length > total) throw new Error('ring buffer: chunks exceed their message')
      copyBytes(this.#bytes, at + CHUNK_HEADER_BYTES, this.#assembly, this.#assembled, length)
      this.#assembled += length
      const last = (kindAndFlags & LAST) !== 0
      if (last) this.#show(kindAndFlags & KIND_MASK, word, this.#assembly, 0, total)
      this.#release(size)
      if (last) return true
    }
  }

  /** Bytes of the ring in use, chunk headers included; what the writer adds meanwhile may be missing. */
  get used(): number {
    return (Atomics.load(this.#control, HEAD_WORD) - this.#control[TAIL_WORD]!) >>> 0
  }

  consume(): void {
    if (!this.#ready) return
    this.#ready = false
    this.buf = NOTHING
    if (this.#shown > 0) {
      const size = this.#shown
      this.#shown = 0
      this.#release(size)
    } else if (this.#assembly.length > KEPT_ASSEMBLY_BYTES) this.#assembly = NOTHING
  }

  #show(kind: number, word: number, buf: Uint8Array, off: number, len: number): void {
    const words = this.#words
    this.kind = kind
    this.a = words[word + A]!
    this.b = words[word + B]!
    this.c = words[word + C]!
    this.buf = buf
    this.off = off
    this.len = len
    this.#ready = true
  }

  #release(size: number): void {
    Atomics.store(this.#control, TAIL_WORD, (this.#control[TAIL_WORD]! + size) | 0)
  }
}
