// Computes HMACs with one key in OpenSSL, reusing one context. The OpenSSL in Node.js is called through the older
// HMAC_* functions. The host's OpenSSL is called through EVP_MAC, because only that computes the HMAC inside a FIPS
// module.

import { Buffer } from 'node:buffer'
import type { HostOpenSsl, ProviderFunctions } from '../../base/sys/host-openssl.js'
import { addressOf, NativeMemory } from '../../base/sys/native.js'
import type { OpenSsl } from '../../base/sys/openssl.js'
import { forbiddenByHost, must, UnavailableAlgorithmError } from './primitives.js'

export interface Hmac {
  /** Writes the digest of `length` bytes at the address `from` to the address `to`. */
  digest(from: number, length: number, to: number): void
}

/** Frees the OpenSSL context of a garbage-collected HMAC, which also wipes its key. */
const abandoned = new FinalizationRegistry<() => void>(free => free())

/**
 * Frees the context when its owner is collected. Defined outside the constructors, so that the closure cannot keep the
 * owner alive.
 */
function freeWith(owner: Hmac, free: (context: number) => void, context: number): void {
  abandoned.register(owner, () => free(context))
}

export class BuiltInHmac implements Hmac {
  readonly #library: OpenSsl
  readonly #context: number

  /** Prepares an HMAC context for the key. Throws UnavailableAlgorithmError. */
  constructor(library: OpenSsl, hash: string, key: Buffer) {
    this.#library = library
    this.#context = library.HMAC_CTX_new()
    freeWith(this, library.HMAC_CTX_free, this.#context)
    const digest = library.EVP_get_digestbyname(hash)
    if (digest === 0 || library.HMAC_Init_ex(this.#context, addressOf(key), key.length, digest, 0) !== 1) {
      throw new UnavailableAlgorithmError(hash)
    }
  }

  digest(from: number, length: number, to: number): void {
    must(this.#library.HMAC_Init_ex(this.#context, 0, 0, 0, 0))
    must(this.#library.HMAC_Update(this.#context, from, length))
    must(this.#library.HMAC_Final(this.#context, to, 0))
  }
}

/** Offsets in an OSSL_PARAM. A list of them ends with one that is all zeros. */
const PARAM = { key: 0, type: 8, data: 16, dataSize: 24, bytes: 40 } as const
const PARAM_UTF8_STRING = 4
const DIGEST_PARAM = 'digest\0'

export class HostHmac implements Hmac {
  readonly #library: ProviderFunctions
  readonly #context: number
  readonly #digestBytes: number
  /** Keeps the memory at `#keyAddress` alive. */
  readonly #key: Buffer
  readonly #keyAddress: number
  /**
   * Scratch memory. It holds the digest parameters during setup, and later receives the unused output length of each
   * digest.
   */
  readonly #scratch: NativeMemory

  /** Prepares an HMAC context for the key in the host's OpenSSL. Throws UnavailableAlgorithmError. */
  constructor({ library, context }: HostOpenSsl, hash: string, digestBytes: number, key: Buffer) {
    this.#library = library
    this.#digestBytes = digestBytes
    this.#key = key
    this.#keyAddress = addressOf(key)
    this.#scratch = digestParameters(hash)
    const mac = library.EVP_MAC_fetch(context, 'HMAC', 0)
    if (mac === 0) throw forbiddenByHost(`HMAC with ${hash}`)
    this.#context = library.EVP_MAC_CTX_new(mac)
    library.EVP_MAC_free(mac)
    freeWith(this, library.EVP_MAC_CTX_free, this.#context)
    if (library.EVP_MAC_init(this.#context, this.#keyAddress, key.length, this.#scratch.address) !== 1) {
      throw forbiddenByHost(`HMAC with ${hash}`)
    }
  }

  digest(from: number, length: number, to: number): void {
    // Pass the key each time: without one, the providers of early OpenSSL 3.0 releases do not reset the context.
    must(this.#library.EVP_MAC_init(this.#context, this.#keyAddress, this.#key.length, 0))
    must(this.#library.EVP_MAC_update(this.#context, from, length))
    must(this.#library.EVP_MAC_final(this.#context, to, this.#scratch.address, this.#digestBytes))
  }
}

/** Builds the OSSL_PARAM list that selects this digest, followed by the strings that the list points to. */
function digestParameters(hash: string): NativeMemory {
  const textsAt = 2 * PARAM.bytes
  const texts = Buffer.from(`${DIGEST_PARAM}${hash}\0`)
  const memory = new NativeMemory(textsAt + texts.length)
  memory.bytes.set(texts, textsAt)
  memory.setPointer(PARAM.key, memory.address + textsAt)
  memory.setSize(PARAM.type, PARAM_UTF8_STRING)
  memory.setPointer(PARAM.data, memory.address + textsAt + DIGEST_PARAM.length)
  memory.setSize(PARAM.dataSize, hash.length)
  return memory
}
