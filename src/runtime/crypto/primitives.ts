// The interface of the cryptography library: a cipher and a digest with one key.

export interface Cipher {
  /** OpenSSL's. */
  readonly name: string
  /** Bytes of key: the first ones of the private key, all of which sign. */
  readonly keyBytes: number
  /** Of a block, and of the salt as far as the cipher uses it. */
  readonly blockBytes: number
}

/** One cipher and one digest under one key, at work in the caller's bytes. Ranges have been checked. */
export interface Primitives {
  /** Encrypts whole blocks at `off` in place, with the salt in front of them. */
  encrypt(bytes: Uint8Array, off: number, length: number): void
  /** The same way back. The salt may be gone afterwards. */
  decrypt(bytes: Uint8Array, off: number, length: number): void
  /** Writes the digest of `length` bytes to the place `at`, outside them. */
  sign(bytes: Uint8Array, off: number, length: number, at: number): void
  /** Whether the digest of `length` bytes is at the place `at`; takes as long either way. */
  verify(bytes: Uint8Array, off: number, length: number, at: number): boolean
}

interface Unavailability extends ErrorOptions {
  /** The message, if the reason is not the OpenSSL of Node.js. */
  readonly reason?: string
  readonly help?: string
}

/** An algorithm that cannot be used on this host: md5 where only approved algorithms are allowed, for instance. */
export class UnavailableAlgorithmError extends Error {
  readonly code = 'UNAVAILABLE_ALGORITHM'
  readonly algorithm: string
  /** How to correct it. */
  readonly help: string

  constructor(algorithm: string, options: Unavailability = {}) {
    super(options.reason ?? `OpenSSL in this Node.js does not support ${algorithm}`, options)
    this.name = 'UnavailableAlgorithmError'
    this.algorithm = algorithm
    this.help = options.help ?? 'choose a crypto_cipher and a crypto_hash that openssl.cnf allows, on every node'
  }
}

export function forbiddenByHost(algorithm: string): UnavailableAlgorithmError {
  const reason = `this host's OpenSSL policy (openssl.cnf, FIPS mode) does not allow ${algorithm}`
  return new UnavailableAlgorithmError(algorithm, { reason })
}

/**
 * Checks the result of an OpenSSL call that fails only without memory. To continue would leave the digest of another
 * packet where this one's belongs.
 */
export function must(result: number): void {
  if (result !== 1) throw new Error('OpenSSL failed')
}
