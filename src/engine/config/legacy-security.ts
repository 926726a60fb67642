// Reads the packet security settings of the 1.4 and 2.4 protocols (spec: legacy 11 and 12). Security is on by default
// and uses a 128-byte key. In: the settings and the key file. Out: the parameters for encrypting and authenticating
// packets.

import { readKey } from './crypto.js'
import type { LoadOptions } from './load.js'
import { PARSE_ERROR, type Settings } from './settings.js'
import type { LegacySecurity, Transport } from './types.js'

const LEGACY_KEY_BYTES = 128

type KeyFiles = Pick<LoadOptions, 'read' | 'modeOf' | 'environment'>

/** Reads the secauth settings of corosync 1.4. Returns undefined if secauth is off. */
export function readSecauth(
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
export function readCrypto24(settings: Settings, files: KeyFiles): Extract<LegacySecurity, { wire: '2.4' }> {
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
