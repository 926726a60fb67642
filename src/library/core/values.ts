// How values and names of programs travel: as JSON, or as the bytes that they are; as UTF-8.

import { CsError } from '../../base/cs-errors.js'
import { bytesOf, checkText, isPromise, wrongArgument } from './arguments.js'
import { ClusterError } from './errors.js'

export interface ValueFormat<Value> {
  encode(value: Value): Uint8Array
  /** Throws a ClusterError for a value of the other format. */
  decode(bytes: Uint8Array): Value
}

export const JSON_VALUES: ValueFormat<unknown> = {
  encode(value) {
    const text = isPromise(value) ? undefined : JSON.stringify(value)
    if (text === undefined) throw wrongArgument('value', 'something that JSON has', value)
    return new TextEncoder().encode(text)
  },
  decode(bytes) {
    const text = new TextDecoder().decode(bytes)
    try {
      return JSON.parse(text)
    } catch (cause) {
      throw new ClusterError(CsError.MESSAGE_ERROR, 'a value is not JSON: { bytes: true } reads it', { cause })
    }
  },
}

export const BYTE_VALUES: ValueFormat<unknown> = {
  // Copies: the program may change its own. `slice` would copy nothing of a Buffer.
  encode: value => new Uint8Array(bytesOf('value', value)),
  decode: bytes => new Uint8Array(bytes),
}

/** Half of a character would be another text on the other side. */
export function checkName(name: string, value: unknown): asserts value is string {
  checkText(name, value)
  if (/\p{Surrogate}/u.test(value)) throw wrongArgument(name, 'whole characters', value)
}
