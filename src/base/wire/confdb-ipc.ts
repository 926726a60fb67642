// The messages between libconfdb and the daemon (spec: confdb 4). Requests, responses and events have one layout behind
// their headers. They exist only on the stream socket, and are not those of corosync 1.4. In: bytes. Out: fields, and
// the reverse. Does not interpret them.

import { readBigU64, readU32, writeBigU64, writeU32 } from './cursor.js'
import { RESPONSE_HEADER_LENGTH, SERVICE_HEADER_LENGTH, writeResponseHeader } from './service.js'

/** The number of confdb in corosync 1.x. It only labels the statistics of clients. */
export const CONFDB_SERVICE_ID = 11

/** The requests, in the order of their ids. */
export const CONFDB_REQUESTS = [
  'objectCreate',
  'objectDestroy',
  'objectGet',
  'cursorStart',
  'cursorDestroy',
  'objectFind',
  'objectNext',
  'keyNext',
  'keyAdd',
  'keySet',
  'keyGet',
  'keyReplace',
  'keyDelete',
  'keyAdjust',
  'trackStart',
  'trackStop',
  'reload',
  'write',
] as const
export type ConfdbRequestName = (typeof CONFDB_REQUESTS)[number]

export const ConfdbEvent = { objectCreated: 0, objectDestroyed: 1, keyChanged: 2, reload: 3 } as const
export const ConfdbCursor = { find: 0, objects: 1, keys: 2 } as const
export const ConfdbChange = { created: 0, replaced: 1, deleted: 2 } as const
export const ConfdbReload = { start: 0, end: 1, failed: 2 } as const
export const CONFDB_TRACK_RECURSIVE = 1
export const CONFDB_ROOT = 0xffffffff_00000000n

export interface ConfdbFields {
  readonly object: bigint
  readonly parent: bigint
  readonly number: number
  readonly name: Uint8Array
  readonly value: Uint8Array
  /** The old value in a request, or the name of the key's object in an event. */
  readonly extra: Uint8Array
}

// 0 object u64 | 8 parent u64 | 16 number u32 | 20 lengths of name, value and extra, u32 each | 32 their bytes
const PARENT = 8
const NUMBER = 16
const LENGTHS = 20
const BYTES = 32
const LITTLE = true
const NOTHING = new Uint8Array(0)

export const CONFDB_REQUEST_LENGTH = SERVICE_HEADER_LENGTH + BYTES

/** Decodes what follows a header; the fields share its memory. Returns undefined if the lengths do not add up. */
export function readConfdbFields(body: Uint8Array): ConfdbFields | undefined {
  const value = BYTES + readU32(body, LENGTHS, LITTLE)
  const extra = value + readU32(body, LENGTHS + 4, LITTLE)
  if (extra + readU32(body, LENGTHS + 8, LITTLE) !== body.length) return undefined
  return {
    object: readBigU64(body, 0, LITTLE),
    parent: readBigU64(body, PARENT, LITTLE),
    number: readU32(body, NUMBER, LITTLE),
    name: body.subarray(BYTES, value),
    value: body.subarray(value, extra),
    extra: body.subarray(extra),
  }
}

/** Encodes a response or an event. */
export function confdbMessage(id: number, error: number, fields: Partial<ConfdbFields> = {}): Uint8Array {
  const { object = 0n, parent = 0n, number = 0, name = NOTHING, value = NOTHING, extra = NOTHING } = fields
  const message = new Uint8Array(RESPONSE_HEADER_LENGTH + BYTES + name.length + value.length + extra.length)
  writeResponseHeader(message, 0, id, message.length, error, LITTLE)
  const body = message.subarray(RESPONSE_HEADER_LENGTH)
  writeBigU64(body, 0, object, LITTLE)
  writeBigU64(body, PARENT, parent, LITTLE)
  writeU32(body, NUMBER, number, LITTLE)
  let at = BYTES
  for (const [i, part] of [name, value, extra].entries()) {
    writeU32(body, LENGTHS + 4 * i, part.length, LITTLE)
    body.set(part, at)
    at += part.length
  }
  return message
}
