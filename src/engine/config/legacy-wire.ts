// Reads the settings specific to the 1.4 and 2.4 protocols: redundant rings, the 1.4 synchronization mode, and the name
// of the ring id file (spec: legacy 2.6, 8 and 13.2). Rejects features that the chosen protocol lacks (spec: legacy
// 18.3).

import { readKey } from './crypto.js'
import { checkCompatibility, checkRrpMode } from './legacy.js'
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

// Reads the packet security settings of the 1.4 and 2.4 protocols (spec: legacy 11 and 12). Security is on by default
// and uses a 128-byte key. In: the settings and the key file. Out: the parameters for encrypting and authenticating
// packets.

const LEGACY_KEY_BYTES = 128

type KeyFiles = Pick<LoadOptions, 'read' | 'modeOf' | 'environment'>

/** Reads the secauth settings of corosync 1.4. Returns undefined if secauth is off. */
function readSecauth(
  settings: Settings,
  transport: Transport,
  files: KeyFiles,
): Extract<LegacySecurity, { wire: '1.4' }> | undefined {
  for (const key of ['totem.crypto_cipher', 'totem.crypto_hash']) {
    if (settings.given(key) === undefined) continue
    settings.failWith(
      { code: 'needs_wire_24' },
      key,
      `${PARSE_ERROR}corosync 1.4 does not have ${key.slice('totem.'.length)}`,
      'if the other nodes run corosync 2, add "wire: 2.4" to the totem section; otherwise remove the key',
    )
  }
  const accept = wordOf(settings, 'totem.crypto_accept', 'old', 'new')
  const type = wordOf(settings, 'totem.crypto_type', 'sober', 'nss')
  if (settings.text('totem.secauth') === 'off') return undefined
  const threads = settings.number('totem.threads')
  // A corosync 1.4 node encrypts with nss only if `crypto_accept: new` lets it receive nss packets too.
  const cipher = accept === 'new' ? type : 'sober'
  if (cipher === 'nss' && threads > 0 && transport === 'udp') {
    settings.fail(
      'totem.threads',
      `${PARSE_ERROR}crypto_type nss does not work with threads`,
      'set "threads: 0": no node of corosync 1.4 can read such packets',
    )
  }
  return { wire: '1.4', cipher, accept, threads: transport === 'udp' ? threads : 0, key: keyOf(settings, files) }
}

/** Reads the cipher and hash of corosync 2.4. Both may be `none`. */
function readCrypto24(settings: Settings, files: KeyFiles): Extract<LegacySecurity, { wire: '2.4' }> {
  if (settings.given('totem.crypto_accept') !== undefined) {
    settings.fail(
      'totem.crypto_accept',
      `${PARSE_ERROR}corosync 2.4 does not have crypto_accept`,
      'if the other nodes run corosync 1.4, set "wire: 1.4"; otherwise remove the key',
    )
  }
  const isOff = settings.text('totem.secauth') === 'off'
  const cipher =
    settings.given('totem.crypto_cipher') ?? settings.given('totem.crypto_type') ?? (isOff ? 'none' : 'aes256')
  const hash = settings.given('totem.crypto_hash') ?? (isOff ? 'none' : 'sha1')
  if (!CIPHERS_24.includes(cipher)) {
    settings.fail(
      settings.origins.has('totem.crypto_cipher') ? 'totem.crypto_cipher' : 'totem.crypto_type',
      'Invalid cipher type. Should be none, aes256, aes192, aes128 or 3des',
      CIPHERS_HELP,
    )
  }
  if (cipher !== 'none' && hash === 'none') {
    settings.fail(
      settings.origins.has('totem.crypto_hash') ? 'totem.crypto_hash' : 'totem.crypto_cipher',
      'crypto_cipher requires crypto_hash with value other than none',
      'add "crypto_hash: sha1"',
    )
  }
  const key = hash === 'none' ? new Uint8Array() : keyOf(settings, files)
  return { wire: '2.4', cipher, hash, key }
}

const CIPHERS_24 = ['none', 'aes256', 'aes192', 'aes128', '3des']
const CIPHERS_HELP = `use one of: ${CIPHERS_24.join(', ')}`

function wordOf<T extends string>(settings: Settings, key: string, ...words: readonly T[]): T {
  const text = settings.given(key)
  const word = text === undefined ? words[0] : words.find(each => each === text)
  return (
    word ??
    settings.fail(
      key,
      `${PARSE_ERROR}invalid ${key.slice('totem.'.length)} "${text}"`,
      `use one of: ${words.join(', ')}`,
    )
  )
}

function keyOf(settings: Settings, files: KeyFiles): Uint8Array {
  const because = settings.origins.has('totem.secauth') ? 'totem.secauth needs a key' : 'totem.secauth is on by default'
  const help = `${because}: create one with corosync-keygen and copy it to every node, or set "secauth: off" on all`
  return readKey(settings, 'totem.secauth', files, { bytes: LEGACY_KEY_BYTES, help })
}
