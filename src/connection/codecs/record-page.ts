// One page of a RecordTree: records in key order and without gaps, in a buffer that is little larger than they are.
// The page starts with a prefix of all its keys. A record is the length of the rest of its key, that rest and the
// value. The offsets of the records grow down from the buffer's end. Released pages are reused, because a dropped
// buffer stays in memory until the next full garbage collection.

import { pooledBytes } from '../../base/pooled-bytes.js'

/** A key of at least this length has this byte and a u32 as its length. */
const LONG_KEY = 255
export const RECORD_OFFSET_BYTES = 2
/** Bounds the growth of a page when a new key lacks its prefix. */
const PREFIX_BYTES_MAX = 32
const CAPACITY_STEP_MIN = 256
const CAPACITY_STEP_MAX = 16 * 1024
/** The limit on the released pages of all trees together. */
const SPARE_BYTES_MAX = 4 * 2 ** 20
const NO_BYTES = new Uint8Array()

/** Released pages by capacity. */
const spares = new Map<number, RecordPage[]>()
let spareBytes = 0

function recordBytesOf(keyBytes: number, valueBytes: number): number {
  return (keyBytes < LONG_KEY ? 1 : 5) + keyBytes + valueBytes
}

/** Compares `length` bytes from `start` on with the bytes of a key from `keyStart` on. */
export function compareKey(bytes: Uint8Array, start: number, length: number, key: Uint8Array, keyStart = 0): number {
  const common = Math.min(length, key.length - keyStart)
  for (let i = 0; i < common; i++) {
    const difference = bytes[start + i]! - key[keyStart + i]!
    if (difference !== 0) return difference
  }
  return length - (key.length - keyStart)
}

function commonBytes(a: Uint8Array, b: Uint8Array, limit: number): number {
  let count = 0
  while (count < limit && count < b.length && a[count] === b[count]) count++
  return count
}

/** Rounds up by at most a sixteenth, so that there are few different capacities. */
function capacityFor(usedBytes: number, count: number): number {
  const bytes = usedBytes + count * RECORD_OFFSET_BYTES
  const step = Math.min(Math.max(CAPACITY_STEP_MIN, 0x0800_0000 >> Math.clz32(bytes | 1)), CAPACITY_STEP_MAX)
  return (bytes + step - 1) & -step
}

/** All records must start in the first 64 KiB. */
export class RecordPage {
  count = 0
  usedBytes = 0
  #prefixBytes = 0
  readonly #buffer: ArrayBuffer
  readonly #bytes: Uint8Array
  readonly #offsets: Uint16Array

  private constructor(capacity: number) {
    this.#buffer = new ArrayBuffer(capacity)
    this.#bytes = new Uint8Array(this.#buffer)
    this.#offsets = new Uint16Array(this.#buffer)
  }

  /** An empty page with room for these records. */
  static allocate(usedBytes: number, count: number): RecordPage {
    const capacity = capacityFor(usedBytes, count)
    const spare = spares.get(capacity)?.pop()
    if (spare === undefined) return new RecordPage(capacity)
    spareBytes -= capacity
    return spare
  }

  get capacity(): number {
    return this.#bytes.length
  }

  release(): void {
    const { capacity } = this
    if (capacity > SPARE_BYTES_MAX) return
    if (spareBytes + capacity > SPARE_BYTES_MAX) {
      // Otherwise capacities that are no longer in demand would keep the others out.
      spares.clear()
      spareBytes = 0
    }
    this.count = 0
    this.usedBytes = 0
    this.#prefixBytes = 0
    spareBytes += capacity
    if (spares.get(capacity)?.push(this) === undefined) spares.set(capacity, [this])
  }

  /** Returns a page with the same records and room for more, with a reserve if it is new. It replaces this one. */
  grown(bytes: number, count: number, reserveBytes = 0): RecordPage {
    const isEnough = this.usedBytes + bytes + (this.count + count) * RECORD_OFFSET_BYTES <= this.capacity
    return isEnough ? this : this.#moved(bytes + reserveBytes, count)
  }

  /** Returns a page with the same records, of which at most a quarter is unused. It replaces this one. */
  shrunk(): RecordPage {
    return 4 * capacityFor(this.usedBytes, this.count) > 3 * this.capacity ? this : this.#moved(0, 0)
  }

  /** Returns a page with the same records, their longest prefix and no reserve. It replaces this one. */
  compressed(): RecordPage {
    const { count } = this
    const page =
      count < 2 ? this : this.#withPrefix(commonBytes(this.keyAt(0), this.keyAt(count - 1), PREFIX_BYTES_MAX))
    return capacityFor(page.usedBytes, count) < page.capacity ? page.#moved(0, 0) : page
  }

  /** Returns a page with the same records, whose prefix this key has. It replaces this one. */
  admitting(key: Uint8Array): RecordPage {
    return this.#withPrefix(commonBytes(this.#bytes, key, this.#prefixBytes))
  }

  /** About the size of the result of `merged`. */
  mergedBytes(next: RecordPage): number {
    const common = this.#commonPrefixBytes(next)
    return (
      this.usedBytes +
      (this.#prefixBytes - common) * this.count +
      next.usedBytes +
      (next.#prefixBytes - common) * next.count
    )
  }

  /** Returns a page that replaces both. */
  merged(next: RecordPage): RecordPage {
    const common = this.#commonPrefixBytes(next)
    const right = next.#withPrefix(common)
    const page = this.#withPrefix(common).grown(right.usedBytes, right.count).#append(right, 0, right.count)
    right.release()
    return page.shrunk()
  }

  #commonPrefixBytes(other: RecordPage): number {
    return commonBytes(this.#bytes, other.#bytes, Math.min(this.#prefixBytes, other.#prefixBytes))
  }

  #withPrefix(prefixBytes: number): RecordPage {
    const growth = this.#prefixBytes - prefixBytes
    if (growth === 0) return this
    let usedBytes = this.usedBytes - growth
    for (let i = 0; i < this.count; i++) {
      const length = this.#keyLength(this.#start(i))
      usedBytes += recordBytesOf(length + growth, 0) - recordBytesOf(length, 0)
    }
    const page = RecordPage.allocate(usedBytes, this.count).#begin(this.keyAt(0), prefixBytes)
    for (let i = 0; i < this.count; i++) {
      page.insert(i)
      page.write(i, this.keyAt(i), this.valueAt(i), NO_BYTES)
    }
    this.release()
    return page
  }

  #begin(key: Uint8Array, prefixBytes: number): this {
    for (let i = 0; i < prefixBytes; i++) this.#bytes[i] = key[i]!
    this.usedBytes = this.#prefixBytes = prefixBytes
    return this
  }

  #moved(bytes: number, count: number): RecordPage {
    const page = this.slice(0, this.count, bytes, count)
    this.release()
    return page
  }

  slice(from: number, to: number, moreBytes = 0, moreRecords = 0): RecordPage {
    const usedBytes = this.#prefixBytes + this.#start(to) - this.#start(from)
    const page = RecordPage.allocate(usedBytes + moreBytes, to - from + moreRecords)
    return page.#begin(this.#bytes, this.#prefixBytes).#append(this, from, to)
  }

  /** Both pages must have the same prefix. */
  #append(source: RecordPage, from: number, to: number): this {
    const start = source.#start(from)
    const length = source.#start(to) - start
    const offsets = this.#offsets
    this.#bytes.set(new Uint8Array(source.#buffer, start, length), this.usedBytes)
    for (let i = from; i < to; i++) offsets[offsets.length - ++this.count] = source.#start(i) - start + this.usedBytes
    this.usedBytes += length
    return this
  }

  /** The size of a record whose key has the prefix. */
  sizeOf(key: Uint8Array, valueBytes: number): number {
    return recordBytesOf(key.length - this.#prefixBytes, valueBytes)
  }

  sizeAt(index: number): number {
    return this.#start(index + 1) - this.#start(index)
  }

  keyAt(index: number): Uint8Array {
    const start = this.#start(index)
    const length = this.#keyLength(start)
    const prefixBytes = this.#prefixBytes
    const at = start + recordBytesOf(length, 0) - length - prefixBytes
    const key = pooledBytes(prefixBytes + length)
    for (let i = 0; i < key.length; i++) key[i] = this.#bytes[i < prefixBytes ? i : at + i]!
    return key
  }

  valueAt(index: number): Uint8Array {
    const start = this.#start(index)
    const at = start + recordBytesOf(this.#keyLength(start), 0)
    return new Uint8Array(this.#buffer, at, this.#start(index + 1) - at)
  }

  /** Compares a record's key with `key`. With `isPrefix`, all keys that start with it are equal to it. */
  compareAt(index: number, key: Uint8Array, isPrefix: boolean): number {
    const prefixBytes = this.#prefixBytes
    const common = commonBytes(this.#bytes, key, prefixBytes)
    if (common < prefixBytes) return common < key.length ? this.#bytes[common]! - key[common]! : isPrefix ? 0 : 1
    const start = index === 0 ? common : this.#start(index)
    const length = this.#keyLength(start)
    const at = start + recordBytesOf(length, 0) - length
    return compareKey(this.#bytes, at, isPrefix ? Math.min(length, key.length - common) : length, key, common)
  }

  /** Inserts a record of no bytes, for `write` to replace. */
  insert(index: number): void {
    const offsets = this.#offsets
    const last = offsets.length - 1
    offsets[last - this.count] = this.usedBytes
    for (let i = this.count++; i > index; i--) offsets[last - i] = offsets[last - i + 1]!
  }

  write(index: number, key: Uint8Array, value: Uint8Array, tail: Uint8Array): void {
    this.#resize(index, this.sizeOf(key, value.length + tail.length))
    const bytes = this.#bytes
    let at = this.#start(index)
    const length = key.length - this.#prefixBytes
    bytes[at++] = Math.min(length, LONG_KEY)
    if (length >= LONG_KEY) for (let shift = 0; shift < 32; shift += 8) bytes[at++] = length >>> shift
    for (let i = this.#prefixBytes; i < key.length; i++) bytes[at++] = key[i]!
    bytes.set(value, at)
    if (tail.length > 0) bytes.set(tail, at + value.length)
  }

  remove(index: number): void {
    this.#resize(index, 0)
    const lowest = this.#offsets.length - this.count--
    this.#offsets.copyWithin(lowest + 1, lowest, this.#offsets.length - 1 - index)
  }

  #resize(index: number, size: number): void {
    const growth = size - this.sizeAt(index)
    if (growth === 0) return
    const offsets = this.#offsets
    const end = this.#start(index + 1)
    if (end < this.usedBytes) this.#bytes.copyWithin(end + growth, end, this.usedBytes)
    for (let at = offsets.length - this.count, to = offsets.length - 1 - index; at < to; at++) offsets[at]! += growth
    this.usedBytes += growth
  }

  #start(index: number): number {
    return index === this.count ? this.usedBytes : this.#offsets[this.#offsets.length - 1 - index]!
  }

  #keyLength(start: number): number {
    const bytes = this.#bytes
    if (bytes[start]! < LONG_KEY) return bytes[start]!
    return bytes[start + 1]! | (bytes[start + 2]! << 8) | (bytes[start + 3]! << 16) | (bytes[start + 4]! << 24)
  }
}
