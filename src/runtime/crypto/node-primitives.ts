// Ciphers and digests with node:crypto, used if OpenSSL cannot be called directly. The packets are the same, but it is
// several times slower, because each packet allocates a few objects.

import type { Buffer } from 'node:buffer'
import { createCipheriv, createDecipheriv, createHmac, timingSafeEqual } from 'node:crypto'
import { type Cipher, type Primitives, UnavailableAlgorithmError } from './primitives.js'
import { SALT_BYTES } from './salts.js'

export class NodePrimitives implements Primitives {
  readonly #cipher: string
  readonly #cipherKey: Buffer
  readonly #blockBytes: number
  readonly #hash: string
  readonly #digestBytes: number
  readonly #key: Buffer

  /** Without a cipher, packets are only signed. Throws UnavailableAlgorithmError. */
  constructor(cipher: Cipher | undefined, hash: string, digestBytes: number, key: Buffer) {
    this.#cipher = cipher?.name ?? ''
    this.#cipherKey = key.subarray(0, cipher?.keyBytes)
    this.#blockBytes = cipher?.blockBytes ?? 0
    this.#hash = hash
    this.#digestBytes = digestBytes
    this.#key = key
    try {
      // Create the cipher instead of looking it up: Deno lists aes-192-cbc, but does not have it.
      if (cipher !== undefined) createCipheriv(cipher.name, this.#cipherKey, new Uint8Array(cipher.blockBytes))
    } catch (error) {
      throw new UnavailableAlgorithmError(this.#cipher, { cause: error })
    }
    try {
      createHmac(hash, key)
    } catch (error) {
      throw new UnavailableAlgorithmError(hash, { cause: error })
    }
  }

  encrypt(bytes: Uint8Array, off: number, length: number): void {
    const cipher = createCipheriv(this.#cipher, this.#cipherKey, this.#vector(bytes, off))
    bytes.set(cipher.setAutoPadding(false).update(bytes.subarray(off, off + length)), off)
  }

  decrypt(bytes: Uint8Array, off: number, length: number): void {
    const decipher = createDecipheriv(this.#cipher, this.#cipherKey, this.#vector(bytes, off))
    bytes.set(decipher.setAutoPadding(false).update(bytes.subarray(off, off + length)), off)
  }

  sign(bytes: Uint8Array, off: number, length: number, at: number): void {
    bytes.set(this.#digest(bytes, off, length), at)
  }

  verify(bytes: Uint8Array, off: number, length: number, at: number): boolean {
    return timingSafeEqual(this.#digest(bytes, off, length), bytes.subarray(at, at + this.#digestBytes))
  }

  #vector(bytes: Uint8Array, off: number): Uint8Array {
    const salt = off - SALT_BYTES
    return bytes.subarray(salt, salt + this.#blockBytes)
  }

  #digest(bytes: Uint8Array, off: number, length: number): Uint8Array {
    return createHmac(this.#hash, this.#key)
      .update(bytes.subarray(off, off + length))
      .digest()
  }
}
