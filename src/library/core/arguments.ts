// Checks of what programs pass to the library. In: a value, and the name that the documentation gives it. Out: the
// value in the form that the library uses, or a TypeError that names the argument, what came and what is wanted. Checks
// run before anything is queued or sent. They cover types; the rules of each service (lengths, ranges of keys) are
// checked where the service is.

import { isAnyArrayBuffer } from 'node:util/types'
import { CsError } from '../../base/cs-errors.js'
import { escapeControls } from '../../base/printable.js'

/** Bytes as programs have them: text as UTF-8, any view (typed array, Buffer, DataView), or a whole ArrayBuffer. */
export type Bytes = string | ArrayBufferView | ArrayBufferLike

export const U32_MAX = 0xffffffff
/** Longest part of a text that an error repeats. */
const SHOWN_CHARACTERS = 40

/** A mistake in a call. It has the code of corosync's error for that, too. */
export class ArgumentError extends TypeError {
  readonly code = 'CS_ERR_INVALID_PARAM'
  readonly number = CsError.INVALID_PARAM
}

export function wrongArgument(name: string, wanted: string, value: unknown): TypeError {
  return new ArgumentError(`${name} must be ${wanted}, not ${describeValue(value)}`)
}

/** The bytes themselves, not a copy. A Uint8Array is returned as it is. */
export function bytesOf(name: string, value: unknown): Uint8Array {
  if (value instanceof Uint8Array) return value
  if (typeof value === 'string') return new TextEncoder().encode(value)
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength)
  if (isAnyArrayBuffer(value)) return new Uint8Array(value)
  throw wrongArgument(name, 'text, an ArrayBuffer or a view of one', value)
}

/** Also promises of other libraries. */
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

/** A time or a size. Infinity means no limit. */
export function checkAmount(name: string, value: unknown): void {
  if (typeof value !== 'number' || !(value >= 0)) throw wrongArgument(name, 'a number of 0 or more', value)
}

export function describeValue(value: unknown): string {
  if (typeof value === 'string') {
    return `'${escapeControls(value.length > SHOWN_CHARACTERS ? `${value.slice(0, SHOWN_CHARACTERS)}...` : value)}'`
  }
  if (typeof value === 'function') return 'a function'
  if (typeof value === 'bigint') return `${value}n`
  if (typeof value !== 'object' || value === null) return String(value)
  if (Array.isArray(value)) return 'an array'
  if (isPromise(value)) return 'a promise'
  const name: unknown = value.constructor?.name
  return typeof name === 'string' && name !== '' && name !== 'Object' ? `an object (${name})` : 'an object'
}
