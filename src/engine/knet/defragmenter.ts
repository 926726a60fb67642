// Reassembles one peer's packets from fragments that may arrive in any order and on any link. In: validated headers and
// payloads. Out: complete packets. At most 32 packets of up to 64 KiB are in reassembly at a time; beyond that, the
// oldest incomplete one is discarded.

import { FRAGMENTS_MAX } from './packets.js'
import { KNET_PACKET_MAX } from './types.js'

export const PACKETS_AT_ONCE = 32
const FIRST_ROOM = 4096

interface Assembly {
  /** The packet's sequence number, or 0 if this slot is free. */
  number: number
  fragments: number
  received: number
  /** The size of every fragment except the last; 0 until such a fragment arrives. */
  size: number
  lastLength: number
  /** Flags for the fragments received, indexed by fragment number. */
  readonly seen: Uint8Array
  bytes: Uint8Array
  /** Holds the last fragment until its offset is known. */
  last: Uint8Array
  touched: number
}

export class Defragmenter {
  readonly #assemblies: Assembly[] = []
  #clock = 0
  /** The buffer that holds the packet most recently reassembled by `add`. */
  bytes: Uint8Array = new Uint8Array(0)
  length = 0

  /** Whether this packet is partially reassembled. */
  has(number: number): boolean {
    return this.#find(number) !== undefined
  }

  /** True if another packet would displace one that is in reassembly. */
  get isFull(): boolean {
    return this.#assemblies.length === PACKETS_AT_ONCE && !this.has(0)
  }

  clear(): void {
    for (const assembly of this.#assemblies) assembly.number = 0
  }

  /** Discards packets that are no longer recent according to `isRecent`. */
  expire(isRecent: (number: number) => boolean): void {
    for (const assembly of this.#assemblies) {
      if (assembly.number !== 0 && !isRecent(assembly.number)) assembly.number = 0
    }
  }

  /**
   * Adds fragment number `fragment` (from 1) of `fragments`. Returns true if the packet is complete; it is then in
   * `bytes` and `length` until the next call. Fragments that are inconsistent with earlier ones are ignored.
   */
  add(number: number, fragments: number, fragment: number, buf: Uint8Array, off: number, len: number): boolean {
    const assembly = this.#find(number) ?? this.#begin(number, fragments)
    assembly.touched = ++this.#clock
    if (assembly.fragments !== fragments || assembly.seen[fragment] === 1) return false
    if (fragment < fragments) {
      if (assembly.size === 0) {
        // The last fragment may have arrived first. Otherwise it will add at least one byte.
        const total = len * (fragments - 1) + Math.max(assembly.lastLength, 1)
        if (total > KNET_PACKET_MAX || len < assembly.lastLength) return false
        this.#fix(assembly, len)
      }
      if (len !== assembly.size) return false
      assembly.bytes.set(buf.subarray(off, off + len), /* rule: fragment-offset */ (fragment - 1) * len)
    } else if (!this.#addLast(assembly, buf, off, len)) return false
    assembly.seen[fragment] = 1
    if (++assembly.received < fragments) return false
    assembly.number = 0
    this.bytes = assembly.bytes
    this.length = (fragments - 1) * assembly.size + assembly.lastLength
    return true
  }

  #addLast(assembly: Assembly, buf: Uint8Array, off: number, len: number): boolean {
    const at = (assembly.fragments - 1) * assembly.size
    if (at + len > KNET_PACKET_MAX || (assembly.size > 0 && len > assembly.size)) return false
    assembly.lastLength = len
    if (assembly.size > 0) assembly.bytes.set(buf.subarray(off, off + len), at)
    else {
      if (assembly.last.length < len) assembly.last = new Uint8Array(len)
      assembly.last.set(buf.subarray(off, off + len))
    }
    return true
  }

  /** Records the fragment size and allocates space for the whole packet. */
  #fix(assembly: Assembly, size: number): void {
    assembly.size = size
    const room = size * assembly.fragments
    if (assembly.bytes.length < room) assembly.bytes = new Uint8Array(room)
    if (assembly.lastLength > 0) {
      assembly.bytes.set(assembly.last.subarray(0, assembly.lastLength), (assembly.fragments - 1) * size)
    }
  }

  #find(number: number): Assembly | undefined {
    for (let i = 0; i < this.#assemblies.length; i++) {
      if (this.#assemblies[i]!.number === number) return this.#assemblies[i]
    }
    return undefined
  }

  #begin(number: number, fragments: number): Assembly {
    const assembly = this.#free()
    assembly.number = number
    assembly.fragments = fragments
    assembly.received = 0
    assembly.size = 0
    assembly.lastLength = 0
    assembly.seen.fill(0)
    return assembly
  }

  /** Returns a free reassembly slot, allocating one or evicting the least recently used if necessary. */
  #free(): Assembly {
    let oldest: Assembly | undefined
    for (const assembly of this.#assemblies) {
      if (assembly.number === 0) return assembly
      if (oldest === undefined || assembly.touched < oldest.touched) oldest = assembly
    }
    if (oldest !== undefined && this.#assemblies.length >= PACKETS_AT_ONCE) return oldest
    const made: Assembly = {
      number: 0,
      fragments: 0,
      received: 0,
      size: 0,
      lastLength: 0,
      seen: new Uint8Array(FRAGMENTS_MAX + 1),
      bytes: new Uint8Array(FIRST_ROOM),
      last: new Uint8Array(0),
      touched: 0,
    }
    this.#assemblies.push(made)
    return made
  }
}
