// Reads the packet security settings (spec: config 4 and 12.1, steps 5 and 6): cipher, hash and key. The key is read
// even if the transport cannot use it, because the C engine reports a bad key first.

import { textBytes } from '../../base/wire/text.js'
import {
  algorithmsOf,
  type CryptoChoice,
  ineffectiveSecauth,
  isKnet,
  isSilent,
  type TotemValues,
} from './clear-text.js'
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
type CryptoOptions = KeyFiles & Pick<LoadOptions, 'withoutDefaultEncryption'>

export interface CryptoRequest extends CryptoConfiguration {
  /** The configuration key that enabled encryption. */
  readonly because: string
}

/** Up to corosync 2.x, any secauth value except `off` means on. Since 3.x, any value except `on` means off. */
function isSecauthOn(settings: Settings): boolean {
  const word = settings.given('totem.secauth')
  return settings.legacy ? word !== 'off' : word === 'on'
}

function totemValues(settings: Settings): TotemValues {
  return name => settings.given(`totem.${name}`)
}

/** Reads the encryption that the file requests. Returns undefined if it requests none; see `defaultCrypto`. */
export function readCrypto(settings: Settings, options: CryptoOptions): CryptoRequest | undefined {
  if (!settings.legacy && isSilent(totemValues(settings))) return undefined
  const { cipher, hash } = settings.legacy ? legacyAlgorithms(settings) : chosenAlgorithms(settings, options)
  if (cipher === 'none' && hash === 'none') return undefined
  const hasCipher = cipher !== 'none' && settings.given('totem.crypto_cipher') !== undefined
  const because = isSecauthOn(settings) ? 'totem.secauth' : hasCipher ? 'totem.crypto_cipher' : 'totem.crypto_hash'
  if (hash === 'none') {
    settings.fail(
      settings.origins.has('totem.crypto_hash') ? 'totem.crypto_hash' : 'totem.crypto_cipher',
      'crypto_cipher requires crypto_hash with value other than none',
      'add "crypto_hash: sha256"',
    )
  }
  return withKey(settings, { cipher, hash }, because, options)
}

/**
 * The encryption of a knet file that is silent on it. A ring that `isConfined` to loopback runs without, if the file
 * names no key and this user has none in the default place.
 */
export function defaultCrypto(
  settings: Settings,
  options: CryptoOptions,
  isConfined: boolean,
): CryptoRequest | undefined {
  const given = totemValues(settings)
  if (settings.legacy || !isKnet(given) || !isSilent(given) || options.withoutDefaultEncryption) return undefined
  const isNamed = (given('keyfile') ?? given('key') ?? options.environment.COROSYNC_TOTEM_AUTHKEY_FILE) !== undefined
  if (isConfined && !isNamed && lacksDefaultKey(options)) return undefined
  return withKey(settings, algorithmsOf(given), 'totem.secauth', options)
}

function lacksDefaultKey(files: KeyFiles): boolean {
  try {
    files.read(keyFilePath(undefined, files))
    return false
  } catch (error) {
    return ['ENOENT', 'EACCES'].includes(asSystemError(error).code)
  }
}

function withKey(settings: Settings, algorithms: CryptoChoice, because: string, files: KeyFiles): CryptoRequest {
  const key = readKey(settings, because, files, { help: missingKeyHelp(settings, because) })
  return { model: settings.text('totem.crypto_model'), ...algorithms, key, because }
}

function legacyAlgorithms(settings: Settings): CryptoChoice {
  const isOn = isSecauthOn(settings)
  return {
    cipher: settings.given('totem.crypto_cipher') ?? (isOn ? 'aes256' : 'none'),
    hash: settings.given('totem.crypto_hash') ?? (isOn ? 'sha256' : 'none'),
  }
}

/** The algorithms of a file with a nodelist. Fails rather than send clear text if the file seems to ask otherwise. */
function chosenAlgorithms(settings: Settings, { withoutDefaultEncryption }: CryptoOptions): CryptoChoice {
  const given = totemValues(settings)
  const mistake = ineffectiveSecauth(given)
  if (mistake !== undefined)
    settings.fail('totem.secauth', `${mistake.why}: packets would be unencrypted`, mistake.help)
  const algorithms = algorithmsOf(given, !withoutDefaultEncryption)
  const key = 'totem.crypto_cipher'
  if ((given('secauth') ?? given('crypto_hash')) === undefined && algorithms.hash !== 'none') {
    const older = 'C nodes up to corosync 3.1.10 refuse such a file: add "crypto_hash: sha256" for them.'
    settings.warn(`totem.crypto_hash is not set, so sha256 is used. ${older}`, key)
  }
  if (!schemaOf(key).words?.ignoredWords?.includes(algorithms.cipher)) return algorithms
  // Corosync 3.2.0 accepts these names from libknet, and then uses its default. A node must do the same to join it.
  const { cipher } = algorithmsOf(name => (name === 'crypto_cipher' ? undefined : given(name)))
  const ignored = `${key}: corosync 3.2.0 ignores the name ${algorithms.cipher}`
  const help = 'write aes256, aes192 or aes128'
  if (cipher === 'none') settings.fail(key, `${ignored}, so packets would be unencrypted`, help)
  settings.warn(`${ignored} and uses ${cipher}, as does this node. To choose a cipher, ${help} on every node.`, key)
  return { ...algorithms, cipher }
}

/** For `-t`: a key file on a node that sends clear text suggests that encryption was intended. */
export function unusedKeyWarnings(configuration: Configuration, files: KeyFiles): ConfigWarning[] {
  const { crypto, legacyWire, map, wire } = configuration
  if (((crypto ?? legacyWire?.security)?.key.length ?? 0) > 0) return []
  const path = keyFilePath(map.getString('totem.keyfile'), files)
  if (!isVisible(path, files)) return []
  const next =
    wire === '3' ? ' The default build of corosync 3.2.0 always encrypts, and forms no ring with this node.' : ''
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

/** The changes to the totem section that turn encryption off. */
function stepsToClearText(settings: Settings): string {
  const chosen = ['crypto_cipher', 'crypto_hash'].filter(name => (settings.given(`totem.${name}`) ?? 'none') !== 'none')
  const steps = chosen.length === 0 ? [] : [`remove ${chosen.join(' and ')}`]
  if (isSecauthOn(settings) || settings.text('totem.transport') === 'knet') steps.push('set "secauth: off"')
  return steps.join(' and ')
}

/** Returns advice for a file that requests encryption with udp or udpu. */
export function withoutEncryption(settings: Settings): string {
  const knet = settings.legacy
    ? 'a nodelist and "transport: knet", which encrypts ("corosync --translate" writes such a file)'
    : '"transport: knet", which encrypts'
  return `${stepsToClearText(settings)}, or use ${knet}`
}

function missingKeyHelp(settings: Settings, because: string): string {
  const isAsked = settings.origins.has(because)
  if (settings.text('totem.transport') !== 'knet') {
    const asked = isAsked ? 'needs a key file' : 'is on by default in files without a nodelist'
    return `${because} ${asked}, but udp and udpu are not encrypted here: ${withoutEncryption(settings)}`
  }
  return (
    `${isAsked ? `${because} needs a key file` : 'knet encrypts by default, and needs a key file'}: copy the key of ` +
    'another node. For a new cluster, create one with corosync-keygen. If the cluster runs without encryption, ' +
    `${stepsToClearText(settings)} in the totem section`
  )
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
