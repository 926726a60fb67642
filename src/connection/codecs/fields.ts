// Sequential little-endian fields: the primitives below codecs.ts and the replication protocols. A reader that runs
// past the end of its input, or finds an invalid number, returns zeros from then on and reports it through `isWhole`,
// so a decoder needs only one check, after its last field.

import { bytesWithHeadroom, hasHeadroom, pooledBytes, truncated, withHeader } from '../../base/pooled-bytes.js'

const DEFAULT_CAPACITY = 256
const ENCODER = new TextEncoder()
/** Shared scratch space: creating a DataView per message would cost more than encoding all its fields. */
const DOUBLE = new DataView(new ArrayBuffer(8))
/** Preserves a leading byte order mark. */
const DECODER = new TextDecoder('utf-8', { ignoreBOM: true })
/** For longer text, TextDecoder is faster than a loop. */
const SHORT_TEXT_BYTES_MAX = 32
/** Scratch arrays for `shortAscii`, one per length. */
const CHAR_CODES = Array.from({ length: SHORT_TEXT_BYTES_MAX + 1 }, (_, length) => Array.from({ length }, () => 0))

export class FieldWriter {
  #bytes: Uint8Array
  #length = 0
  readonly #isSingleUse: boolean

  constructor(capacity = DEFAULT_CAPACITY, isSingleUse = false) {
    this.#bytes = isSingleUse ? bytesWithHeadroom(capacity) : pooledBytes(capacity)
    this.#isSingleUse = isSingleUse
  }

  /** A writer that is never reset, so that headers can be added to a large result without a copy. */
  static singleUse(capacity = DEFAULT_CAPACITY): FieldWriter {
    return new FieldWriter(capacity, true)
  }

  get length(): number {
    return this.#length
  }

  /** Reuses the buffer, so the result of an earlier `finish` becomes invalid. */
  reset(): void {
    this.#length = 0
  }

  u32(value: number): void {
    const at = this.#grow(4)
    this.#putU32(at, value)
  }

  /** Writes an integer of up to 53 bits as a double. */
  u53(value: number): void {
    const at = this.#grow(8)
    DOUBLE.setFloat64(0, value, true)
    this.#putU32(at, DOUBLE.getInt32(0, true))
    this.#putU32(at + 4, DOUBLE.getInt32(4, true))
  }

  fingerprint([first, second]: readonly [number, number]): void {
    this.u32(first)
    this.u32(second)
  }

  /** Writes the number of elements, followed by the elements. */
  list<T>(items: readonly T[], write: (item: T) => void): void {
    this.u32(items.length)
    for (const item of items) write(item)
  }

  /** Writes bytes without a length prefix, for the end of a message. */
  raw(bytes: Uint8Array): void {
    if (this.#isSingleUse && hasHeadroom(this.#length, bytes)) {
      // The result has no room left, so any further field moves it to another buffer.
      this.#bytes = this.finishWith(bytes)
      this.#length = this.#bytes.length
      return
    }
    const at = this.#grow(bytes.length)
    this.#bytes.set(bytes, at)
  }

  /** Writes length-prefixed bytes. */
  bytes(bytes: Uint8Array): void {
    this.u32(bytes.length)
    this.raw(bytes)
  }

  /** Prefixes the bytes that `write` appends with their length. */
  sized(write: () => void): void {
    const at = this.#grow(4)
    write()
    this.#putU32(at, this.#length - at - 4)
  }

  /** Length-prefixed UTF-8. */
  text(value: string): void {
    const { length } = value
    const at = this.#grow(4 + length)
    this.#putU32(at, length)
    // Fast path: most names are short and ASCII.
    for (let i = 0; i < length; i++) {
      const code = value.charCodeAt(i)
      if (code > 0x7f) {
        this.#length = at
        this.bytes(ENCODER.encode(value))
        return
      }
      this.#bytes[at + 4 + i] = code
    }
  }

  /** The encoded bytes. They may be a view of a pooled block: copy them to retain them. */
  finish(): Uint8Array {
    if (this.#isSingleUse) this.#bytes = truncated(this.#bytes, this.#length)
    return this.#length === this.#bytes.length ? this.#bytes : this.#bytes.subarray(0, this.#length)
  }

  /** The encoded bytes, followed by `body`. */
  finishWith(body: Uint8Array): Uint8Array {
    const bytes = withHeader(this.#length, body)
    bytes.set(this.finish())
    return bytes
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
      // A large value is usually followed by only a few fields.
      const capacity = Math.max(2 * this.#bytes.length, this.#length + DEFAULT_CAPACITY)
      const larger = this.#isSingleUse ? bytesWithHeadroom(capacity) : new Uint8Array(capacity)
      larger.set(this.#bytes.subarray(0, at))
      this.#bytes = larger
    }
    return at
  }
}

export class FieldReader {
  readonly #bytes: Uint8Array
  #at = 0
  #isMalformed = false
  #neededBytes = 0

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
  }

  /** True if every field was valid and no bytes remain. */
  get isWhole(): boolean {
    return !this.#isMalformed && this.#at === this.#bytes.length
  }

  /** True if every field so far was valid. */
  get isValid(): boolean {
    return !this.#isMalformed
  }

  get readBytes(): number {
    return this.#at
  }

  /** If the input ended too early, a lower bound of the length that it needs. Otherwise 0. */
  get neededBytes(): number {
    return this.#neededBytes
  }

  u32(): number {
    return this.#has(4) ? this.#int32(this.#at - 4) >>> 0 : 0
  }

  /** A non-negative safe integer. */
  u53(): number {
    const value = this.#has(8) ? this.#double(this.#at - 8) : 0
    if (Number.isSafeInteger(value) && value >= 0) return value
    this.#isMalformed = true
    return 0
  }

  /** Like `u53`, for a number that may exceed the safe integers. Not every integer of that size can be represented. */
  wideInteger(max: number): number {
    const value = this.#has(8) ? this.#double(this.#at - 8) : 0
    if (Number.isInteger(value) && value >= 0 && value <= max) return value
    this.#isMalformed = true
    return 0
  }

  fingerprint(): readonly [number, number] {
    return [this.u32(), this.u32()]
  }

  /**
   * Reads a counted list. `minBytes`, the smallest element size, limits the allocation that a corrupt count can cause.
   */
  list<T>(minBytes: number, read: () => T): T[] {
    const count = this.u32()
    if (!this.#fits(count * minBytes)) return []
    // A plain loop is several times faster than Array.from.
    const items: T[] = []
    for (let i = 0; i < count; i++) items.push(read())
    return items
  }

  /** A view of all remaining bytes. */
  rest(): Uint8Array {
    const rest = this.#bytes.subarray(this.#at)
    this.#at = this.#bytes.length
    return rest
  }

  /** A view of length-prefixed bytes. */
  bytes(): Uint8Array {
    const length = this.u32()
    return this.#has(length) ? this.#bytes.subarray(this.#at - length, this.#at) : new Uint8Array()
  }

  text(): string {
    const length = this.u32()
    if (!this.#has(length)) return ''
    const start = this.#at - length
    return shortAscii(this.#bytes, start, length) ?? DECODER.decode(this.#bytes.subarray(start, this.#at))
  }

  #int32(at: number): number {
    const bytes = this.#bytes
    return bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)
  }

  #double(at: number): number {
    DOUBLE.setInt32(0, this.#int32(at), true)
    DOUBLE.setInt32(4, this.#int32(at + 4), true)
    return DOUBLE.getFloat64(0, true)
  }

  #has(bytes: number): boolean {
    if (!this.#fits(bytes)) return false
    this.#at += bytes
    return true
  }

  #fits(bytes: number): boolean {
    if (this.#isMalformed) return false
    if (this.#at + bytes <= this.#bytes.length) return true
    this.#isMalformed = true
    this.#neededBytes = this.#at + bytes
    return false
  }
}

/** Fast path for names, which avoids a view and a native call. Returns undefined for long or non-ASCII text. */
function shortAscii(bytes: Uint8Array, start: number, length: number): string | undefined {
  const codes = CHAR_CODES[length]
  if (codes === undefined) return undefined
  for (let i = 0; i < length; i++) {
    const code = bytes[start + i]!
    if (code > 0x7f) return undefined
    codes[i] = code
  }
  return String.fromCharCode(...codes)
}

/** Throws a RangeError if the input was truncated, invalid or too long. */
export function checkRead(fields: FieldReader): void {
  if (!fields.isWhole) throw new RangeError('malformed data: truncated, invalid or too long')
}
