// Pure lookups in the schema table (schema.ts): finding a key's row, converting text to the key's type, and checking
// which keys cmap clients may not write.

import { editDistance } from '../../base/edit-distance.js'
import type { MapValue } from './map.js'
import { INTEGER_RANGE } from './map.js'
import { type KeySchema, READ_ONLY_KEYS, READ_ONLY_PREFIXES, SCHEMA } from './schema.js'
import { strayText } from './stray-text.js'
import type { DefaultsGeneration, ProblemCode } from './types.js'

const exact = new Map<string, KeySchema>()
const patterns: { readonly schema: KeySchema; readonly expression: RegExp }[] = []
for (const schema of SCHEMA) {
  if (schema.path.includes('*')) patterns.push({ schema, expression: wildcard(schema.path) })
  else exact.set(schema.path, schema)
}

const readOnlyExact = new Set<string>(READ_ONLY_KEYS)
for (const schema of SCHEMA) if (schema.readOnly && schema.cmap === undefined) readOnlyExact.add(schema.path)

function wildcard(path: string): RegExp {
  const parts = path.split(/(\*\*|\*)/).map(part => {
    if (part === '**') return '.*'
    if (part === '*') return path.includes('ring*') ? '\\d+' : '[^.]*'
    return part.replaceAll('.', '\\.')
  })
  return new RegExp(`^${parts.join('')}$`, 's')
}

/** Returns the schema row of a key as written in a file, or undefined if the key is unknown. */
export function findKey(path: string): KeySchema | undefined {
  return exact.get(path) ?? patterns.find(({ expression }) => expression.test(path))?.schema
}

/** Returns the schema row of a cmap key, ignoring the indexes and names that sections add to its path. */
export function findStoredKey(key: string): KeySchema | undefined {
  return findKey(
    key
      .replace(/^nodelist\.node\.\d+\./, 'nodelist.node.')
      .replace(/^totem\.interface\.\d+\.member\.\d+$/, 'totem.interface.member.memberaddr')
      .replace(/^totem\.interface\.\d+\./, 'totem.interface.')
      .replace(/^logging\.(logger_subsys|logging_daemon)\..*\./, 'logging.$1.')
      .replace(/^uidgid\.config\.(uid|gid)\.\d+$/, 'uidgid.$1'),
  )
}

/** Keys that leave packets unencrypted if they are misplaced, so they are suggested for typos in any section. */
const SECURITY_KEYS = ['secauth', 'crypto_cipher', 'crypto_hash']

/** Suggests the known key for an unknown one that differs in case, punctuation, or one or two letters. */
export function meantKey(path: string): string | undefined {
  const own = path.lastIndexOf('.') + 1
  const section = path.slice(0, own)
  const known = SCHEMA.map(row => row.path.replace('ring*', 'ring0')).filter(
    key => key.startsWith(section) && !key.includes('*') && !key.includes('.', own),
  )
  const meant = nearest(
    path.slice(own),
    known.map(key => key.slice(own)),
  )
  if (meant !== undefined) return section + meant
  const lost = nearest(path.slice(own), SECURITY_KEYS)
  return lost === undefined ? undefined : `totem.${lost}`
}

/** All sections in the schema, plus `network`, the old name of `totem`. */
const SECTIONS = new Set([
  'network',
  ...SCHEMA.flatMap(({ path }) => {
    const names = path.split('.').slice(0, -1)
    return names.map((_, i) => names.slice(0, i + 1).join('.'))
  }),
])
const PREFIX_LETTERS = 4

/** Suggests the known section for an unknown one: `nodelist` for `nodes`, `nodelist.node` for a top-level `node`. */
export function meantSection(path: string): string | undefined {
  const own = path.lastIndexOf('.') + 1
  const outer = path.slice(0, own)
  const name = path.slice(own)
  if (findSection(path) || (outer !== '' && !findSection(outer.slice(0, -1)))) return undefined
  const siblings = [...SECTIONS].filter(known => known.startsWith(outer) && !known.includes('.', own))
  const names = siblings.map(known => known.slice(own)).filter(known => !known.includes('*'))
  const begins = (known: string) =>
    name.length <= PREFIX_LETTERS + 2 && known.startsWith(plainName(name).slice(0, PREFIX_LETTERS))
  const meant = nearest(name, names) ?? (name.length > PREFIX_LETTERS ? names.find(begins) : undefined)
  return meant === undefined ? [...SECTIONS].find(known => known.endsWith(`.${plainName(name)}`)) : outer + meant
}

function findSection(path: string): boolean {
  return SECTIONS.has(path) || findKey(`${path}.x`) !== undefined
}

/** Normalizes a name: lower case, underscores for hyphens, and no trailing digits. */
function plainName(name: string): string {
  return name.toLowerCase().replaceAll('-', '_').replace(/\d+$/, '')
}

/** Stricter than the suggestions for options of the library, because other programs keep their keys in the file. */
function nearest(name: string, known: readonly string[]): string | undefined {
  const edits = known.map(each => editDistance(plainName(name), plainName(each)))
  const least = Math.min(...edits)
  return least <= 2 && name.length > 2 * least ? known[edits.indexOf(least)] : undefined
}

/** Whether the value of this key is secret and must never be printed. */
export function isSecret(key: string): boolean {
  return key === 'totem.key'
}

/** Returns the schema row of a key. Throws if the key is not in the schema. */
export function schemaOf(path: string): KeySchema {
  const found = exact.get(path)
  if (found === undefined) throw new Error(`no such key in the schema: ${path}`)
  return found
}

/**
 * Returns a key's default in a corosync version, as text. If that version lacks the key, returns the newest default.
 */
export function defaultOf(schema: KeySchema, generation: DefaultsGeneration): string {
  const own = schema.defaults[generation === '1.4' ? 0 : generation === '2.4' ? 1 : 2]
  return own === '-' ? schema.defaults[2] : own
}

/** The non-reloadable keys that are reported first when a reload changes them, in the order of the C daemon's log. */
const SPOKEN_OF_FIRST = [
  'totem.version',
  'totem.threads',
  'totem.ip_version',
  'totem.rrp_mode',
  'totem.netmtu',
  'totem.transport',
  'totem.cluster_name',
  'quorum.provider',
]
const refusedPaths = SCHEMA.filter(schema => schema.reload === 'refused').map(schema => schema.path)
const unchangeable = [...SPOKEN_OF_FIRST, ...refusedPaths.filter(path => !SPOKEN_OF_FIRST.includes(path))]

/** Returns the keys that keep their startup value until the daemon restarts (spec: config 13.2). */
export function unchangeableKeys(): readonly string[] {
  return unchangeable
}

/** Whether map clients may not write this key (spec: config 13.3). */
export function isReadOnly(cmapKey: string): boolean {
  return readOnlyExact.has(cmapKey) || READ_ONLY_PREFIXES.some(prefix => cmapKey.startsWith(prefix))
}

export type Conversion =
  | { readonly ok: true; readonly value: MapValue }
  | { readonly ok: false; readonly reason: string; readonly help: string; readonly code?: ProblemCode }

/**
 * Converts text from the file to a typed cmap value, with the parser's checks. `path` is used in messages only. `wire`
 * is the file's totem.wire setting.
 */
export function convert(schema: KeySchema | undefined, path: string, text: string, wire?: string): Conversion {
  if (schema === undefined) return { ok: true, value: { type: 'str', value: text } }
  const rule = schema.words
  const isOldWord = rule?.oldWords?.includes(text) ?? false
  const isAccepted = rule?.ignoredWords?.includes(text) || (isOldWord && wire === '2.4')
  if (rule?.check === 'parser' && !rule.words.includes(text) && !isAccepted) {
    // `knet_compression_model: none` is the default, but the C daemon refuses it in a file.
    const isDefault = text === schema.defaults[2]
    const help = isDefault
      ? `remove the key: ${text} is the default`
      : `${whyRefused(text, isOldWord)}use one of: ${rule.words.join(', ')}`
    const code = isOldWord && ({ code: 'needs_wire_24' } as const)
    return { ok: false, reason: rule.reason, help: isDefault ? help : help + leftOut(schema), ...code }
  }
  if (schema.path === 'totem.ip_dscp') return convertDscp(text)
  const type = schema.type
  if (type === 'str') return { ok: true, value: { type, value: text } }
  if (type === 'u64') {
    const value = unsigned64(text)
    if (value !== undefined) return { ok: true, value: { type, value } }
    return {
      ok: false,
      reason: `Value of key "${path}" is expected to be unsigned integer, but "${text}" was given`,
      help: `use a whole number from 0 to ${2n ** 64n - 1n}${leftOut(schema)}`,
    }
  }
  const [min, max] = INTEGER_RANGE[type]
  const value = integer(text, min, max)
  if (value !== undefined) return { ok: true, value: { type, value } }
  return {
    ok: false,
    reason: `Value of key "${path}" is expected to be integer in range (${min}..${max}), but "${text}" was given`,
    help: `use a whole number from ${min} to ${max}, without a unit${leftOut(schema)}`,
  }
}

/** Explains the rejection of a value that other corosync releases accept. Returns '' for any other value. */
function whyRefused(text: string, isOldWord: boolean): string {
  return isOldWord
    ? `only corosync 2 has ${text}: for a ring with it, set "wire: 2.4" in the totem section; otherwise `
    : ''
}

/** Returns a warning if an unrecognized value is ignored in favour of the default. */
export function ignoredWord(schema: KeySchema | undefined, path: string, text: string): string | undefined {
  const rule = schema?.words
  if (rule?.check !== 'warned' || rule.words.includes(text) || rule.embeddedWords?.includes(text)) return undefined
  const stray = strayText(text)
  const why = `only ${rule.words.slice(0, -1).join(', ')} and ${rule.words.at(-1)} are recognised${stray === undefined ? '' : ` (${stray})`}`
  return `${path}: "${text}" is ignored, because ${why}.`
}

/** Returns the reason why the daemon refuses this value of a map key, if only embedded nodes support it. */
export function whyOnlyEmbedded(key: string, value: MapValue | undefined): string | undefined {
  if (value?.type !== 'str' || !findStoredKey(key)?.words?.embeddedWords?.includes(value.value)) return undefined
  return `${key}: "${value.value}" is only for embedded nodes, and only from their start`
}

function leftOut(schema: KeySchema): string {
  const value = schema.defaults[2]
  return value === '' || value === '-' ? '' : `; the default is ${value}`
}

// A decimal number as C parses it: optional leading whitespace, a sign, digits, and nothing else (spec: config 2.3).
const DECIMAL = /^[ \t\n\v\f\r]*([+-]?)([0-9]+)$/

/** A decimal number within the range, or undefined. */
export function integer(text: string, min: number, max: number): number | undefined {
  const match = DECIMAL.exec(text)
  if (match === null) return undefined
  const value = match[1] === '-' ? -Number(match[2]) : Number(match[2])
  return value >= min && value <= max ? value + 0 : undefined
}

/** Parses a u64. Negative numbers wrap around as in C, so -1 is the largest value. */
export function unsigned64(text: string): bigint | undefined {
  const match = DECIMAL.exec(text)
  if (match === null) return undefined
  const magnitude = BigInt(match[2]!)
  if (magnitude >= 2n ** 64n) return undefined
  return match[1] === '-' ? BigInt.asUintN(64, -magnitude) : magnitude
}

const DSCP_NAMES: ReadonlyMap<string, number> = new Map([
  ...Array.from({ length: 8 }, (_, i): [string, number] => [`cs${i}`, i * 8]),
  ...[1, 2, 3, 4].flatMap(c => [1, 2, 3].map((d): [string, number] => [`af${c}${d}`, c * 8 + d * 2])),
  ['ef', 46],
])

const DSCP_MAX = 63

function convertDscp(text: string): Conversion {
  const named = DSCP_NAMES.get(text)
  const number = /^0[xX][0-9a-fA-F]+$/.test(text)
    ? Number.parseInt(text, 16)
    : /^0[0-7]*$/.test(text)
      ? Number.parseInt(text, 8)
      : integer(text, 0, DSCP_MAX)
  const value = named ?? number
  if (value !== undefined && value <= DSCP_MAX) return { ok: true, value: { type: 'u8', value } }
  return {
    ok: false,
    reason: 'Invalid ip_dscp value',
    help: `use a number from 0 to ${DSCP_MAX}, or a name: cs0 to cs7, af11 to af43, ef`,
  }
}
