// The types of the parameters of SA Forum calls (spec: sa-calls 2). In: a value of a request. Out: the argument for the
// TypeScript function, or a TypeError that names it. Each type also describes its C form, for scripts/generate-c.mjs.

import { isCallObject } from '../../connection/call-protocol/messages.js'
import { wrongArgument } from '../../connection/core/validation/arguments.js'
import { SA_HANDLE_INVALID, SA_MAX_NAME_LENGTH } from '../common/ais.js'
import type { SaClient } from '../common/client.js'
import { saNameOf } from '../common/names.js'
import { Handles } from '../common/session.js'
import { clientOfLck } from '../lck/replica.js'

export type SaFields = Readonly<Record<string, SaType>>

export interface SaType {
  readonly read: (value: unknown, name: string, client: SaClient) => unknown
  /** The C type. */
  readonly c?: string
  /** The suffix of the C functions `put_...` and `get_...` of a scalar. A structure has those named after `c`. */
  readonly scalar?: 'number' | 'size' | 'u64' | 'i64' | 'pointer' | 'timeout' | 'lenient_timeout'
  /** The members of a structure whose C functions are generated. */
  readonly fields?: SaFields
  /** The fields of an object, without the outputs. */
  readonly inputs?: ReadonlyMap<string, SaType>
  /** The element type of an array. */
  readonly item?: SaType
  /** Set if C passes a scalar input through a pointer of this type. */
  readonly pointer?: string
  /** The member of a C union that receives an output. */
  readonly member?: string
  /** The C function has no such parameter, and `put_...` with this suffix supplies the value. */
  readonly suppliedInC?: 'true' | 'thread'
  readonly isOptional?: boolean
  readonly isOutput?: boolean
  readonly isHandle?: boolean
}

function checked(expected: string, isValid: (value: unknown) => boolean): SaType {
  return {
    read: (value, name) => {
      if (!isValid(value)) throw wrongArgument(name, expected, value)
      return value
    },
  }
}

/** An integer or enumeration that is a `number` in TypeScript. The function checks its range. */
export function saNumber(c: string): SaType {
  return { ...checked('an integer', Number.isSafeInteger), c, scalar: 'number' }
}

function bigintOf(value: unknown, name: string): bigint {
  if (typeof value === 'bigint' || Number.isSafeInteger(value)) return BigInt(value as bigint | number)
  throw wrongArgument(name, 'an integer', value)
}

/** A foreign handle becomes an invalid one, so that the function reports its errors in the usual order. */
function owned(clientOf: (handle: bigint) => SaClient | undefined): SaType {
  const read: SaType['read'] = (value, name, client) => {
    const handle = bigintOf(value, name)
    return clientOf(handle) === client ? handle : SA_HANDLE_INVALID
  }
  return { read, c: 'SaUint64T', scalar: 'u64', isHandle: true }
}

function textOf(value: unknown, name: string): string {
  if (typeof value === 'string') return value
  if (!(value instanceof Uint8Array)) throw wrongArgument(name, 'text or a byte string', value)
  // One byte beyond the limit is enough for the function to refuse the name.
  return saNameOf(value.subarray(0, SA_MAX_NAME_LENGTH + 1))
}

export const SA_TYPES = {
  U8: saNumber('SaUint8T'),
  U32: saNumber('SaUint32T'),
  SIZE: { ...saNumber('SaSizeT'), scalar: 'size' },
  U64: { read: bigintOf, c: 'SaUint64T', scalar: 'u64' },
  TIME: { read: bigintOf, c: 'SaTimeT', scalar: 'i64' },
  POINTER: { read: bigintOf, c: 'const void *', scalar: 'pointer' },
  HANDLE: owned(Handles.clientOf),
  LOCK_ID: owned(clientOfLck),
  NAME: { read: textOf, c: 'SaNameT' },
  BYTES: checked('a byte string', value => value instanceof Uint8Array),
  BOOLEAN: checked('true or false', value => typeof value === 'boolean'),
} as const satisfies SaFields

export function saChoice(words: readonly string[]): SaType {
  return checked(`one of ${words.join(', ')}`, value => words.includes(value as string))
}

export function saArray(item: SaType): SaType {
  const read: SaType['read'] = (value, name, client) => {
    if (!Array.isArray(value)) throw wrongArgument(name, 'an array', value)
    return value.map((each, index) => item.read(each, `${name}[${index}]`, client))
  }
  return { read, item }
}

/** An object whose C functions are written in c/src. */
export function saObject(fields: SaFields): SaType {
  const inputs = new Map(Object.entries(fields).filter(([, { isOutput }]) => !isOutput))
  const read: SaType['read'] = (value, name, client) => {
    if (!isCallObject(value)) throw wrongArgument(name, 'an object', value)
    for (const field in value) {
      if (!inputs.has(field))
        throw wrongArgument(`a field of ${name}`, `one of ${[...inputs.keys()].join(', ')}`, field)
    }
    const result: Record<string, unknown> = {}
    for (const [field, type] of inputs) {
      const given = value[field] ?? undefined
      result[field] = given === undefined && type.isOptional ? undefined : type.read(given, `${name}.${field}`, client)
    }
    return result
  }
  return { read, inputs }
}

/** An object with the same members as a C structure. */
export function saStruct(c: string, fields: SaFields): SaType {
  return { ...saObject(fields), c, fields }
}
