// Cryptography under the host's OpenSSL policy, for `crypto_model: openssl`: cipher, HMAC and salts all come from the
// host's library, and so from its FIPS module if it has one. For other settings, tells what that policy would require.

import { Buffer } from 'node:buffer'
import { readFileSync } from 'node:fs'
import { type HostOpenSsl, hostOpenSsl } from '../../base/sys/host-openssl.js'
import { addressOf } from '../../base/sys/native.js'
import { HostHmac } from './hmac.js'
import { OpenSslPrimitives } from './openssl-primitives.js'
import { type Cipher, forbiddenByHost, must, type Primitives } from './primitives.js'
import { randomSalts, SALT_BYTES, type SaltSource } from './salts.js'

const KERNEL_FIPS_MODE = '/proc/sys/crypto/fips_enabled'

/**
 * Creates the cipher and HMAC in the host's OpenSSL. Without a cipher, packets are only signed. The key is copied.
 * Throws UnavailableAlgorithmError.
 */
export function hostPrimitives(
  host: HostOpenSsl,
  cipher: Cipher | undefined,
  hash: string,
  digestBytes: number,
  key: Uint8Array,
): Primitives {
  const { library, context } = host
  const copy = Buffer.from(key)
  const hmac = new HostHmac(host, hash, digestBytes, copy)
  const algorithm = cipher === undefined ? 0 : library.EVP_CIPHER_fetch(context, cipher.name, 0)
  if (cipher !== undefined && algorithm === 0) throw forbiddenByHost(cipher.name)
  try {
    return new OpenSslPrimitives(library, cipher && { ...cipher, algorithm }, hmac, digestBytes, copy)
  } finally {
    // The cipher can be released here, because the cipher contexts hold their own references to it.
    library.EVP_CIPHER_free(algorithm)
  }
}

/**
 * Creates a salt source on the host's OpenSSL. Throws UnavailableAlgorithmError if its policy allows no random
 * generator.
 */
export function hostSalts({ library, context }: HostOpenSsl): SaltSource {
  const fill = (bytes: Uint8Array): number => library.RAND_bytes_ex(context, addressOf(bytes), bytes.length, 0)
  if (fill(new Uint8Array(SALT_BYTES)) !== 1) throw forbiddenByHost('any random generator')
  return randomSalts(pool => must(fill(pool)))
}

/** Whether the kernel or the configuration of OpenSSL asks for FIPS. */
export function isHostInFipsMode(): boolean {
  if (isKernelInFipsMode()) return true
  const host = hostOpenSsl()
  if (host === undefined) return false
  const { library, context } = host
  return (
    library.EVP_default_properties_is_fips_enabled(context) === 1 ||
    library.OSSL_PROVIDER_available(context, 'fips') === 1
  )
}

function isKernelInFipsMode(): boolean {
  try {
    return readFileSync(KERNEL_FIPS_MODE, 'latin1').trim() === '1'
  } catch {
    // A kernel without FIPS support does not have the file.
    return false
  }
}
