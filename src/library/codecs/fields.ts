// Little-endian fields of the replicas' messages, one after the other. A reader that runs past the end, or finds a
// number that cannot be, returns zeros from there on and says so in `isWhole`: decoders check once, at the end.

import { pooledBytes } from './pooled-bytes.js'

const DEFAULT_CAPACITY = 256
const ENCODER = new TextEncoder()
/** One view for all: a view of each message would cost more than all its fields. */
const DOUBLE = new Uint8Array(8)
const DOUBLE_VIEW = new DataView(DOUBLE.buffer)
/** A mark at the beginning is part of the text. */
const DECODER = new TextDecoder('utf-8', { ignoreBOM: true })

export class FieldWriter {
  #bytes: Uint8Array
  #length = 0

  constructor(capacity = DEFAULT_CAPACITY) {
    this.#bytes = pooledBytes(capacity)
  }

  u32(value: number): void {
    const at = this.#grow(4)
    this.#putU32(at, value)
  }

  /** A whole number of up to 53 bits, as a double. */
  u53(value: number): void {
    const at = this.#grow(8)
    DOUBLE_VIEW.setFloat64(0, value, true)
    for (let i = 0; i < 8; i++) this.#bytes[at + i] = DOUBLE[i]!
  }

  fingerprint([first, second]: readonly [number, number]): void {
    this.u32(first)
    this.u32(second)
  }

  /** The count, then the elements. */
  list<T>(items: readonly T[], write: (item: T) => void): void {
    this.u32(items.length)
    for (const item of items) write(item)
  }

  /** The rest of a message. */
  raw(bytes: Uint8Array): void {
    const at = this.#grow(bytes.length)
    this.#bytes.set(bytes, at)
  }

  /** The length, then the bytes. */
  bytes(bytes: Uint8Array): void {
    this.u32(bytes.length)
    this.raw(bytes)
  }

  /** As UTF-8. */
  text(value: string): void {
    const { length } = value
    const at = this.#grow(4 + length)
    this.#putU32(at, length)
    // Most names have only letters of one byte, and few.
    for (let i = 0; i < length; i++) {
      const letter = value.charCodeAt(i)
      if (letter > 0x7f) {
        this.#length = at
        this.bytes(ENCODER.encode(value))
        return
      }
      this.#bytes[at + 4 + i] = letter
    }
  }

  /** What was written; a view, to be copied by whoever keeps it for long. */
  finish(): Uint8Array {
    return this.#bytes.subarray(0, this.#length)
  }

  #putU32(at: number, value: number): void {
    const bytes = this.#bytes
    bytes[at] = value
    bytes[at + 1] = value >>> 8
    bytes[at + 2] = value >>> 16
    bytes[at + 3] = value >>> 24
  }

  #grow(bytes: number): number {
    const at = this.#length
    this.#length += bytes
    if (this.#length > this.#bytes.length) {
      const larger = new Uint8Array(2 * this.#length)
      larger.set(this.#bytes.subarray(0, at))
      this.#bytes = larger
    }
    return at
  }
}

export class FieldReader {
  readonly #bytes: Uint8Array
  #at = 0
  #isBroken = false

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
  }

  /** Everything was there, and nothing is left. */
  get isWhole(): boolean {
    return !this.#isBroken && this.#at === this.#bytes.length
  }

  u32(): number {
    if (!this.#has(4)) return 0
    const bytes = this.#bytes
    const at = this.#at - 4
    return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0
  }

  /** A count that may be larger than 32 bits. */
  u53(): number {
    const value = this.#has(8) ? this.#double(this.#at - 8) : 0
    if (Number.isSafeInteger(value) && value >= 0) return value
    this.#isBroken = true
    return 0
  }

  fingerprint(): readonly [number, number] {
    return [this.u32(), this.u32()]
  }

  /** `leastBytes`: of one element; bounds what a wrong count can make us allocate. */
  list<T>(leastBytes: number, read: () => T): T[] {
    const count = this.u32()
    if (count * leastBytes > this.#bytes.length - this.#at) this.#isBroken = true
    return this.#isBroken ? [] : Array.from({ length: count }, read)
  }

  /** All that is left; a view. */
  rest(): Uint8Array {
    const rest = this.#bytes.subarray(this.#at)
    this.#at = this.#bytes.length
    return rest
  }

  /** A view. */
  bytes(): Uint8Array {
    const length = this.u32()
    return this.#has(length) ? this.#bytes.subarray(this.#at - length, this.#at) : new Uint8Array()
  }

  text(): string {
    return DECODER.decode(this.bytes())
  }

  #double(at: number): number {
    for (let i = 0; i < 8; i++) DOUBLE[i] = this.#bytes[at + i]!
    return DOUBLE_VIEW.getFloat64(0, true)
  }

  #has(bytes: number): boolean {
    if (this.#isBroken || this.#at + bytes > this.#bytes.length) {
      this.#isBroken = true
      return false
    }
    this.#at += bytes
    return true
  }
}

export function checkRead(fields: FieldReader): void {
  if (!fields.isWhole) throw new RangeError('the bytes contradict themselves')
}
