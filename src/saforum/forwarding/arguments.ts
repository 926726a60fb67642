// Converts the arguments of a TypeScript function to those of its call (spec: sa-calls 2), and the values of a reply
// back. Must not know: handles, connections.

import type { CallMessage } from '../../connection/call-protocol/messages.js'
import { SA_MAX_NAME_LENGTH, SA_TIME_MAX, SA_TIME_UNKNOWN } from '../common/ais.js'
import { SA_INTERFACES } from '../server-functions/functions.js'
import { SA_TYPES, type SaType, saObject } from '../server-functions/types.js'

/** The inputs of each function that has a call, as one object type. */
export const SA_PARAMETERS: ReadonlyMap<string, SaType> = new Map(
  Object.values(SA_INTERFACES)
    .flatMap(({ generated, custom }) => Object.entries({ ...generated, ...custom }))
    .map(([name, fields]) => [name, saObject(fields)]),
)

/** The field that says how much of a buffer is used. */
const SIZE_FIELDS: Readonly<Record<string, string>> = {
  data: 'size',
  dataBuffer: 'dataSize',
  initialData: 'initialDataSize',
}
/** Twice the largest checkpoint. The server closes the connection after a much larger request. */
const BYTES_MAX = 128 << 20
const U64_LIMIT = 2n ** 64n
/** Except for I/O vectors, no valid array is nearly this long. It keeps a request below the server's limit. */
const ITEMS_MAX = 4096
/** One element for each section of the largest checkpoint. */
const VECTOR_ITEMS_MAX = 65_536

/** Returns the arguments by name, in their order. Throws a TypeError for a value that the protocol cannot carry. */
export function namedArguments(name: string, args: readonly unknown[]): CallMessage {
  const type = SA_PARAMETERS.get(name)!
  const fields = fieldsOf(
    type,
    Object.fromEntries([...type.inputs!.keys()].map((field, index) => [field, args[index]])),
  )
  if (bytesIn({ ...fields, invocation: 0 }) > BYTES_MAX) throw new TypeError('the arguments are too large')
  return fields
}

function bytesIn(value: unknown): number {
  if (value instanceof Uint8Array) return value.length
  if (typeof value !== 'object' || value === null) return 0
  return Object.values(value).reduce((sum, each) => sum + bytesIn(each), 0)
}

/** Omits unknown fields, which the functions ignore but the server refuses. */
function fieldsOf({ inputs }: SaType, given: CallMessage): CallMessage {
  const fields: CallMessage = {}
  for (const [field, type] of inputs!) {
    // An invocation may be any value, because it stays in this process.
    const value = field === 'invocation' ? given[field] : argumentOf(type, given[field], field)
    const size = value instanceof Uint8Array ? given[SIZE_FIELDS[field] ?? ''] : undefined
    fields[field] = typeof size === 'number' ? (value as Uint8Array).subarray(0, size) : value
  }
  return fields
}

function argumentOf(type: SaType, value: unknown, field: string): unknown {
  const isUnlimited = field === 'numberOfItems' && value === Number.POSITIVE_INFINITY
  if (value === undefined || value === null || isUnlimited) {
    if (type.isOptional && !(value === null && type.scalar !== undefined)) return undefined
  } else if (type.inputs !== undefined) {
    if (typeof value === 'object') return fieldsOf(type, value as CallMessage)
  } else if (type.item !== undefined) {
    const isList = Array.isArray(value) && value.length <= (field === 'ioVector' ? VECTOR_ITEMS_MAX : ITEMS_MAX)
    if (isList) return value.map(item => argumentOf(type.item!, item, field))
  } else if (type.read === SA_TYPES.BOOLEAN.read) return Boolean(value)
  else if (field === 'timeout' && typeof value === 'bigint' && value > SA_TIME_MAX) return SA_TIME_MAX
  else if (isOfType(type, value)) return value
  throw new TypeError(`${field} has the wrong type`)
}

function isOfType({ scalar, read }: SaType, value: unknown): boolean {
  if (scalar === 'number' || scalar === 'size') return Number.isSafeInteger(value)
  if (scalar !== undefined) return typeof value === 'bigint' && value >= SA_TIME_UNKNOWN && value < U64_LIMIT
  // One byte of a name takes at most two UTF-16 units.
  if (read === SA_TYPES.NAME.read) return typeof value === 'string' && value.length <= 2 * SA_MAX_NAME_LENGTH
  return value instanceof Uint8Array
}

/** Returns a deep copy in which each byte string is a plain Uint8Array of its own, and JSON's null is undefined. */
export function detachedCopy<Value>(value: Value): Value {
  if (typeof value !== 'object' || value === null) return (value ?? undefined) as Value
  if (value instanceof Uint8Array) return new Uint8Array(value) as Value
  if (Array.isArray(value)) return value.map(detachedCopy) as Value
  const copy = { ...value }
  for (const field in copy) copy[field] = detachedCopy(copy[field])
  return copy
}
