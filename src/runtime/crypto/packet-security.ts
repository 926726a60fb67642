// Creates knet's packet encryption and authentication (spec: knet 8) from the configured algorithm names.

import { hostOpenSsl } from '../../base/sys/host-openssl.js'
import type { PacketSecurity } from '../../engine/knet/types.js'
import { AES, createPrimitives, DIGEST_BYTES } from './algorithms.js'
import { hostPrimitives, hostSalts } from './host-policy.js'
import { UnavailableAlgorithmError } from './primitives.js'
import type { SaltSource } from './salts.js'
import { SealedPackets } from './sealed-packets.js'

export interface PacketSecurityOptions {
  /** 'nss' or 'openssl': both make the same packets. 'openssl' uses the host's library, where it has one. */
  readonly model: string
  /** 'none', 'aes128', 'aes192' or 'aes256'. */
  readonly cipher: string
  /** 'none', 'md5', 'sha1', 'sha256', 'sha384' or 'sha512'. */
  readonly hash: string
  /** The private key; copied. */
  readonly key: Uint8Array
  /** The source of salts. Defaults to the system's random generator; tests override it to reproduce a packet. */
  readonly salts?: SaltSource
  /** False uses node:crypto instead of direct OpenSSL calls, as the portable engine does. */
  readonly direct?: boolean
}

/** Creates knet's packet security; undefined if both cipher and hash are none. Throws UnavailableAlgorithmError. */
export function createPacketSecurity(options: PacketSecurityOptions): PacketSecurity | undefined {
  const { model, cipher, hash, key, direct } = options
  if (cipher === 'none' && hash === 'none') return undefined
  const algorithm = AES[cipher]
  const digest = DIGEST_BYTES[hash]
  if (digest === undefined || (algorithm === undefined && cipher !== 'none')) {
    throw new UnavailableAlgorithmError(`${cipher} with ${hash}`)
  }
  // Always create the algorithms in the OpenSSL of Node.js too, so that its policy (nodejs_conf, --enable-fips) applies
  // in addition to the host's.
  const builtIn = createPrimitives(algorithm, hash, key, direct)
  const host = model === 'openssl' && direct !== false ? hostOpenSsl() : undefined
  const primitives = host === undefined ? builtIn : hostPrimitives(host, algorithm, hash, digest, key)
  const salts = options.salts ?? (host && algorithm && hostSalts(host))
  const block = algorithm?.blockBytes ?? 0
  return new SealedPackets({ name: `${model}/${cipher}/${hash}`, mark: [], block, digest, primitives, salts })
}
