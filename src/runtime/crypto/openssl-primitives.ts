// Ciphers and digests through direct OpenSSL calls, on contexts that are created once per key. A packet takes five
// short calls and allocates no objects. Memory addresses are passed as numbers, and no reference to the caller's buffer
// is kept.

import type { Buffer } from 'node:buffer'
import { addressOf, NativeMemory } from '../../base/sys/native.js'
import type { CipherFunctions } from '../../base/sys/openssl.js'
import type { Hmac } from './hmac.js'
import { type Cipher, must, type Primitives, UnavailableAlgorithmError } from './primitives.js'
import { SALT_BYTES } from './salts.js'

export interface LoadedCipher extends Cipher {
  /** The address of OpenSSL's EVP_CIPHER for this cipher, or 0 if the library does not provide it. */
  readonly algorithm: number
}

/** The cipher contexts, which live outside the heap and must be freed. */
interface Contexts {
  readonly library: CipherFunctions
  readonly encryption: number
  readonly decryption: number
}

/** Keys that are no longer used are wiped by OpenSSL when their contexts are freed. */
const abandoned = new FinalizationRegistry<Contexts>(({ library, encryption, decryption }) => {
  library.EVP_CIPHER_CTX_free(encryption)
  library.EVP_CIPHER_CTX_free(decryption)
})

export class OpenSslPrimitives implements Primitives {
  readonly #library: CipherFunctions
  readonly #hmac: Hmac
  readonly #encryption: number
  readonly #decryption: number
  readonly #digestBytes: number
  readonly #blockBytes: number
  /** Scratch space for a digest, followed by an unused output length. */
  readonly #scratch: NativeMemory
  readonly #length: number

  /** Without a cipher, packets are only signed. Throws UnavailableAlgorithmError. */
  constructor(
    library: CipherFunctions,
    cipher: LoadedCipher | undefined,
    hmac: Hmac,
    digestBytes: number,
    key: Buffer,
  ) {
    this.#library = library
    this.#digestBytes = digestBytes
    this.#blockBytes = cipher?.blockBytes ?? 0
    this.#scratch = new NativeMemory(digestBytes + 8)
    this.#length = this.#scratch.address + digestBytes
    this.#hmac = hmac
    this.#encryption = library.EVP_CIPHER_CTX_new()
    this.#decryption = library.EVP_CIPHER_CTX_new()
    abandoned.register(this, { library, encryption: this.#encryption, decryption: this.#decryption })
    if (cipher === undefined) return
    const address = addressOf(key)
    const { algorithm } = cipher
    for (const [context, encrypt] of [
      [this.#encryption, 1],
      [this.#decryption, 0],
    ] as const) {
      // The initial IV does not matter, because each packet's own replaces it.
      if (
        algorithm === 0 ||
        key.length < cipher.keyBytes ||
        library.EVP_CipherInit_ex(context, algorithm, 0, address, address, encrypt) !== 1 ||
        library.EVP_CIPHER_CTX_set_padding(context, 0) !== 1
      ) {
        throw new UnavailableAlgorithmError(cipher.name)
      }
    }
  }

  encrypt(bytes: Uint8Array, off: number, length: number): void {
    const at = addressOf(bytes) + off
    must(this.#library.EVP_CipherInit_ex(this.#encryption, 0, 0, 0, at - SALT_BYTES, 1))
    must(this.#library.EVP_CipherUpdate(this.#encryption, at, this.#length, at, length))
  }

  /**
   * The salt is decrypted along with the rest. Its output is garbage, but CBC needs only the preceding ciphertext
   * block, so the context needs no new IV, which would take half as long as the whole packet. Ciphers with shorter
   * blocks use only the start of the salt, so their IV must be set.
   */
  decrypt(bytes: Uint8Array, off: number, length: number): void {
    const at = addressOf(bytes) + off - SALT_BYTES
    if (this.#blockBytes !== SALT_BYTES) {
      must(this.#library.EVP_CipherInit_ex(this.#decryption, 0, 0, 0, at, 0))
      must(this.#library.EVP_CipherUpdate(this.#decryption, at + SALT_BYTES, this.#length, at + SALT_BYTES, length))
      return
    }
    must(this.#library.EVP_CipherUpdate(this.#decryption, at, this.#length, at, length + SALT_BYTES))
  }

  sign(bytes: Uint8Array, off: number, length: number, at: number): void {
    const begin = addressOf(bytes)
    this.#hmac.digest(begin + off, length, begin + at)
  }

  verify(bytes: Uint8Array, off: number, length: number, at: number): boolean {
    const begin = addressOf(bytes)
    this.#hmac.digest(begin + off, length, this.#scratch.address)
    return this.#library.CRYPTO_memcmp(this.#scratch.address, begin + at, this.#digestBytes) === 0
  }
}
