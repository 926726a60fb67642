// Maps the configured cipher and digest names to algorithms, and selects the implementation. OpenSSL is called directly
// for speed, because this runs for every packet on the ring; node:crypto is the fallback.

import { Buffer } from 'node:buffer'
import { openSsl } from '../../base/sys/openssl.js'
import { BuiltInHmac } from './hmac.js'
import { NodePrimitives } from './node-primitives.js'
import { OpenSslPrimitives } from './openssl-primitives.js'
import { type Cipher, type Primitives, UnavailableAlgorithmError } from './primitives.js'

export const AES: Readonly<Record<string, Cipher>> = {
  aes128: { name: 'aes-128-cbc', keyBytes: 16, blockBytes: 16 },
  aes192: { name: 'aes-192-cbc', keyBytes: 24, blockBytes: 16 },
  aes256: { name: 'aes-256-cbc', keyBytes: 32, blockBytes: 16 },
}
export const TRIPLE_DES: Cipher = { name: 'des-ede3-cbc', keyBytes: 24, blockBytes: 8 }

export const DIGEST_BYTES: Readonly<Record<string, number>> = { md5: 16, sha1: 20, sha256: 32, sha384: 48, sha512: 64 }

/**
 * Creates the cipher and HMAC for a key, which is copied. Without a cipher, packets are only signed. `direct`: false
 * forces node:crypto. Throws UnavailableAlgorithmError.
 */
export function createPrimitives(
  cipher: Cipher | undefined,
  hash: string,
  key: Uint8Array,
  direct: boolean | undefined,
): Primitives {
  const digest = DIGEST_BYTES[hash]
  if (digest === undefined) throw new UnavailableAlgorithmError(hash)
  const copy = Buffer.from(key)
  const library = direct === false ? undefined : openSsl()
  if (library === undefined) return new NodePrimitives(cipher, hash, digest, copy)
  const loaded = cipher && { ...cipher, algorithm: library.EVP_get_cipherbyname(cipher.name) }
  return new OpenSslPrimitives(library, loaded, new BuiltInHmac(library, hash, copy), digest, copy)
}
