// The encrypted packet format of libknet and corosync 2.x: [mark][salt][body][digest], encrypted first, then signed
// from the start. This file handles the layout and validation; `Primitives` provides the ciphers and digests.

import type { OpenFailure, PacketSecurity } from '../../engine/knet/types.js'
import { pad, paddingBefore } from './padding.js'
import type { Primitives } from './primitives.js'
import { checkRange } from './range.js'
import { randomSalts, SALT_BYTES, type SaltSource } from './salts.js'

export interface SealedPacketsOptions {
  readonly name: string
  /** The constant bytes before the salt. Callers of `open` must have checked them. */
  readonly mark: readonly number[]
  /** The cipher's block size; 0 without a cipher. */
  readonly block: number
  /** The digest length; 0 without a digest. */
  readonly digest: number
  /** The cipher and digest; undefined if packets are neither encrypted nor signed. */
  readonly primitives: Primitives | undefined
  /** The source of salts. Defaults to the system's random generator. */
  readonly salts: SaltSource | undefined
}

export class SealedPackets implements PacketSecurity {
  readonly name: string
  readonly headroom: number
  readonly block: number
  readonly digest: number
  readonly opened = { off: 0, length: 0 }
  readonly #mark: readonly number[]
  readonly #primitives: Primitives | undefined
  readonly #salts: SaltSource

  constructor({ name, mark, block, digest, primitives, salts = randomSalts() }: SealedPacketsOptions) {
    this.name = name
    this.headroom = mark.length + (block > 0 ? SALT_BYTES : 0)
    this.block = block
    this.digest = digest
    this.#mark = mark
    this.#primitives = primitives
    this.#salts = salts
  }

  seal(bytes: Uint8Array, off: number, length: number): number {
    const padding = this.block === 0 ? 0 : this.block - (length % this.block)
    const signed = this.headroom + length + padding
    const size = signed + this.digest
    checkRange(bytes, off, size)
    for (let i = 0; i < this.#mark.length; i++) bytes[off + i] = this.#mark[i]!
    if (this.block !== 0) {
      pad(bytes, off + signed - padding, padding)
      this.#salts(bytes, off + this.#mark.length)
      this.#primitives!.encrypt(bytes, off + this.headroom, length + padding)
    }
    if (this.digest !== 0) this.#primitives!.sign(bytes, off, signed, off + signed)
    return size
  }

  open(bytes: Uint8Array, off: number, length: number): OpenFailure | undefined {
    checkRange(bytes, off, length)
    const signed = length - this.digest
    if (signed <= this.#mark.length) return 'size'
    if (this.digest !== 0 && !this.#primitives!.verify(bytes, off, signed, off + signed)) return 'digest'
    const opened = this.opened
    opened.off = off + this.headroom
    opened.length = signed - this.headroom
    if (this.block === 0) return undefined
    if (opened.length <= 0) return 'short'
    if (opened.length % this.block !== 0) return 'padding'
    this.#primitives!.decrypt(bytes, opened.off, opened.length)
    const padding = paddingBefore(bytes, opened.off + opened.length, this.block)
    if (padding === 0) return 'padding'
    opened.length -= padding
    return undefined
  }
}
