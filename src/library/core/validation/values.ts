// Encodes application values as JSON or as raw bytes, and checks that names can be encoded as UTF-8.

import { CsError } from '../../../base/cs-errors.js'
import { pooledCopy } from '../../../base/pooled-bytes.js'
import { ClusterError } from '../errors.js'
import { ArgumentError, argumentBytes, checkBoolean, checkText, isPromise, wrongArgument } from './arguments.js'
import { reportIgnored, type Strictness } from './ignored-input.js'
import { findJsonLoss } from './json-loss.js'
import { checkOptions, type OptionChecks } from './options.js'

/** Bundlers turn this literal into a call of the constructor, which is too slow for each key. */
export const UNPAIRED_SURROGATE = /\p{Surrogate}/u

export interface ValueFormat<Value> {
  encode(value: Value): Uint8Array
  /** Throws a ClusterError for a value of the other format. */
  decode(bytes: Uint8Array): Value
}

/** A warning shows at most this many characters of the path to a field. */
const PATH_MAX = 200
const UTF8 = new TextDecoder()

export const JSON_VALUES: ValueFormat<unknown> = {
  encode(value) {
    const text = isPromise(value) ? undefined : JSON.stringify(value)
    if (text === undefined) throw wrongArgument('value', 'JSON-serializable', value)
    return Buffer.from(text)
  },
  decode(bytes) {
    const text = UTF8.decode(bytes)
    try {
      return JSON.parse(text)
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

/** Selects JSON values for a map, queue or channel, which is the default. A `Date` is read back as a string. */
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
  if (options.bytes === true) return BYTE_VALUES as ValueFormat<Value>
  const encode = (value: unknown): Uint8Array => {
    try {
      const bytes = JSON_VALUES.encode(value)
      checkJson(value, call, name, strictness)
      return bytes
    } catch (error) {
      throw structureError(error, `In ${call} '${name}', the value`) ?? error
    }
  }
  return { encode, decode: JSON_VALUES.decode } as ValueFormat<Value>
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

function checkJson(value: unknown, call: string, name: string, strictness: Strictness): void {
  const loss = findJsonLoss(value)
  if (loss === undefined) return
  const { path, found, effect } = loss
  // The same mistake in another item of an array, or under another name, is not reported again.
  const key = `${call} ${found} ${path.replace(/\d+/g, '').slice(0, PATH_MAX)}`
  const describe = (): string => `In ${call} '${name}', value${path.slice(0, PATH_MAX)} is ${found}: ${effect}.`
  reportIgnored('COROSYNC_LOSSY_VALUE', key, strictness, describe)
}
