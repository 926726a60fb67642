// Compact fields for the keys and values of a RecordTree. Packed keys sort like their fields: numbers by value, and
// text by UTF-16 code units. These bytes never leave the process, so the reader does not validate them.

/** A smaller number takes one byte. Any other starts with this plus the number of bytes that follow. */
const LONG_NUMBER = 248
const SCRATCH_BYTES = 256
const TEXT_PIECE_UNITS = 64
/** Scratch arrays for decoding text, one per length. */
const CODE_UNITS = Array.from({ length: TEXT_PIECE_UNITS + 1 }, (_, length) => Array.from({ length }, () => 0))

export class FieldPacker {
  readonly #scratch: Uint8Array = new Uint8Array(SCRATCH_BYTES)
  /** Views of the scratch space by length, so that packing allocates nothing. */
  readonly #views: Uint8Array[] = []
  #bytes = this.#scratch
  #length = 0

  /** The result of an earlier `finish` becomes invalid. */
  reset(): this {
    this.#bytes = this.#scratch
    this.#length = 0
    return this
  }

  /** A non-negative integer below 2^56. */
  uint(value: number): this {
    const bytes = this.#reserve(8)
    if (value < LONG_NUMBER) {
      bytes[this.#length++] = value
      return this
    }
    const low = value >>> 0
    const high = (value / 2 ** 32) >>> 0
    const count = high === 0 ? 4 - (Math.clz32(low) >> 3) : 8 - (Math.clz32(high) >> 3)
    let at = this.#length
    bytes[at++] = LONG_NUMBER + count
    for (let i = count - 1; i >= 0; i--) bytes[at++] = i < 4 ? low >>> (8 * i) : high >>> (8 * i - 32)
    this.#length = at
    return this
  }

  text(value: string): this {
    return this.textPrefix(value).uint(0)
  }

  /** The common prefix of all packed texts that start with `value`. */
  textPrefix(value: string): this {
    const bytes = this.#reserve(3 * value.length)
    let at = this.#length
    for (let i = 0; i < value.length; i++) {
      // 0 is the terminator.
      const code = value.charCodeAt(i) + 1
      if (code > 0x7f) {
        bytes[at++] = 0x80 | (code >> 16)
        bytes[at++] = code >> 8
      }
      bytes[at++] = code
    }
    this.#length = at
    return this
  }

  raw(value: Uint8Array): this {
    this.#reserve(value.length).set(value, this.#length)
    this.#length += value.length
    return this
  }

  finish(): Uint8Array {
    const length = this.#length
    if (this.#bytes !== this.#scratch) return this.#bytes.subarray(0, length)
    this.#views[length] ??= this.#scratch.subarray(0, length)
    return this.#views[length]
  }

  #reserve(count: number): Uint8Array {
    if (this.#length + count > this.#bytes.length) {
      const larger = new Uint8Array(this.#length + count + SCRATCH_BYTES)
      larger.set(this.#bytes.subarray(0, this.#length))
      this.#bytes = larger
    }
    return this.#bytes
  }
}

export class FieldUnpacker {
  readonly #bytes: Uint8Array
  #at: number

  constructor(bytes: Uint8Array, at = 0) {
    this.#bytes = bytes
    this.#at = at
  }

  uint(): number {
    const bytes = this.#bytes
    const first = bytes[this.#at++]!
    if (first < LONG_NUMBER) return first
    let value = 0
    for (let i = LONG_NUMBER; i < first; i++) value = value * 256 + bytes[this.#at++]!
    // Without the conversion, V8 would box small results in the objects that store them.
    return value < 2 ** 30 ? value | 0 : value
  }

  text(): string {
    const bytes = this.#bytes
    let text = ''
    let at = this.#at
    while (bytes[at]! > 0) {
      let length = 0
      for (let end = at; length < TEXT_PIECE_UNITS && bytes[end] !== 0; length++) end += bytes[end]! > 0x7f ? 3 : 1
      const units = CODE_UNITS[length]!
      for (let i = 0; i < length; i++) {
        const first = bytes[at++]!
        units[i] = (first > 0x7f ? ((first & 1) << 16) | (bytes[at++]! << 8) | bytes[at++]! : first) - 1
      }
      text += String.fromCharCode(...units)
    }
    this.#at = at + 1
    return text
  }

  /** A view of the remaining bytes. */
  rest(): Uint8Array {
    return this.#bytes.subarray(this.#at)
  }
}
