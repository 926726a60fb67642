// Finds what JSON would change in a value. In: a value that JSON.stringify has accepted. Out: the first part of it that
// would be read back as something else. A Date, or another object with `toJSON`, counts as what that method returns.

import {
  isAnyArrayBuffer,
  isBoxedPrimitive,
  isDate,
  isMap,
  isNativeError,
  isRegExp,
  isSet,
  isWeakMap,
  isWeakSet,
} from 'node:util/types'
import { describeValue, isPromise } from './arguments.js'

export interface JsonLoss {
  /** The path to the affected part, such as `.scores[2]`. Empty for the value itself. */
  readonly path: string
  /** A description of the affected part, such as `NaN` or `a Map`. */
  readonly found: string
  /** How JSON would store the part, and what to use instead. */
  readonly effect: string
}

const AS_NULL = 'JSON stores it as null. Use null or a string'
const WITHOUT_CONTENT = 'JSON does not store its content'

/** Like JSON.stringify, it throws a RangeError if the value is too deep for the stack. */
export function findJsonLoss(value: unknown): JsonLoss | undefined {
  return isPlainlyExact(value) ? undefined : findInPart(value, '')
}

/** Decides most parts without a call that cannot be inlined. */
function isPlainlyExact(part: unknown): boolean {
  return typeof part === 'string' || typeof part === 'boolean' || part === null || Number.isFinite(part)
}

/** `key` is the name or the index of the part in its parent. */
function findInPart(given: unknown, key: string | number): JsonLoss | undefined {
  let part = given
  const toJSON = typeof given === 'object' ? (given as { readonly toJSON?: unknown }).toJSON : undefined
  if (typeof toJSON === 'function' && !ArrayBuffer.isView(given)) {
    if (isDate(given)) return Number.isNaN(given.getTime()) ? loss('an invalid Date', AS_NULL) : undefined
    part = toJSON.call(given, String(key))
  }
  if (typeof part !== 'object' || part === null) return lossOfPrimitive(part, key)
  if (Array.isArray(part)) {
    for (let i = 0; i < part.length; i++) {
      const item: unknown = part[i]
      const inner = isPlainlyExact(item) ? undefined : findInPart(item, i)
      if (inner !== undefined) return { ...inner, path: `[${i}]${inner.path}` }
    }
    return Object.values(part).length > part.length ? lossOfArrayFields(part) : undefined
  }
  const prototype: object | null = Object.getPrototypeOf(part)
  // The second case is the Object.prototype of another realm, as under Jest.
  const isPlain = prototype === Object.prototype || prototype === null || Object.getPrototypeOf(prototype) === null
  const ofInstance = isPlain ? undefined : lossOfInstance(part, key)
  if (ofInstance !== undefined) return ofInstance
  for (const name in part) {
    const field = (part as Record<string, unknown>)[name]
    if (isPlainlyExact(field) || (field === toJSON && typeof toJSON === 'function') || !Object.hasOwn(part, name))
      continue
    const inner = findInPart(field, name)
    if (inner !== undefined) return { ...inner, path: `.${name}${inner.path}` }
  }
  return undefined
}

function lossOfPrimitive(part: unknown, key: string | number): JsonLoss | undefined {
  switch (typeof part) {
    case 'number':
      return Number.isFinite(part) ? undefined : loss(String(part), AS_NULL)
    case 'undefined':
      return typeof key === 'number' ? loss('undefined', AS_NULL) : undefined
    case 'function':
    case 'symbol':
      return loss(`a ${typeof part}`, 'JSON does not store it. Remove it')
    default:
      return undefined
  }
}

function lossOfArrayFields(array: readonly unknown[]): JsonLoss | undefined {
  const field = Object.entries(array).find(([, value], i) => i >= array.length && value !== undefined)
  const effect = 'JSON stores only the items. Use an object, or copy the items with Array.from()'
  return field && { path: `.${field[0]}`, found: 'a named field of an array', effect }
}

function lossOfInstance(object: object, key: string | number): JsonLoss | undefined {
  if (isMap(object)) return loss('a Map', `${WITHOUT_CONTENT}. Convert it with Object.fromEntries()`)
  if (isSet(object)) return loss('a Set', `${WITHOUT_CONTENT}. Convert it with Array.from()`)
  if (ArrayBuffer.isView(object) || isAnyArrayBuffer(object)) {
    return loss('binary data', 'JSON stores it as a plain object. Use the option { bytes: true }, or base64')
  }
  if (isNativeError(object)) return loss('an Error', 'JSON does not store its message. Convert it with String()')
  if (isPromise(object)) return loss('a promise', `${WITHOUT_CONTENT}. Await it first`)
  if (isRegExp(object)) return loss('a RegExp', `${WITHOUT_CONTENT}. Convert it with String()`)
  if (isWeakMap(object) || isWeakSet(object)) return loss('a weak collection', `${WITHOUT_CONTENT}. Remove it`)
  if (isBoxedPrimitive(object)) return lossOfPrimitive(object.valueOf(), key)
  if (Object.values(object).some(field => field !== undefined)) return undefined
  if (Symbol.iterator in object) return loss('an iterable', `${WITHOUT_CONTENT}. Convert it with Array.from()`)
  return loss(`${describeValue(object)} without public fields`, 'JSON stores it as {}. Give it a toJSON() method')
}

function loss(found: string, effect: string): JsonLoss {
  return { path: '', found, effect }
}

/** The path to the first part that `isWanted`, after `toJSON`. It is slow, and serves to explain an error. */
export function pathToPart(value: unknown, isWanted: (part: unknown) => boolean): string | undefined {
  const paths = new Map<unknown, string>()
  let found: string | undefined
  JSON.stringify(value, function (this: unknown, key, part: unknown) {
    const parent = paths.get(this)
    const path = parent === undefined ? '' : `${parent}${Array.isArray(this) ? `[${key}]` : `.${key}`}`
    if (found === undefined && isWanted(part)) found = path
    if (typeof part === 'object') paths.set(part, path)
    return found === undefined ? part : undefined
  })
  return found
}

/** The first integer in JSON text that JSON.parse and JSON.stringify would turn into another one. */
export function findRoundedInteger(json: string): string | undefined {
  if (!/\d{16}/.test(json)) return undefined
  let isInString = false
  for (const [token] of json.matchAll(/\\.|"|(?<![\d.eE+-])-?\d{16,}(?![\d.eE])/g)) {
    if (token === '"') isInString = !isInString
    else if (!isInString && String(Number(token)) !== token) return token
  }
  return undefined
}
