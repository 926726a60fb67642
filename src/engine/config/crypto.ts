// Reads the packet security settings (spec: config 4 and 12.1, steps 5 and 6): cipher, hash and key. The key is read
// even if the transport cannot use it, because the C engine reports a bad key first.

import { textBytes } from '../../base/wire/text.js'
import { whyClearText } from './clear-text.js'
import { defaultFile } from './default-files.js'
import { asSystemError, errorText } from './errors.js'
import { weaknessOfKey } from './key-strength.js'
import { schemaOf } from './keys.js'
import type { LoadOptions } from './load.js'
import type { ConfigMap } from './map.js'
import type { Settings } from './settings.js'
import type { Configuration, ConfigWarning, CryptoConfiguration, ValueOrigin } from './types.js'

export const KEY_BYTES_MIN = 128
export const KEY_BYTES_MAX = 4096

/** Permission bit: all users can read the file. */
const OTHERS_READ = 0o004

type KeyFiles = Pick<LoadOptions, 'read' | 'modeOf' | 'environment'>

export interface CryptoRequest extends CryptoConfiguration {
  /** The configuration key that enabled encryption. */
  readonly because: string
}

/** Up to corosync 2.x, any secauth value except `off` means on. Since 3.x, any value except `on` means off. */
function isSecauthOn(settings: Settings): boolean {
  const word = settings.text('totem.secauth')
  return settings.legacy ? word !== 'off' : word === 'on'
}

/** Reads the encryption settings. Returns undefined if packets are neither encrypted nor authenticated. */
export function readCrypto(settings: Settings, files: KeyFiles): CryptoRequest | undefined {
  const secauth = isSecauthOn(settings)
  const cipher = givenCipher(settings) ?? (secauth ? 'aes256' : 'none')
  const hash = settings.given('totem.crypto_hash') ?? (secauth ? 'sha256' : impliedHash(settings, cipher))
  const clear = settings.legacy ? undefined : whyClearText(name => settings.given(`totem.${name}`))
  if (clear !== undefined) settings.warn(clear, 'totem.secauth')
  if (cipher === 'none' && hash === 'none') return undefined
  const because = secauth ? 'totem.secauth' : cipher === 'none' ? 'totem.crypto_hash' : 'totem.crypto_cipher'
  if (hash === 'none') {
    settings.fail(
      settings.origins.has('totem.crypto_hash') ? 'totem.crypto_hash' : 'totem.crypto_cipher',
      'crypto_cipher requires crypto_hash with value other than none',
      'add "crypto_hash: sha256"',
    )
  }
  const key = readKey(settings, because, files, { help: missingKeyHelp(settings, because) })
  return { model: settings.text('totem.crypto_model'), cipher, hash, key, because }
}

/** Returns the configured cipher, translating an alias to the name that every release accepts. */
function givenCipher(settings: Settings): string | undefined {
  const key = 'totem.crypto_cipher'
  const name = settings.given(key)
  const usual = schemaOf(key).words?.aliases?.get(name ?? '')
  if (usual === undefined) return name
  settings.warn(`${key}: C nodes up to corosync 3.1.10 refuse the name ${name}. Write ${usual} for them.`, key)
  return usual
}

/** Corosync releases after 3.1.10 default the hash to sha256 when a cipher is set and secauth is not. */
function impliedHash(settings: Settings, cipher: string): string {
  const isKnet = settings.text('totem.transport') === 'knet'
  if (cipher === 'none' || !isKnet || settings.given('totem.secauth') !== undefined) return 'none'
  settings.warn(
    'totem.crypto_hash is not set, so sha256 is used. C nodes up to corosync 3.1.10 refuse such a file: add "crypto_hash: sha256" for them.',
    'totem.crypto_cipher',
  )
  return 'sha256'
}

/** For `-t`: a key file on a node that sends clear text suggests that encryption was intended. */
export function unusedKeyWarnings(configuration: Configuration, files: KeyFiles): ConfigWarning[] {
  const { crypto, legacyWire, map, wire } = configuration
  if (((crypto ?? legacyWire?.security)?.key.length ?? 0) > 0) return []
  const path = keyFilePath(map.getString('totem.keyfile'), files)
  if (!isVisible(path, files)) return []
  const next =
    wire === '3' ? ' C nodes newer than corosync 3.1.10 encrypt by default, and form no ring with this node.' : ''
  const message = `The key file ${path} exists but is not used: packets are not encrypted. To encrypt, ${stepsToEncrypt(map, configuration)} on every node.${next}`
  return [{ message, key: 'totem.secauth' }]
}

/** The changes to the totem section that enable encryption on a ring without it. */
export function stepsToEncrypt(map: ConfigMap, { wire, transport }: Pick<Configuration, 'wire' | 'transport'>): string {
  const disabled = ['crypto_cipher', 'crypto_hash'].filter(name => map.has(`totem.${name}`))
  const steps = [
    ...(transport === 'iba' ? ['set "transport: udp"'] : []),
    wire === '3' && transport !== 'knet' ? 'set "transport: knet" and "secauth: on"' : 'set "secauth: on"',
    ...(disabled.length === 0 ? [] : [`remove ${disabled.join(' and ')}`]),
  ]
  return steps.join(' and ')
}

/** Whether the file exists, as far as this user can tell. The file itself need not be readable. */
function isVisible(path: string, { modeOf }: KeyFiles): boolean {
  try {
    return (modeOf?.(path) ?? 0) !== 0
  } catch {
    return false
  }
}

export function keyFilePath(keyfile: string | undefined, { environment, read }: KeyFiles): string {
  return keyfile ?? environment.COROSYNC_TOTEM_AUTHKEY_FILE ?? defaultFile('authkey', read)
}

/** Returns advice for a file that requests encryption with udp or udpu. */
export function withoutEncryption(settings: Settings): string {
  const chosen = ['totem.crypto_cipher', 'totem.crypto_hash'].filter(key => (settings.given(key) ?? 'none') !== 'none')
  const off = chosen.length === 0 ? [] : [`remove ${chosen.map(key => key.slice('totem.'.length)).join(' and ')}`]
  if (isSecauthOn(settings)) off.push('set "secauth: off"')
  const knet = settings.legacy
    ? 'a nodelist and "transport: knet", which encrypts ("corosync --translate" writes such a file)'
    : '"transport: knet", which encrypts'
  return `${off.join(' and ')}, or use ${knet}`
}

function missingKeyHelp(settings: Settings, because: string): string {
  const asked = settings.origins.has(because) ? 'needs a key file' : 'is on by default in files without a nodelist'
  return settings.text('totem.transport') === 'knet'
    ? `${because} ${asked}: copy the key of another node. For a new cluster, create one with corosync-keygen`
    : `${because} ${asked}, but udp and udpu are not encrypted here: ${withoutEncryption(settings)}`
}

interface KeyRule {
  /**
   * The fixed key length of corosync 1.4 and 2.4, in bytes. As in those versions, the rest of a longer key file is
   * ignored.
   */
  readonly bytes?: number
  /** Advice to print if the key file is missing. */
  readonly help: string
}

/** Reads the encryption key. `because` is the configuration key that requires it. */
export function readKey(settings: Settings, because: string, files: KeyFiles, rule: KeyRule): Uint8Array {
  const inline = settings.given('totem.key')
  const file = settings.given('totem.keyfile')
  if (file === undefined && inline !== undefined) return inlineKey(settings, inline, files, rule)
  const path = keyFilePath(file, files)
  const origin = file === undefined ? because : 'totem.keyfile'
  let bytes: Uint8Array
  try {
    bytes = files.read(path).subarray(0, rule.bytes ?? KEY_BYTES_MAX)
  } catch (error) {
    const verb = asSystemError(error).syscall === 'read' ? 'read' : 'open'
    return settings.fail(origin, `Could not ${verb} ${path}: ${errorText(error)}`, rule.help)
  }
  if (bytes.length < KEY_BYTES_MIN) {
    const minimum = rule.bytes === undefined ? 'minimum ' : ''
    settings.fail(
      origin,
      `Could only read ${bytes.length * 8} bits of ${minimum}${KEY_BYTES_MIN * 8} bits from ${path}.`,
      `the file needs at least ${KEY_BYTES_MIN} bytes: create a new one with corosync-keygen`,
    )
  }
  settings.note('totem.keyfile', path, file === undefined ? keyFileOrigin(settings, path, files) : undefined)
  warnAboutKey(settings, origin, bytes, path, files)
  return bytes
}

function keyFileOrigin(settings: Settings, path: string, { environment }: KeyFiles): ValueOrigin {
  const usual = settings.default('totem.keyfile')
  if (path === usual) return { kind: 'default' }
  const isNamed = environment.COROSYNC_TOTEM_AUTHKEY_FILE !== undefined
  return { kind: 'derived', from: isNamed ? 'environment COROSYNC_TOTEM_AUTHKEY_FILE' : `${usual} does not exist` }
}

function inlineKey(settings: Settings, inline: string, files: KeyFiles, { bytes: exact }: KeyRule): Uint8Array {
  const text = textBytes(inline)
  if (exact !== undefined && text.length !== exact) {
    const help = `the key needs ${exact} characters, but has ${text.length}`
    settings.fail('totem.key', `key is too ${text.length < exact ? 'short' : 'long'}`, help)
  }
  // Since 3.x the terminating NUL is part of the key.
  const bytes = new Uint8Array(text.length + (exact === undefined ? 1 : 0))
  bytes.set(text)
  if (bytes.length < KEY_BYTES_MIN) {
    const help = `the key needs at least ${KEY_BYTES_MIN - 1} characters, but has ${text.length}`
    settings.fail('totem.key', 'key is too short', help)
  }
  warnAboutKey(settings, 'totem.key', text, settings.place('totem.key').file, files)
  return bytes
}

function warnAboutKey(settings: Settings, origin: string, key: Uint8Array, path: string, files: KeyFiles): void {
  for (const warning of keyFileWarnings(key, path, files.modeOf?.(path) ?? 0)) settings.warn(warning, origin)
}

/** Anyone who knows or guesses the key can read and send messages on the ring. */
export function keyFileWarnings(key: Uint8Array, path: string, mode: number): string[] {
  const warnings: string[] = []
  const weakness = weaknessOfKey(key)
  if (weakness !== undefined) {
    const help = 'Create a new one with corosync-keygen and copy it to every node.'
    warnings.push(`The encryption key in ${path} is weak: ${weakness}. ${help}`)
  }
  if ((mode & OTHERS_READ) !== 0) {
    const help = `Restrict it to its owner (chmod go= ${path}), and replace the key if other people use this host.`
    warnings.push(`The encryption key in ${path} is readable by other users of this host. ${help}`)
  }
  return warnings
}
