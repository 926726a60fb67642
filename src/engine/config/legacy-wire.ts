// Reads the settings specific to the 1.4 and 2.4 protocols: redundant rings, the 1.4 synchronization mode, and the name
// of the ring id file (spec: legacy 2.6, 8 and 13.2). Rejects features that the chosen protocol lacks (spec: legacy
// 18.3). Packet security is in legacy-security.ts.

import { checkCompatibility, checkRrpMode } from './legacy.js'
import { readCrypto24, readSecauth } from './legacy-security.js'
import { type ConfiguredNetwork, linkKey } from './links.js'
import type { LoadOptions } from './load.js'
import { PARSE_ERROR, type Settings } from './settings.js'
import type {
  AddressFamily,
  LegacyRings,
  LegacySecurity,
  LegacyWireConfiguration,
  Transport,
  WireName,
} from './types.js'

const TIMEOUT_MIN_MS = 30
const THRESHOLD_MIN = 2
/** The default multicast problem threshold, as a multiple of the token problem threshold. */
const MCASTS_PER_TOKEN = 10
/** The capacity of the address lists in ykd messages. */
const YKD_NODES_MAX = 32

type LegacyWireName = Exclude<WireName, '3'>

/** Reads the packet security settings. Fails validation if the file uses a feature that this protocol lacks. */
export function readSecurityOf(
  settings: Settings,
  wire: LegacyWireName,
  transport: Transport,
  files: Pick<LoadOptions, 'read' | 'modeOf' | 'environment'>,
): LegacySecurity | undefined {
  if (transport === 'knet') {
    settings.fail(
      'totem.transport',
      `${PARSE_ERROR}corosync ${wire} does not have the transport knet`,
      `use udp or udpu, or remove "wire: ${wire}"`,
    )
  }
  if (transport === 'iba') return undefined
  return wire === '1.4' ? readSecauth(settings, transport, files) : readCrypto24(settings, files)
}

export function readLegacyWire(
  settings: Settings,
  wire: LegacyWireName,
  network: ConfiguredNetwork,
  security: LegacySecurity | undefined,
  tokenRetransmitMs: number,
): LegacyWireConfiguration {
  checkRrpMode(settings)
  checkCompatibility(settings)
  const { links, members, memberAddresses } = network
  settings.write('runtime.totem.wire', { type: 'str', value: wire })
  const rings = readRings(settings, tokenRetransmitMs)
  if (links.length > 1 && rings.mode === 'none') {
    settings.fail(
      settings.origins.has('totem.rrp_mode') ? 'totem.rrp_mode' : linkKey(1, 'bindnetaddr'),
      `${PARSE_ERROR}${links.length} is too many configured interfaces for the rrp_mode setting none.`,
      'set "rrp_mode: passive" or "rrp_mode: active", or use one ring',
    )
  }
  if (members.length > YKD_NODES_MAX && settings.given('quorum.provider')?.endsWith('_ykd')) {
    settings.fail(
      'quorum.provider',
      `${PARSE_ERROR}ykd supports at most ${YKD_NODES_MAX} nodes, and there are ${members.length}`,
      'use corosync_votequorum',
    )
  }
  return {
    ringIdFile: `ringid_${links[0]!.localAddress}`,
    rings,
    ...(security === undefined ? {} : { security }),
    compatibility: compatibilityOf(settings),
    memberAddresses,
  }
}

/** Returns the compatibility mode, which only corosync 1.4 has. */
function compatibilityOf(settings: Settings): LegacyWireConfiguration['compatibility'] {
  return settings.generation === '1.4' && settings.text('compatibility') === 'whitetank' ? 'whitetank' : 'none'
}

/** Returns the bytes that packet security adds to each message (spec: legacy 6 and 12.1). */
function envelopeLength(wire: LegacyWireName, security: LegacySecurity | undefined): number {
  if (wire === '1.4') return security === undefined ? 0 : SECAUTH_LENGTH
  const { cipher, hash } = security as Extract<LegacySecurity, { wire: '2.4' }>
  const salt = cipher === 'none' ? 0 : SALT_LENGTH + 2 * (cipher === '3des' ? 8 : 16)
  return CRYPTO_HEADER_LENGTH + (HASH_LENGTHS[hash] ?? 0) + salt
}

const SECAUTH_LENGTH = 36
const CRYPTO_HEADER_LENGTH = 4
const SALT_LENGTH = 16
const HASH_LENGTHS: Readonly<Record<string, number>> = { md5: 16, sha1: 20, sha256: 32, sha384: 48, sha512: 64 }

/** Returns the part of the netmtu available to frames. The headers are subtracted once for each ring. */
export function legacyFrameMtu(
  netMtu: number,
  wire: LegacyWireName,
  families: readonly AddressFamily[],
  security: LegacySecurity | undefined,
): number {
  const headers = families.map(family => (family === 6 ? 48 : 28) + envelopeLength(wire, security))
  return headers.reduce((rest, length) => rest - length, netMtu)
}

function readRings(settings: Settings, tokenRetransmitMs: number): LegacyRings {
  const value = (name: string, min: number, computed?: number) => {
    const key = `totem.rrp_${name}`
    const number = settings.givenNumber(key) ?? computed ?? settings.number(key)
    if (number >= min) return number
    const unit = min === THRESHOLD_MIN ? '' : ' ms'
    return settings.fail(
      key,
      `${PARSE_ERROR}The ${key.replaceAll('_', ' ').slice('totem.'.length)} (${number}${unit}) may not be less than (${min}${unit}).`,
      `use at least ${min}, or remove the key`,
    )
  }
  const problemCountThreshold = value('problem_count_threshold', THRESHOLD_MIN)
  return {
    mode: settings.text('totem.rrp_mode') as LegacyRings['mode'],
    parameters: {
      tokenExpiredTimeoutMs: value('token_expired_timeout', TIMEOUT_MIN_MS, tokenRetransmitMs),
      problemCountTimeoutMs: value('problem_count_timeout', TIMEOUT_MIN_MS),
      problemCountThreshold,
      problemCountMcastThreshold: value(
        'problem_count_mcast_threshold',
        THRESHOLD_MIN,
        MCASTS_PER_TOKEN * problemCountThreshold,
      ),
      autorecoveryCheckTimeoutMs: value('autorecovery_check_timeout', TIMEOUT_MIN_MS),
    },
  }
}
