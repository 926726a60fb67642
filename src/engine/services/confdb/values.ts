// Converts between the values of confdb, which are bytes with a type number, and those of the configuration map (spec:
// confdb 2.2). In 1.x, all that came from corosync.conf was a string, so confdb shows the daemon's settings as strings.

import { CsError, type CsErrorCode } from '../../../base/cs-errors.js'
import { CmapType } from '../../../base/wire/cmap-ipc.js'
import { convert, findStoredKey } from '../../config/keys.js'
import { type MapType, type MapValue, VALUE_LENGTH_MAX } from '../../config/map.js'
import type { KeySchema } from '../../config/schema.js'
import { readValue, valueLength, writeValue } from '../cmap/value-bytes.js'

/** The types, in the order of confdb_value_types_t. */
const TYPES: readonly MapType[] = ['i16', 'u16', 'i32', 'u32', 'i64', 'u64', 'flt', 'dbl', 'str', 'bin']
export const TYPE_ANY = TYPES.indexOf('bin')

export interface Value {
  readonly type: number
  readonly bytes: Uint8Array
}

/** Ends a request with an error code. As in 1.4, that is ACCESS for anything that does not exist. */
export class ConfdbError extends Error {
  readonly code: CsErrorCode

  constructor(code: CsErrorCode) {
    super(`confdb error ${code}`)
    this.code = code
  }
}

export function refuse(code: CsErrorCode): never {
  throw new ConfdbError(code)
}

/** The schema of a setting of the daemon. Sections that clients fill with typed values at run time do not count. */
export function settingOf(key: string): KeySchema | undefined {
  return /^(resources|pload|cfg)\./.test(key) ? undefined : findStoredKey(key)
}

export function encodeValue(value: MapValue): Value {
  if (value.type === 'i8') return encodeValue({ type: 'i16', value: value.value })
  if (value.type === 'u8') return encodeValue({ type: 'u16', value: value.value })
  const bytes = new Uint8Array(valueLength(value))
  writeValue(value, bytes, 0)
  return { type: TYPES.indexOf(value.type), bytes }
}

/** Refuses an invalid value. A string with a NUL inside becomes binary. */
export function decodeValue({ type, bytes }: Value): MapValue {
  const name = TYPES[type] ?? refuse(CsError.INVALID_PARAM)
  if (bytes.length > VALUE_LENGTH_MAX) refuse(CsError.TOO_BIG)
  const value = readValue(CmapType[name], bytes, 0, bytes.length)
  return value ?? (name === 'str' ? { type: 'bin', value: bytes } : refuse(CsError.ACCESS))
}

/** How confdb shows the value of a map key. */
export function fromMapValue(key: string, value: MapValue): Value {
  if (value.type === 'bin' || settingOf(key) === undefined) return encodeValue(value)
  const userOrGroup = /^uidgid\.config\.[ug]id\.(\d+)$/.exec(key)?.[1]
  return encodeValue({ type: 'str', value: userOrGroup ?? String(value.value) })
}

/** The value for a map key. A setting is parsed as in the file, because the daemon ignores one of another type. */
export function toMapValue(key: string, value: Value, before: MapValue | undefined): MapValue {
  const decoded = decodeValue(value)
  const setting = settingOf(key)
  if (setting !== undefined) {
    const text = decoded.type === 'bin' ? readValue(CmapType.str, value.bytes, 0, value.bytes.length) : decoded
    const converted = text === undefined ? undefined : convert(setting, key, String(text.value))
    return converted?.ok ? converted.value : refuse(CsError.INVALID_PARAM)
  }
  if (before?.type === 'i8' && decoded.type === 'i16') return { type: 'i8', value: decoded.value }
  if (before?.type === 'u8' && decoded.type === 'u16') return { type: 'u8', value: decoded.value }
  return decoded
}

/** Adds to an integer, which wraps; an untyped value of four bytes counts as one. `count` is the result's low half. */
export function adjustValue({ type, bytes }: Value, step: number): { value: Value; count: number } {
  const name = type === TYPE_ANY && bytes.length === Uint32Array.BYTES_PER_ELEMENT ? 'u32' : TYPES[type]!
  if (!/^[iu]/.test(name)) refuse(CsError.ACCESS)
  const before = bytes.reduceRight((sum, byte) => (sum << 8n) | BigInt(byte), 0n)
  const after = (name.startsWith('i') ? BigInt.asIntN : BigInt.asUintN)(8 * bytes.length, before + BigInt(step))
  return {
    value: { type, bytes: bytes.map((_, i) => Number((after >> BigInt(8 * i)) & 0xffn)) },
    count: Number(BigInt.asUintN(32, after)),
  }
}

export function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, i) => byte === b[i])
}
