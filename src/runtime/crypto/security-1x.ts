// The packet security of corosync 1.x rings, totem.secauth (spec: legacy 11): [digest][salt][ciphertext][type byte].
// The type byte says whether a packet is encrypted with SOBER-128 or AES. There is no replay protection.

import { AES, createPrimitives } from './algorithms.js'
import { AUTHKEY_BYTES, type DatagramFailure, type DatagramSecurity } from './datagram-security.js'
import { pad, paddingBefore } from './padding.js'
import type { Primitives } from './primitives.js'
import { checkRange } from './range.js'
import { randomSalts, SALT_BYTES, type SaltSource } from './salts.js'
import { SOBER_HEADROOM, SoberPackets } from './sober-packets.js'

/** The values of the type byte, which is the last byte of a packet. */
const TYPE_SOBER = 0
const TYPE_NSS = 1
const TYPE_BYTES = 1

/** The offset of the salt, which follows the digest. */
const SALT = SOBER_HEADROOM - SALT_BYTES
const BLOCK = 16
/** The number of leading bytes of the ring's key that the NSS packet type uses to encrypt and sign. */
const NSS_KEY_BYTES = 32

export interface Security1xOptions {
  /** totem.crypto_accept: 'new' also accepts AES packets. With 'old', this node neither accepts nor sends them. */
  readonly accept: 'old' | 'new'
  /** totem.crypto_type: the encryption that this node uses for outgoing packets. */
  readonly type: 'sober' | 'nss'
  /** The authkey, 128 bytes; copied. */
  readonly key: Uint8Array
  /** The source of salts. Defaults to the system's random generator; tests override it to reproduce a packet. */
  readonly salts?: SaltSource
  /** Tests set this to false to force node:crypto instead of direct OpenSSL calls. */
  readonly direct?: boolean
}

/**
 * Creates the packet security of a corosync 1.x ring. Corosync 1.x subtracts `headroom` from the MTU, even with AES,
 * whose packets are longer than that allows. Throws UnavailableAlgorithmError.
 */
export function createSecurity1x(options: Security1xOptions): DatagramSecurity {
  if (options.key.length !== AUTHKEY_BYTES) throw new RangeError(`invalid key length: ${options.key.length} bytes`)
  return new SecauthPackets(options)
}

class SecauthPackets implements DatagramSecurity {
  readonly name: string
  readonly headroom = SOBER_HEADROOM
  readonly block: number
  readonly digest = TYPE_BYTES
  readonly opened = { off: 0, length: 0 }
  readonly #sober: SoberPackets
  readonly #nss: Primitives | undefined
  readonly #salts: SaltSource

  constructor({ accept, type, key, salts = randomSalts(), direct }: Security1xOptions) {
    const sendsNss = accept === 'new' && type === 'nss'
    this.name = sendsNss ? 'nss/aes256/sha1' : 'sober128/sha1'
    this.block = sendsNss ? BLOCK : 0
    this.#sober = new SoberPackets(key, salts, direct)
    this.#nss =
      accept === 'new' ? createPrimitives(AES.aes256, 'sha1', key.subarray(0, NSS_KEY_BYTES), direct) : undefined
    this.#salts = salts
  }

  seal(bytes: Uint8Array, off: number, length: number): number {
    const padding = this.block === 0 ? 0 : BLOCK - (length % BLOCK)
    const end = off + SOBER_HEADROOM + length + padding
    checkRange(bytes, off, end + TYPE_BYTES - off)
    if (this.block === 0) {
      this.#sober.seal(bytes, off, length)
      bytes[end] = TYPE_SOBER
    } else {
      pad(bytes, end - padding, padding)
      this.#salts(bytes, off + SALT)
      this.#nss!.encrypt(bytes, off + SOBER_HEADROOM, length + padding)
      this.#nss!.sign(bytes, off + SALT, end - off - SALT, off)
      bytes[end] = TYPE_NSS
    }
    return end + TYPE_BYTES - off
  }

  open(bytes: Uint8Array, off: number, length: number): DatagramFailure | undefined {
    checkRange(bytes, off, length)
    const typed = length - TYPE_BYTES
    if (typed < SOBER_HEADROOM) return 'size'
    const type = bytes[off + typed]
    if (type === TYPE_NSS && this.#nss?.verify(bytes, off + SALT, typed - SALT, off)) {
      return this.#decrypt(bytes, off, typed)
    }
    if (type === TYPE_SOBER && this.#sober.open(bytes, off, typed)) return this.#accept(off, typed)
    // Threads of corosync 1.x and openais send packets without a type byte, whose last byte may look like one.
    return this.#sober.open(bytes, off, length) ? this.#accept(off, length) : 'digest'
  }

  #decrypt(bytes: Uint8Array, off: number, length: number): DatagramFailure | undefined {
    const encrypted = length - SOBER_HEADROOM
    if (encrypted === 0 || encrypted % BLOCK !== 0) return 'padding'
    this.#nss!.decrypt(bytes, off + SOBER_HEADROOM, encrypted)
    const padding = paddingBefore(bytes, off + length, BLOCK)
    return padding === 0 ? 'padding' : this.#accept(off, length - padding)
  }

  #accept(off: number, length: number): undefined {
    this.opened.off = off + SOBER_HEADROOM
    this.opened.length = length - SOBER_HEADROOM
  }
}
