// Validates the arguments of library calls. In: a value and its documented name. Out: the value in its internal form,
// or a TypeError that names the argument, the expected value and the actual one. These type checks run before anything
// is queued or sent. Each service checks its own rules, such as lengths and key ranges.

import { isAnyArrayBuffer } from 'node:util/types'
import { CsError } from '../../../base/cs-errors.js'
import { escapeControls } from '../../../base/printable.js'

/** Accepted forms of binary data: a string (as UTF-8), a typed array, a Buffer, a DataView, or an ArrayBuffer. */
export type Bytes = string | ArrayBufferView | ArrayBufferLike

export const U32_MAX = 0xffffffff
/** Error messages quote at most this many characters of a string. */
const SHOWN_CHARACTERS = 40

/** An invalid argument. It is a TypeError that also carries corosync's error code CS_ERR_INVALID_PARAM. */
export class ArgumentError extends TypeError {
  readonly code = 'CS_ERR_INVALID_PARAM'
  readonly number = CsError.INVALID_PARAM
}

export function wrongArgument(name: string, wanted: string, value: unknown): TypeError {
  return new ArgumentError(`${name} must be ${wanted}, not ${describeValue(value)}`)
}

/** Converts `value` to a Uint8Array without copying binary data. A Uint8Array is returned unchanged. */
export function argumentBytes(name: string, value: unknown): Uint8Array {
  if (value instanceof Uint8Array) return value
  if (typeof value === 'string') return new TextEncoder().encode(value)
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength)
  if (isAnyArrayBuffer(value)) return new Uint8Array(value)
  throw wrongArgument(name, 'text, an ArrayBuffer or a view of one', value)
}

/** True for any thenable, including the promises of other libraries. */
export function isPromise(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as { readonly then?: unknown } | null | undefined)?.then === 'function'
}

export function checkText(name: string, value: unknown): asserts value is string {
  if (typeof value !== 'string') throw wrongArgument(name, 'text', value)
}

export function checkBoolean(name: string, value: unknown): asserts value is boolean {
  if (typeof value !== 'boolean') throw wrongArgument(name, 'true or false', value)
}

export function checkWhole(name: string, value: unknown, min: number, max: number): asserts value is number {
  if (typeof value !== 'number' || !Number.isInteger(value) || value < min || value > max) {
    throw wrongArgument(name, `a whole number from ${min} to ${max}`, value)
  }
}

export function checkObject(name: string, value: unknown): void {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw wrongArgument(name, 'an object', value)
}

export function checkWord(name: string, value: unknown, words: readonly unknown[]): void {
  if (words.includes(value)) return
  const shown = words.map(word => (typeof word === 'string' ? `'${word}'` : String(word)))
  throw wrongArgument(name, `${shown.slice(0, -1).join(', ')} or ${shown.at(-1)}`, value)
}

export function checkFunction(name: string, value: unknown): void {
  if (typeof value !== 'function') throw wrongArgument(name, 'a function', value)
}

/** Validates a duration or a size. Infinity means no limit. */
export function checkAmount(name: string, value: unknown): void {
  if (typeof value !== 'number' || !(value >= 0)) throw wrongArgument(name, 'a number of 0 or more', value)
}

function excerptOf(text: string): string {
  return escapeControls(text.length > SHOWN_CHARACTERS ? `${text.slice(0, SHOWN_CHARACTERS)}...` : text)
}

/** Quotes a value as JSON for a message. A value that is circular or nested too deeply is only described. */
export function quoteValue(value: unknown): string {
  try {
    return JSON.stringify(value)
  } catch {
    return describeValue(value)
  }
}

export function describeValue(value: unknown): string {
  if (typeof value === 'string') return `'${excerptOf(value)}'`
  if (typeof value === 'function') return 'a function'
  if (typeof value === 'bigint') return `${value}n`
  if (typeof value !== 'object' || value === null) return String(value)
  if (Array.isArray(value)) return 'an array'
  if (isPromise(value)) return 'a promise'
  const name: unknown = value.constructor?.name
  return typeof name === 'string' && name !== '' && name !== 'Object' ? `an object (${excerptOf(name)})` : 'an object'
}
