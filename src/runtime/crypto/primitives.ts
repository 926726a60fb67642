// The interface of the cryptography library: a cipher and a digest with one key.

export interface Cipher {
  /** The cipher's name in OpenSSL. */
  readonly name: string
  /** The cipher's key length. It uses the first bytes of the private key; the HMAC uses all of them. */
  readonly keyBytes: number
  /** The block size, which is also the number of salt bytes that the cipher uses. */
  readonly blockBytes: number
}

/**
 * One cipher and one digest with one key, which operate in place on the caller's bytes. The caller has checked the
 * ranges.
 */
export interface Primitives {
  /** Encrypts whole blocks at `off` in place, with the salt in front of them. */
  encrypt(bytes: Uint8Array, off: number, length: number): void
  /** Decrypts whole blocks at `off` in place. The salt may be overwritten. */
  decrypt(bytes: Uint8Array, off: number, length: number): void
  /** Writes the digest of `length` bytes to offset `at`, which is outside them. */
  sign(bytes: Uint8Array, off: number, length: number, at: number): void
  /** Whether the digest of `length` bytes matches the one at offset `at`. Runs in constant time. */
  verify(bytes: Uint8Array, off: number, length: number, at: number): boolean
}

interface Unavailability extends ErrorOptions {
  /** Replaces the default error message, which says that the OpenSSL in Node.js lacks the algorithm. */
  readonly reason?: string
  readonly help?: string
}

/** An algorithm that cannot be used on this host: md5 where only approved algorithms are allowed, for instance. */
export class UnavailableAlgorithmError extends Error {
  readonly code = 'UNAVAILABLE_ALGORITHM'
  readonly algorithm: string
  /** Advice on how to fix the error. */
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
 * Throws if an OpenSSL call failed, which happens only when memory runs out. Continuing would leave another packet's
 * digest in place of this packet's.
 */
export function must(result: number): void {
  if (result !== 1) throw new Error('OpenSSL failed')
}
