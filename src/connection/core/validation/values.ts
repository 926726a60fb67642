// Encodes application values as JSON or as raw bytes, and checks that names can be encoded as UTF-8.

import { CsError } from '../../../base/cs-errors.js'
import { pooledCopy } from '../../../base/pooled-bytes.js'
import { escapeControls } from '../../../base/printable.js'
import { ClusterError } from '../errors.js'
import { ArgumentError, argumentBytes, checkBoolean, checkText, isPromise, wrongArgument } from './arguments.js'
import { reportIgnored, type Strictness } from './ignored-input.js'
import { findJsonLoss, findRoundedInteger, type JsonLoss, pathToPart } from './json-loss.js'
import { checkOptions, type OptionChecks } from './options.js'

/** Bundlers turn this literal into a call of the constructor, which is too slow for each key. */
export const UNPAIRED_SURROGATE = /\p{Surrogate}/u

/**
 * Deletes a map's entry: return it from the function of `update`, or pass it as the new value of `compareAndSet`.
 * Anywhere else, it is refused as a value. All copies of the package share it.
 *
 * @example
 * ```ts
 * import { connect, DELETE } from 'corosync-ts/client'
 *
 * const client = await connect()
 * await client.map<number>('stock').update('nails', (count = 0) => (count > 1 ? count - 1 : DELETE))
 * ```
 */
export const DELETE: unique symbol = Symbol.for('corosync-ts.DELETE')

export interface ValueFormat<Value> {
  encode(value: Value): Uint8Array
  /** Throws a ClusterError for a value of the other format. */
  decode(bytes: Uint8Array): Value
  /** Reports a `value` that would write back a part of `stored` that `decode` has rounded. */
  checkRewrite?(stored: Uint8Array, value: Value): void
}

/** A message shows at most this many characters of the path to a field. */
const PATH_MAX = 200
const UTF8 = new TextDecoder('utf-8', { fatal: true })
const BROKEN_TEXT: JsonLoss = {
  path: '',
  found: 'text with an unpaired surrogate',
  effect: 'UTF-8 stores that as U+FFFD. Convert it with toWellFormed()',
}

export const JSON_VALUES: ValueFormat<unknown> = {
  encode(value) {
    const text = isPromise(value) ? undefined : JSON.stringify(value)
    if (text === undefined) throw wrongArgument('value', 'JSON-serializable', value)
    return Buffer.from(text)
  },
  decode(bytes) {
    try {
      return JSON.parse(UTF8.decode(bytes))
    } catch (cause) {
      throw new ClusterError(CsError.MESSAGE_ERROR, 'a value is not JSON: use { bytes: true } to read it', { cause })
    }
  },
}

export const BYTE_VALUES: ValueFormat<unknown> = {
  // The bytes are copied, because the application may modify its buffer later.
  encode: value => pooledCopy(argumentBytes('value', value)),
  decode: bytes => new Uint8Array(bytes),
}

/** Rejects unpaired surrogates, which UTF-8 cannot encode: other nodes would decode a different name. */
export function checkName(name: string, value: unknown): asserts value is string {
  checkText(name, value)
  if (UNPAIRED_SURROGATE.test(value)) throw wrongArgument(name, 'text without unpaired surrogates', value)
}

/**
 * Selects JSON values for a map, queue or channel, which is the default. A `Date` is read back as a string.
 *
 * A value is refused if JSON would change it: if it contains `NaN`, `Infinity`, a `Map`, `Set`, `RegExp`, `Error`,
 * promise, function, symbol, invalid `Date`, binary data, an instance that would become `{}`, or an array with
 * `undefined` or a named field. A `BigInt`, a cycle, or nesting too deep for `JSON.stringify` is refused even with
 * `strict: false`.
 *
 * `toJSON` is applied. Fields that are `undefined`, not enumerable or keyed by a symbol are omitted, and `-0` becomes
 * `0`.
 */
export interface JsonOptions {
  /** False or omitted for JSON values. */
  readonly bytes?: false
}

/** Selects binary values for a map, queue or channel. They are returned as a `Uint8Array`. */
export interface ByteOptions {
  /** True for binary values. */
  readonly bytes: true
}

export type ValueOptions = JsonOptions | ByteOptions

/**
 * Checks the arguments of `map`, `queue` or `channel`, and returns the format that they select. `more` has the checks
 * of the options other than `bytes`.
 */
export function valueFormatOf<Value>(
  name: string,
  options: ValueOptions = {},
  call: string,
  strictness: Strictness,
  more: OptionChecks<Record<string, unknown>> = {},
): ValueFormat<Value> {
  checkName('name', name)
  checkOptions(options, { bytes: checkBoolean, ...more }, call, strictness)
  const place = (path: string): string => `In ${call} '${name}', value${path.slice(0, PATH_MAX)}`
  const report = ({ path, found, effect }: JsonLoss): void => {
    // The same mistake in another item of an array, or under another name, is not reported again.
    const key = `${call} ${found} ${path.replace(/\d+/g, '').slice(0, PATH_MAX)}`
    reportIgnored('COROSYNC_LOSSY_VALUE', key, strictness, () => `${place(path)} is ${found}: ${effect}.`)
  }
  if (options.bytes === true) {
    const encode = (value: unknown): Uint8Array => {
      if (typeof value === 'string' && UNPAIRED_SURROGATE.test(value)) report(BROKEN_TEXT)
      return BYTE_VALUES.encode(value)
    }
    return { encode, decode: BYTE_VALUES.decode } as ValueFormat<Value>
  }
  const encode = (value: unknown): Uint8Array => {
    try {
      const bytes = encodeJson(value, place)
      const loss = findJsonLoss(value)
      if (loss === undefined) return bytes
      refuseUnstorable(value, place)
      report(loss)
      return bytes
    } catch (error) {
      throw structureError(error, `In ${call} '${name}', the value`) ?? error
    }
  }
  const checkRewrite = (stored: Uint8Array, value: unknown): void => {
    const integer = findRoundedInteger(UTF8.decode(stored))
    if (integer === undefined) return
    // The application may have calculated with the rounded integer, so any large number is suspect.
    const rounded: readonly unknown[] = [Number(integer), `${Number(integer)}`]
    const path = pathToPart(value, part => rounded.includes(part)) ?? pathToPart(value, isBeyondSafeIntegers)
    if (path === undefined) return
    const cause = `the entry has ${integer.slice(0, PATH_MAX)}, which JavaScript reads as ${Number(integer)}`
    const effect = `${cause}. Open the map with { bytes: true } to read it exactly, and store it as a string`
    report({ path, found: 'a rounded integer', effect })
  }
  return { encode, decode: JSON_VALUES.decode, checkRewrite } as ValueFormat<Value>
}

function isBeyondSafeIntegers(part: unknown): boolean {
  return typeof part === 'number' && Math.abs(part) > Number.MAX_SAFE_INTEGER
}

function encodeJson(value: unknown, place: (path: string) => string): Uint8Array {
  try {
    return JSON_VALUES.encode(value)
  } catch (error) {
    if ((error as Error | undefined)?.name === 'TypeError') refuseUnstorable(value, place)
    throw error
  }
}

/** Throws for the parts that `strict: false` does not allow either. */
function refuseUnstorable(value: unknown, place: (path: string) => string): void {
  let reason = ''
  const path = pathToPart(value, part => {
    if (part === DELETE) reason = 'DELETE: only update and compareAndSet take it, in place of the whole value'
    else if (typeof part === 'bigint') reason = 'a BigInt: JSON cannot store it. Convert it with String()'
    return reason !== ''
  })
  if (path !== undefined) throw new ArgumentError(escapeControls(`${place(path)} is ${reason}.`))
}

/**
 * Explains why JSON.stringify has failed, if the structure of the value is the cause. There is no fixed depth: it
 * depends on the runtime and on the caller's stack. These errors have no codes.
 */
export function structureError(cause: unknown, subject: string): TypeError | undefined {
  const { name, message } = Object(cause) as Partial<Error>
  if (name === 'RangeError' && message?.startsWith('Maximum call stack'))
    return new ArgumentError(`${subject} is nested too deeply to be stored as JSON. Flatten it`, { cause })
  if (name === 'TypeError' && /(circular|cyclic) structure/.test(message ?? ''))
    return new ArgumentError(`${subject} contains itself, so it cannot be stored as JSON. ${message}`, { cause })
  return undefined
}
