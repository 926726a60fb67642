// A cheap, deterministic stand-in for packet encryption, with no real security. It has the wire overhead of a 16-byte
// block cipher with a short hash, and rejects packets that are truncated, already decrypted or encrypted with another
// key. Only the start of a packet is scrambled and checked.

import { readU32, writeU32 } from '../base/wire/cursor.js'
import type { OpenFailure, PacketSecurity } from '../engine/knet/types.js'
import { hashBytes } from '../runtime/recorder/payload-hash.js'

const BLOCK = 16
const SALT = 4
const DIGEST = 4
const LITTLE = true
/** The number of bytes scrambled and checked, enough for the knet and Totem headers. */
const COVERED = 64

export class ToySecurity implements PacketSecurity {
  readonly name: string
  readonly headroom = SALT
  readonly block = BLOCK
  readonly digest = DIGEST
  readonly opened = { off: 0, length: 0 }
  readonly #key: number
  #salt = 0

  constructor(key: number) {
    this.name = `toy/${key}`
    this.#key = Math.imul(key + 1, 0x9e3779b1) >>> 0
  }

  seal(bytes: Uint8Array, off: number, length: number): number {
    this.#salt = (this.#salt + 1) >>> 0
    writeU32(bytes, off, this.#salt, LITTLE)
    const body = off + SALT
    const padding = BLOCK - (length % BLOCK)
    const end = body + length + padding
    bytes.fill(padding, body + length, end)
    this.#flip(bytes, body, end)
    writeU32(bytes, end, this.#digestOf(bytes, off, end), LITTLE)
    return end + DIGEST - off
  }

  open(bytes: Uint8Array, off: number, length: number): OpenFailure | undefined {
    if (length <= DIGEST) return 'size'
    const end = off + length - DIGEST
    if (readU32(bytes, end, LITTLE) !== this.#digestOf(bytes, off, end)) return 'digest'
    if (length <= SALT + DIGEST) return 'short'
    const body = off + SALT
    this.#flip(bytes, body, end)
    const padding = bytes[end - 1]!
    if (padding > BLOCK || padding > end - body) return 'padding'
    this.opened.off = body
    this.opened.length = end - body - padding
    return undefined
  }

  #digestOf(bytes: Uint8Array, off: number, end: number): number {
    return (hashBytes(bytes, off, Math.min(end - off, COVERED)) ^ this.#key ^ (end - off)) >>> 0
  }

  /** Scrambles the bytes with XOR. Applying it twice restores them. */
  #flip(bytes: Uint8Array, from: number, to: number): void {
    const mask = (this.#key & 0xff) | 1
    const end = Math.min(to, from + COVERED)
    for (let i = from; i < end; i++) bytes[i]! ^= mask
  }
}
