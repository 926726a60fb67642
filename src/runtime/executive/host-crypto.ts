// Tries the encryption of a configuration on this host, for the start, `corosync -t` and reloads. In: a configuration.
// Out: a refusal if an algorithm is forbidden or cannot run, and a warning if packets would be encrypted outside the
// host's OpenSSL policy.

import { isPortableEngine } from '../../base/sys/engine-choice.js'
import { HOST_OPENSSL, hostOpenSsl } from '../../base/sys/host-openssl.js'
import { ExitCode } from '../../engine/config/exit-codes.js'
import type { Configuration, ConfigWarning, LegacySecurity, StartRefusal } from '../../engine/config/types.js'
import { AES, DIGEST_BYTES, TRIPLE_DES } from '../crypto/algorithms.js'
import { hostPrimitives, isHostInFipsMode } from '../crypto/host-policy.js'
import { createPacketSecurity } from '../crypto/packet-security.js'
import { UnavailableAlgorithmError } from '../crypto/primitives.js'
import { datagramSecurity } from './legacy-setup.js'

interface Algorithms {
  readonly cipher: string
  readonly hash: string
  readonly key: Uint8Array
}

const OUTSIDE = "Packets are encrypted outside this host's OpenSSL policy"

/** Adds the warnings and refusals that depend on this host's crypto libraries to the configuration. */
export function withHostCrypto(configuration: Configuration): Configuration {
  const refusal = cryptoRefusal(configuration)
  if (refusal !== undefined) return { ...configuration, refusals: [...configuration.refusals, refusal] }
  return { ...configuration, warnings: [...configuration.warnings, ...policyWarnings(configuration)] }
}

function cryptoRefusal({ crypto, legacyWire, origins, file }: Configuration): StartRefusal | undefined {
  try {
    if (crypto !== undefined) createPacketSecurity(crypto)
    if (legacyWire?.security !== undefined) datagramSecurity(legacyWire.security)
    return undefined
  } catch (error) {
    if (!(error instanceof UnavailableAlgorithmError)) throw error
    const key = ['totem.crypto_hash', 'totem.crypto_cipher'].find(name => origins.has(name)) ?? 'totem.secauth'
    return {
      stage: 'validation',
      ...(origins.get(key) ?? { file, line: 0, column: 0 }),
      key,
      message: `cannot encrypt packets as configured: ${error.message}`,
      help: error.help,
      exitCode: ExitCode.SOCKETS,
    }
  }
}

function policyWarnings({ crypto, legacyWire, wire }: Configuration): ConfigWarning[] {
  const warning = (message: string): ConfigWarning[] => [{ message, key: 'totem.crypto_model' }]
  if (crypto?.model === 'openssl') {
    if (hostOpenSsl() !== undefined) return []
    if (isPortableEngine()) return warning(`${OUTSIDE}: crypto_model: openssl needs the native engine on Linux.`)
    const reason = `${HOST_OPENSSL} cannot be loaded, so the OpenSSL of Node.js is used, without the host's FIPS module`
    return warning(`${OUTSIDE}: ${reason}. Install OpenSSL 3 to apply the policy.`)
  }
  const algorithms = crypto ?? (legacyWire?.security && legacyAlgorithms(legacyWire.security))
  const conflict = algorithms === undefined || algorithms.hash === 'none' ? undefined : conflictWithPolicy(algorithms)
  if (conflict === undefined) return []
  const remedy =
    crypto === undefined
      ? `A ring of corosync ${wire} cannot apply it; that needs "transport: knet" and "crypto_model: openssl".`
      : 'Set "crypto_model: openssl" in the totem section to apply it.'
  return warning(`${OUTSIDE}: ${conflict}. ${remedy}`)
}

/** The algorithms to test for a legacy ring. OpenSSL lacks SOBER-128, so only the digest is tested for that cipher. */
function legacyAlgorithms(security: LegacySecurity): Algorithms {
  if (security.wire === '2.4') return security
  return { cipher: security.cipher === 'nss' ? 'aes256' : 'none', hash: 'sha1', key: security.key }
}

/**
 * Describes how using these algorithms in the OpenSSL of Node.js would bypass the host's crypto policy. Undefined if it
 * would not.
 */
function conflictWithPolicy({ cipher, hash, key }: Algorithms): string | undefined {
  if (isHostInFipsMode()) return 'the host is in FIPS mode, but its FIPS module is not used'
  const host = hostOpenSsl()
  if (host === undefined) return undefined
  try {
    hostPrimitives(host, cipher === '3des' ? TRIPLE_DES : AES[cipher], hash, DIGEST_BYTES[hash]!, key)
    return undefined
  } catch (error) {
    if (!(error instanceof UnavailableAlgorithmError)) throw error
    return `it does not allow ${error.algorithm}`
  }
}
