// The storage of one change in the history. Every write passes through the history and stays for a while, which is
// the worst case for the garbage collector. Slots are therefore reused, and small values are copied into shared blocks.

import type { StoredChange, VersionedValue } from './history.js'

const BLOCK_BYTES = 64 * 1024
/** The largest value that is copied into a shared block. Larger values are referenced. */
const COPIED_BYTES_MAX = 1024
const NO_BYTES: Uint8Array = new Uint8Array()

/** The block that is being filled. Slots are dropped in order, so earlier blocks are freed in order. */
export interface ValueBlock {
  bytes: Uint8Array
  used: number
}

class ValueSlot {
  #version = 0
  /** The buffer that holds the value; undefined for an absent entry. */
  #bytes: Uint8Array | undefined
  #start = 0
  #length = 0

  get(): VersionedValue | undefined {
    const value = this.#bytes?.subarray(this.#start, this.#start + this.#length)
    return value && { version: this.#version, value }
  }

  set(entry: VersionedValue | undefined, block: ValueBlock): void {
    if (entry === undefined) return
    const { version, value } = entry
    this.#version = version
    this.#length = value.length
    if (value.length > COPIED_BYTES_MAX) {
      this.#bytes = value
      this.#start = 0
      return
    }
    if (block.used + value.length > block.bytes.length) {
      block.bytes = new Uint8Array(BLOCK_BYTES)
      block.used = 0
    }
    this.#bytes = block.bytes
    this.#start = block.used
    block.bytes.set(value, block.used)
    block.used += value.length
  }

  clear(): void {
    this.#bytes = undefined
  }
}

export function emptyValueBlock(): ValueBlock {
  return { bytes: NO_BYTES, used: 0 }
}

export class HistorySlot {
  revision = 0
  map = ''
  bytes = 0
  #key = ''
  readonly #before = new ValueSlot()
  readonly #after = new ValueSlot()

  /** Returns the stored change, which stays valid when the slot is reused. */
  get(): StoredChange {
    const { revision, map, bytes } = this
    return { revision, map, key: this.#key, before: this.#before.get(), after: this.#after.get(), bytes }
  }

  /** Stores a change. The slot must be new or cleared. */
  set(change: StoredChange, block: ValueBlock): this {
    this.revision = change.revision
    this.map = change.map
    this.bytes = change.bytes
    this.#key = change.key
    this.#before.set(change.before, block)
    this.#after.set(change.after, block)
    return this
  }

  clear(): this {
    this.map = ''
    this.#key = ''
    this.#before.clear()
    this.#after.clear()
    return this
  }
}
