// Finds what JSON would change in a value. In: a value that JSON.stringify has accepted. Out: the first part of it that
// would be read back as something else. A Date, or another object with `toJSON`, counts as what that method returns.

import { isAnyArrayBuffer, isDate, isMap, isNativeError, isRegExp, isSet, isWeakMap, isWeakSet } from 'node:util/types'
import { isPromise } from './arguments.js'

export interface JsonLoss {
  /** The path to the affected part, such as `.scores[2]`. Empty for the value itself. */
  readonly path: string
  /** A description of the affected part, such as `NaN` or `a Map`. */
  readonly found: string
  /** How JSON would store the part, and what to use instead. */
  readonly effect: string
}

/** Deeper parts are not checked, so that the check never overflows the stack. */
const DEPTH_MAX = 500

const AS_NULL = 'JSON stores it as null'
const WITHOUT_CONTENT = 'JSON does not store its content'

export function findJsonLoss(value: unknown, depth = 0): JsonLoss | undefined {
  switch (typeof value) {
    case 'number':
      return Number.isFinite(value) ? undefined : loss(String(value), AS_NULL)
    case 'function':
    case 'symbol':
      return loss(`a ${typeof value}`, 'JSON does not store it')
    case 'object':
      return value === null || depth === DEPTH_MAX ? undefined : findInObject(value, depth + 1)
    default:
      return undefined
  }
}

function findInObject(object: object, depth: number): JsonLoss | undefined {
  const { toJSON } = object as { readonly toJSON?: unknown }
  if (typeof toJSON === 'function' && !ArrayBuffer.isView(object)) {
    if (isDate(object)) return Number.isNaN(object.getTime()) ? loss('an invalid Date', AS_NULL) : undefined
    const json: unknown = toJSON.call(object, '')
    if (json !== object) return findJsonLoss(json, depth)
  }
  if (Array.isArray(object)) {
    for (let i = 0; i < object.length; i++) {
      const item: unknown = object[i]
      const inner = item === undefined ? loss('undefined', AS_NULL) : findJsonLoss(item, depth)
      if (inner !== undefined) return { ...inner, path: `[${i}]${inner.path}` }
    }
    return undefined
  }
  const builtIn = Object.getPrototypeOf(object) === Object.prototype ? undefined : lossOfBuiltIn(object)
  if (builtIn !== undefined) return builtIn
  for (const name of Object.keys(object)) {
    const field = (object as Record<string, unknown>)[name]
    const inner = field === toJSON ? undefined : findJsonLoss(field, depth)
    if (inner !== undefined) return { ...inner, path: `.${name}${inner.path}` }
  }
  return undefined
}

function lossOfBuiltIn(object: object): JsonLoss | undefined {
  if (isMap(object)) return loss('a Map', `${WITHOUT_CONTENT}. Convert it with Object.fromEntries()`)
  if (isSet(object)) return loss('a Set', `${WITHOUT_CONTENT}. Convert it with Array.from()`)
  if (ArrayBuffer.isView(object) || isAnyArrayBuffer(object)) {
    return loss('binary data', 'JSON stores it as a plain object. Use the option { bytes: true }, or base64')
  }
  if (isNativeError(object)) return loss('an Error', 'JSON does not store its message')
  if (isPromise(object)) return loss('a promise', `${WITHOUT_CONTENT}. Await it first`)
  if (isRegExp(object)) return loss('a RegExp', WITHOUT_CONTENT)
  if (isWeakMap(object) || isWeakSet(object)) return loss('a weak collection', WITHOUT_CONTENT)
  return Symbol.iterator in object && Object.keys(object).length === 0
    ? loss('an iterable', WITHOUT_CONTENT)
    : undefined
}

function loss(found: string, effect: string): JsonLoss {
  return { path: '', found, effect }
}
