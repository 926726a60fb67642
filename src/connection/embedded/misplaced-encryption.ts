// Finds encryption settings that a program passed to startNode in a place where they have no effect. In: the options,
// and the configuration that they resulted in. Out: errors and warnings that name the field and the right place, and
// never a value. unknown-fields.ts reports all other unknown fields.

import { asksForEncryption } from '../../engine/config/clear-text.js'
import { findKey, meantKey, schemaOf } from '../../engine/config/keys.js'
import type { ConfigProblem, Configuration } from '../../engine/config/types.js'
import { isMisspelling } from '../core/validation/nearest-option.js'

const SETTINGS = ['transport', 'secauth', 'key', 'keyfile', 'crypto_cipher', 'crypto_hash', 'crypto_model'] as const
type Setting = (typeof SETTINGS)[number]

/** Names, without case and separators, that can only mean the encryption of the ring. */
const ASKS_FOR_ENCRYPTION =
  /^((use|enable|require)?encrypt(ed|ion)?(key|enabled)?|crypto(key)?|cipher|authkey(file|path)?|(pre)?shared(key|secret)|psk|knet)$/
/** Names that may refer to ring encryption, or to the application's own settings. */
const MAY_ASK_FOR_ENCRYPTION =
  /^(d?tls|ssl|secure|security|secret|password|passphrase|auth|authentication|hmac)$|crypt|cipher|key(s|path|fil.*)?$/
const ON_OR_PATH = /^(true|on|yes|1|enabled?|required)$|^\.{0,2}\//i
/** The maximum nesting depth to search. `config.nodes[0].security.secauth` is at the limit. */
const DEPTH_MAX = 5
/** The minimum length of a ring encryption key given as text. */
const KEY_LENGTH_MIN = 127

interface Field {
  /** The field's path in the options, for example `config.nodes[1].key`. */
  readonly path: string
  readonly name: string
  readonly meaning: Setting | 'encryption' | 'perhaps encryption'
  readonly value: unknown
}

/** `settings`: an object that only configures the node. `node`: an item of `nodes`. `other`: the program's own data. */
type Scope = 'settings' | 'node' | 'other'

export interface MisplacedEncryption {
  readonly problems: readonly Pick<ConfigProblem, 'key' | 'message' | 'help'>[]
  readonly warnings: readonly string[]
  /** The paths of the fields that the warnings are about. */
  readonly paths: readonly string[]
}

/**
 * Finds misplaced encryption settings. `configuration` is undefined if it is invalid, which a misplaced field may have
 * caused.
 */
export function findMisplacedEncryption(
  options: { readonly config: unknown },
  configuration: Configuration | undefined,
): MisplacedEncryption {
  const isFile = typeof options.config === 'string'
  const section = isFile ? `the totem section of ${options.config}` : 'config.totem'
  const option = isFile ? '' : 'pass encryption: { key } beside config, or '
  const howToEncrypt = `${option}set transport: 'knet', secauth: 'on' and key or keyfile in ${section}`
  const isClear = configuration === undefined || cipherOf(configuration) === 'none'
  const problems: Pick<ConfigProblem, 'key' | 'message' | 'help'>[] = []
  const warnings: string[] = []
  const paths: string[] = []
  for (const { path, name, meaning, value } of fieldsOf(options, '', 'settings', new Set())) {
    if (meaning === 'encryption' || meaning === 'perhaps encryption') {
      if (!isClear || !asksForEncryption(textOf(value))) continue
      const message = `${path} is not a setting of startNode, and does not enable encryption`
      if (meaning === 'encryption') problems.push({ message, help: `to encrypt, ${howToEncrypt}` })
      else warnings.push(`${message}: packets are sent unencrypted. To encrypt, ${howToEncrypt}.`)
      paths.push(path)
    } else if (configuration !== undefined && isInForce(meaning, value, configuration)) {
      warnings.push(`${path} has no effect, but the same value is in force. It belongs in ${section}, as ${meaning}.`)
      paths.push(path)
    } else {
      const help = isFile ? `set ${meaning} in ${section}` : correction(path, name, meaning)
      problems.push({ key: `totem.${meaning}`, message: `${path} has no effect`, help })
    }
  }
  if (!isFile && configuration !== undefined && isClear && hasUnusedKey(configuration)) {
    warnings.push(`Packets are sent unencrypted, although ${section} has a key. To encrypt, ${howToEncrypt}.`)
  }
  return { problems, warnings, paths }
}

function correction(path: string, name: string, setting: Setting): string {
  if (name.includes('.')) return `write it as a nested field of config: totem: { ${setting}: ... }`
  if (path !== `config.totem.${name}`) return `move it to config.totem.${setting}`
  return name === setting ? 'make config.totem a plain object with its own fields' : `rename it to ${setting}`
}

function* fieldsOf(object: object, path: string, scope: Scope, ancestors: Set<object>): Generator<Field> {
  if (ancestors.has(object) || ancestors.size === DEPTH_MAX) return
  ancestors.add(object)
  for (const name of namesOf(object)) {
    if (path === '' && (name === 'encryption' || name === 'listen' || name === 'status')) continue
    if (path === 'config.totem' && Object.hasOwn(object, name) && findKey(`totem.${name}`) !== undefined) continue
    const value = readField(object, name)
    if (value === undefined || value === null || typeof value === 'function') continue
    const own = pathOf(object, path, name)
    const meaning = meaningOf(name, value, scope)
    if (meaning !== undefined) yield { path: own, name, meaning, value }
    if (typeof value !== 'object') continue
    const inner = scopeOf(own, name)
    if (inner !== 'other' || isData(value)) yield* fieldsOf(value, own, inner, ancestors)
  }
  ancestors.delete(object)
}

function pathOf(object: object, path: string, name: string): string {
  if (Array.isArray(object)) return `${path}[${name}]`
  if (name.includes('.')) return `${path}['${name}']`
  return path === '' ? name : `${path}.${name}`
}

/** Lists an object's field names, including inherited fields and Map keys, both of which the configuration ignores. */
function namesOf(object: object): string[] {
  if (object instanceof Map) return [...object.keys()].filter(name => typeof name === 'string')
  const names = new Set<string>(SETTINGS.filter(name => name in object))
  for (const name in object) names.add(name)
  return [...names]
}

function readField(object: object, name: string): unknown {
  try {
    return object instanceof Map ? object.get(name) : Reflect.get(object, name)
  } catch {
    // Ignore errors from the application's own getters, which startNode has no other reason to call.
    return undefined
  }
}

/** True for arrays and plain objects; false for class instances such as loggers, sockets and buffers. */
function isData(value: object): boolean {
  return Array.isArray(value) || [null, Object.prototype].includes(Object.getPrototypeOf(value))
}

function scopeOf(path: string, name: string): Scope {
  if (path === 'config' || path === 'config.quorum' || /^totem$/i.test(name)) return 'settings'
  return /^config\.nodes\[\d+\]$/.test(path) ? 'node' : 'other'
}

function meaningOf(name: string, value: unknown, scope: Scope): Field['meaning'] | undefined {
  const words = name
    .replace(/^totem\./, '')
    .replace(/(?<=[a-z])(?=[A-Z])|-/g, '_')
    .toLowerCase()
  const plain = words.replaceAll('_', '')
  const exact = SETTINGS.find(setting => setting.replace('_', '') === plain)
  if (exact !== undefined) {
    if (isAboutRing(exact, value, scope)) return exact
    return scope === 'settings' && exact !== 'transport' ? 'perhaps encryption' : undefined
  }
  if (scope === 'other') return undefined
  // Requiring the same first letter distinguishes a typo from a different word, such as useAuth.
  const candidates = SETTINGS.filter(setting => setting[0] === plain[0] && isAboutRing(setting, value, 'other'))
  // The search of all keys is slow, so it comes last.
  const misspelled = candidates.find(setting => meantKey(`totem.${words}`) === `totem.${setting}`)
  if (misspelled !== undefined) return misspelled
  const isLikeOption = scope === 'settings' && ['encryption', 'encrypt'].some(word => isMisspelling(name, word))
  if (isLikeOption && (namesKey(value) || couldEncrypt(value))) return 'encryption'
  if (ASKS_FOR_ENCRYPTION.test(plain)) {
    return scope === 'settings' && couldEncrypt(value) ? 'encryption' : 'perhaps encryption'
  }
  return scope === 'settings' && MAY_ASK_FOR_ENCRYPTION.test(plain) ? 'perhaps encryption' : undefined
}

/**
 * True if the value is plausible for this ring setting. The name alone is not enough: `transport`, `key` and `keyfile`
 * are common, for example in the settings of an HTTPS server.
 */
function isAboutRing(setting: Setting, value: unknown, scope: Scope): boolean {
  switch (setting) {
    case 'transport':
      return scope === 'settings' ? isWordOf(setting, value) : /^knet$/i.test(textOf(value))
    case 'key':
      return scope !== 'other' && isRingKey(value)
    case 'keyfile':
      return scope !== 'other' && !/\.pem$/i.test(textOf(value))
    case 'secauth':
      return true
    default:
      return isWordOf(setting, value)
  }
}

function isWordOf(setting: Setting, value: unknown): boolean {
  const rule = schemaOf(`totem.${setting}`).words
  const words = [...(rule?.words ?? []), ...(rule?.oldWords ?? []), ...(rule?.ignoredWords ?? [])]
  return words.includes(textOf(value).toLowerCase())
}

/**
 * True if the value could be a ring encryption key: it is long enough, and is not in PEM format, which indicates TLS.
 */
function isRingKey(value: unknown): boolean {
  const text = textOf(value)
  return text.length >= KEY_LENGTH_MIN && !text.includes('-----BEGIN ')
}

/** True if the value has the shape of the `encryption` option, whose key may be shorter than a ring key. */
function namesKey(value: unknown): boolean {
  return typeof value === 'object' && value !== null && namesOf(value).some(name => /^key_?(file)?$/i.test(name))
}

/** True for an enabled switch, a key, a file path or a cipher name, or an object with such a field. */
function couldEncrypt(value: unknown): boolean {
  const isGroup = typeof value === 'object' && value !== null && isData(value)
  const values = isGroup ? namesOf(value).map(name => readField(value, name)) : [value]
  return values.some(each => ON_OR_PATH.test(textOf(each)) || isRingKey(each) || isWordOf('crypto_cipher', each))
}

function textOf(value: unknown): string {
  if (value instanceof Uint8Array) return Buffer.from(value).toString('latin1')
  return typeof value === 'object' ? 'an object' : String(value)
}

function securityOf({
  crypto,
  legacyWire,
}: Configuration): { cipher: string; hash?: string; key: Uint8Array } | undefined {
  return crypto ?? legacyWire?.security
}

function cipherOf(configuration: Configuration): string {
  return securityOf(configuration)?.cipher ?? 'none'
}

function isInForce(setting: Setting, value: unknown, configuration: Configuration): boolean {
  const text = textOf(value)
  const security = securityOf(configuration)
  const given = configuration.map.getString(`totem.${setting}`)
  switch (setting) {
    case 'transport':
      return text === configuration.transport
    case 'secauth':
      return asksForEncryption(text) === (cipherOf(configuration) !== 'none')
    case 'crypto_cipher':
      return text === cipherOf(configuration)
    case 'crypto_hash':
      return text === (security?.hash ?? 'none')
    case 'crypto_model':
      return text === (configuration.crypto?.model ?? given)
    case 'key':
      return text === (given ?? textOf(security?.key ?? ''))
    case 'keyfile':
      return text === (given ?? '')
  }
}

/**
 * True if a key is set but unused, as with a description's default of udpu. With knet, a key turns encryption on.
 */
function hasUnusedKey({ map, transport }: Configuration): boolean {
  const has = (name: Setting): boolean => map.getString(`totem.${name}`) !== undefined
  return transport !== 'knet' && !has('secauth') && (has('key') || has('keyfile'))
}
