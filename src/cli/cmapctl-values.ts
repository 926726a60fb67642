// Formats and parses cmap values for corosync-cmapctl (spec: tools 4.1, 4.2). In: values or text. Out: text or values,
// or the C tool's error message.

import { escapeControls, printableJson } from '../base/printable.js'
import type { MapChange } from '../connection/core/cmap.js'
import { findStoredKey, ignoredWord } from '../engine/config/keys.js'
import type { MapValue } from '../engine/config/map.js'

const BACKSLASH = 0x5c

export function binaryText(bytes: Uint8Array): string {
  return bytes.length === 0 ? '*empty*' : escapedBytes(bytes)
}

/**
 * Escapes bytes: printable characters stay, backslashes are doubled, and other bytes become hexadecimal. Bytes from 128
 * up are sign-extended as in the C tools, because parsers of their output expect that.
 */
export function escapedBytes(bytes: Uint8Array): string {
  let text = ''
  for (const byte of bytes) {
    if (byte === BACKSLASH) text += '\\\\'
    else if (byte >= 0x20 && byte < 0x7f) text += String.fromCharCode(byte)
    else text += `\\x${byte >= 0x80 ? 'FFFFFF' : ''}${byte.toString(16).toUpperCase().padStart(2, '0')}`
  }
  return text
}

export interface PrintStyle {
  /** Print values without their keys. */
  readonly quiet: boolean
  /** Also print the content of binary values. */
  readonly binary: boolean
}

export function valueLine(key: string, value: MapValue, { quiet, binary }: PrintStyle): string {
  if (value.type === 'bin') {
    return `${quiet ? '' : `${key} (`}bin)${binary ? ` = ${binaryText(value.value)}` : ''}`
  }
  return quiet ? valueText(value) : `${key} (${value.type}) = ${valueText(value)}`
}

export function valueText(value: Exclude<MapValue, { type: 'bin' }>): string {
  return value.type === 'flt' || value.type === 'dbl' ? fixed(value.value) : escapeControls(String(value.value))
}

/** Formats a number like %f in C: six decimals, even where toFixed would use an exponent. */
function fixed(value: number): string {
  if (Number.isNaN(value)) return 'nan'
  const sign = value < 0 || Object.is(value, -0) ? '-' : ''
  const size = Math.abs(value)
  if (size === Number.POSITIVE_INFINITY) return `${sign}inf`
  if (size >= 1e21) return `${sign}${BigInt(size)}.000000`
  const digits = size.toFixed(6)
  // Odd multiples of 1/128 are exact ties at six decimals. toFixed rounds them up, whereas C rounds half to even.
  const last = Number(digits.at(-1))
  const tooLarge = (size * 128) % 2 === 1 && last % 2 === 1
  return `${sign}${tooLarge ? `${digits.slice(0, -1)}${last - 1}` : digits}`
}

export type KeyAndValue = readonly [key: string, value: MapValue]

/** The `--json` output for a list of keys. */
export function keysJson(schema: string, entries: readonly KeyAndValue[]): string {
  return printableJson({ schema, keys: Object.fromEntries(entries.map(([key, value]) => [key, typed(value)])) }, 2)
}

/** The `--json` output for one change, on a single line. */
export function changeJson(schema: string, { event, key, before, after }: MapChange): string {
  const shown = (value: MapValue | undefined) => (value === undefined ? null : typed(value))
  return printableJson({ schema, event, key, before: shown(before), after: shown(after) })
}

function typed(value: MapValue) {
  return { type: value.type, value: jsonValue(value) }
}

/** Converts binary values, integers beyond 2^53 and non-finite numbers to strings; other values are unchanged. */
function jsonValue(value: MapValue): string | number {
  if (value.type === 'bin') return Buffer.from(value.value).toString('base64')
  if (typeof value.value === 'number' && !Number.isFinite(value.value)) return fixed(value.value)
  if (typeof value.value === 'bigint') {
    return value.value <= Number.MAX_SAFE_INTEGER && value.value >= Number.MIN_SAFE_INTEGER
      ? Number(value.value)
      : String(value.value)
  }
  return value.value
}

const INTEGERS: Readonly<Record<string, readonly [min: bigint, max: bigint]>> = {
  i8: [-(1n << 7n), (1n << 7n) - 1n],
  u8: [0n, (1n << 8n) - 1n],
  i16: [-(1n << 15n), (1n << 15n) - 1n],
  u16: [0n, (1n << 16n) - 1n],
  i32: [-(1n << 31n), (1n << 31n) - 1n],
  u32: [0n, (1n << 32n) - 1n],
  i64: [-(1n << 63n), (1n << 63n) - 1n],
  u64: [0n, (1n << 64n) - 1n],
}

/** Parses text as a value of the given type. For a binary value the text is a file name, which `read` loads. */
export function parseValue(
  type: string,
  text: string,
  read: (file: string) => Uint8Array,
): MapValue | { readonly problem: string } {
  if (type === 'str') return { type, value: text }
  if (type === 'bin') return { type, value: read(text) }
  if (type === 'flt' || type === 'dbl') {
    const number = readFloat(text)
    return number === undefined ? { problem: `${text} is not valid ${type} type value` } : { type, value: number }
  }
  const range = INTEGERS[type]
  if (range === undefined) return { problem: `Unknown type ${type}` }
  // Like scanf, ignore anything after the digits.
  const digits = /^\s*([+-]?)(\d+)/.exec(text)
  if (digits === null) return { problem: `${text} is not valid ${type} type value` }
  const size = BigInt(digits[2]!)
  const signed = digits[1] === '-' ? -size : size
  // Unsigned types are parsed as unsigned 64-bit numbers, so -1 wraps around and is valid for u64 only.
  const value = type === 'u64' && signed < 0n ? BigInt.asUintN(64, signed) : signed
  if (value < range[0] || value > range[1]) return { problem: `${text} is not valid ${type} integer` }
  return (type === 'i64' || type === 'u64' ? { type, value } : { type, value: Number(value) }) as MapValue
}

const FLOAT = /^[+-]?(inf(inity)?|nan|0x[\da-f]*\.?[\da-f]*(p[+-]?\d+)?|(\d+\.?\d*|\.\d+)(e[+-]?\d+)?)$/i

/**
 * Returns a warning if only a prefix of the text was parsed as the number (`0x1388` is 0, `5s` is 5, `1,5` is 1), or if
 * the daemon ignores this string value.
 */
export function valueWarning(key: string, value: MapValue, text: string): string | undefined {
  if (value.type === 'bin') return undefined
  if (value.type === 'str') {
    const ignored = ignoredWord(findStoredKey(key), key, text)
    return ignored === undefined ? undefined : `Warning: ${ignored}`
  }
  const isFloat = value.type === 'flt' || value.type === 'dbl'
  if ((isFloat ? FLOAT : /^[+-]?\d+$/).test(text.trim())) return undefined
  const form = isFloat ? 'with a point and without a unit' : 'decimal and without a unit'
  return (
    `Warning: ${key} was set to ${valueText(value)}, because only the start of "${text}" was parsed. Write the ` +
    `number ${form}.`
  )
}

/** The number that a text begins with, as scanf reads it; undefined when there is none. */
function readFloat(text: string): number | undefined {
  const [, sign, rest = ''] = /^[ \t\n\v\f\r]*([+-]?)(.*)$/s.exec(text)!
  const size = readSize(rest.toLowerCase())
  return size !== undefined && sign === '-' ? -size : size
}

function readSize(text: string): number | undefined {
  // A text that starts with "infi" must spell out "infinity".
  if (/^inf(inity|(?!i))/.test(text)) return Number.POSITIVE_INFINITY
  if (text.startsWith('nan')) return Number.NaN
  if (text.startsWith('0x')) {
    const [all, whole = '', fraction = '', exponent = '0'] = /^0x([\da-f]*)\.?([\da-f]*)(?:p([+-]?\d+))?/.exec(text)!
    if (all === '0x') return undefined
    return Number(BigInt(`0x0${whole}${fraction}`)) * 2 ** (Number(exponent) - 4 * fraction.length)
  }
  const decimal = /^(\d+\.?\d*|\.\d+)(e[+-]?\d+)?/.exec(text)
  return decimal === null ? undefined : Number(decimal[0])
}
