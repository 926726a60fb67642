// The frames of the call protocol (spec: calls 2), for both ends. In and out: messages, which are JSON objects that may
// also contain byte strings and 64-bit integers. Must not know what the calls mean.

import { CsError, type CsErrorCode } from '../../base/cs-errors.js'
import { readU32 } from '../../base/wire/cursor.js'
import { conditionOfMessage } from '../../base/wire/released-sentences.js'
import * as errors from '../core/errors.js'
import { ArgumentError } from '../core/validation/arguments.js'

export const CALLS_VERSION = 1
/** Opened in place of a service. An older server replies that it has no such service. */
export const CALLS_QUERY = '?calls'
/** The tag of a frame with a message. The frames of the replication protocol on the same socket have lower tags. */
const MESSAGE_TAG = 64
/** The tag and the length of the JSON text. */
const HEADER_BYTES = 8
/** Parsing blocks the server, so the text of a request is short. Large values travel as byte strings. */
export const REQUEST_TEXT_BYTES_MAX = 1 << 20
/** Decoders may be recursive. */
export const MESSAGE_DEPTH_MAX = 32

export type CallMessage = Record<string, unknown>

export interface CallFailure {
  readonly code: string
  readonly number: number
  readonly name: string
  readonly message: string
  readonly applied?: errors.CommandFate | undefined
  readonly condition?: errors.ErrorCondition | undefined
}

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

const lastDate = { time: Number.NaN, text: '' }

/** The events of a burst, and the copies of one event for all subscribers, have the same time. */
function textOfDate(date: Date): string {
  if (date.getTime() !== lastDate.time) Object.assign(lastDate, { time: date.getTime(), text: date.toJSON() })
  return lastDate.text
}

/** Returns the frame, with its length. Fields that are undefined are omitted. Throws above `bytesMax`. */
export function encodeCallMessage(
  message: object,
  bytesMax = Number.POSITIVE_INFINITY,
  allocate: (length: number) => Buffer = Buffer.allocUnsafe,
): Buffer {
  const parts: Uint8Array[] = []
  let dataBytes = 0
  const marked = (value: unknown): unknown => {
    if (typeof value === 'bigint') return { $int: `${value}` }
    if (typeof value !== 'object' || value === null) return value
    if (value instanceof Date) return textOfDate(value)
    if (Array.isArray(value)) return value.map(marked)
    if (value instanceof Uint8Array) {
      parts.push(value)
      dataBytes += value.length
      return { $bytes: [dataBytes - value.length, value.length] }
    }
    const copy: CallMessage = {}
    for (const name in value) copy[name] = marked((value as CallMessage)[name])
    return copy
  }
  const text = JSON.stringify(marked(message))
  const textBytes = Buffer.byteLength(text)
  const length = HEADER_BYTES + textBytes + dataBytes
  if (length > bytesMax) throw requestTooLarge(length, bytesMax)
  const frame = allocate(4 + length)
  frame.writeUInt32LE(frame.length - 4, 0)
  frame.writeUInt32LE(MESSAGE_TAG, 4)
  frame.writeUInt32LE(textBytes, 8)
  let at = 4 + HEADER_BYTES + frame.write(text, 4 + HEADER_BYTES)
  for (const part of parts) {
    frame.set(part, at)
    at += part.length
  }
  return frame
}

/** Takes a frame without its length. */
export function isCallMessage(frame: Uint8Array): boolean {
  return frame.length >= HEADER_BYTES && readU32(frame, 0, true) === MESSAGE_TAG
}

/** Takes a frame without its length. Byte strings are views of the frame. Throws a RangeError if it is malformed. */
export function decodeCallMessage(frame: Uint8Array, textBytesMax = frame.length): CallMessage {
  if (!isCallMessage(frame)) throw new RangeError(`the frame is too short, or its tag is not ${MESSAGE_TAG}`)
  const textBytes = readU32(frame, 4, true)
  if (textBytes > frame.length - HEADER_BYTES) throw new RangeError('the JSON text is longer than its frame')
  if (textBytes > textBytesMax) throw new RangeError(`the JSON text has more than ${textBytesMax} bytes`)
  const data = frame.subarray(HEADER_BYTES + textBytes)
  // Without this count, overlapping references could turn a small frame into gigabytes of arguments.
  let unusedBytes = data.length
  const bytesAt = (range: unknown): Uint8Array => {
    const [offset, length] = Array.isArray(range) && range.length === 2 ? range : []
    if (!isCount(offset) || !isCount(length) || offset + length > data.length || length > unusedBytes) {
      throw new RangeError('$bytes must be the offset and the length of a part of the data')
    }
    unusedBytes -= length
    return data.subarray(offset, offset + length)
  }
  const resolved = (value: unknown, depth: number): unknown => {
    if (typeof value !== 'object' || value === null) return value
    if (depth > MESSAGE_DEPTH_MAX) throw new RangeError(`the message has more than ${MESSAGE_DEPTH_MAX} levels`)
    if (Array.isArray(value)) return value.map(item => resolved(item, depth + 1))
    const fields = value as CallMessage
    if (fields.$bytes !== undefined) return bytesAt(fields.$bytes)
    if (fields.$int !== undefined) return integerOf(fields.$int)
    for (const name in fields) if (typeof fields[name] === 'object') fields[name] = resolved(fields[name], depth + 1)
    return fields
  }
  const message = resolved(parse(frame.subarray(HEADER_BYTES, HEADER_BYTES + textBytes)), 1)
  if (!isCallObject(message)) throw new RangeError('the message is not a JSON object')
  return message
}

/** Takes the first bytes of a frame, and returns its length without the data. */
export function headLengthOf(start: Uint8Array): number {
  const textBytes = readU32(start, 4, true)
  if (textBytes > REQUEST_TEXT_BYTES_MAX)
    throw new RangeError(`the JSON text has more than ${REQUEST_TEXT_BYTES_MAX} bytes`)
  return HEADER_BYTES + textBytes
}

/** The reply that refuses a request, of which only the text was read. Throws a RangeError if that is malformed. */
export function refusalOfHead(head: Uint8Array, error: Error): Buffer {
  const { id, sequence } = (parse(head.subarray(HEADER_BYTES)) ?? {}) as CallMessage
  if (!Number.isSafeInteger(id)) throw new RangeError('a request needs an integer as its id')
  // Only the client knows whether it has sent a numbered write before, when the limit may have been higher.
  return encodeCallMessage({ id, error: { ...callFailureOf(error), applied: sequence ? undefined : 'no' } })
}

export function requestTooLarge(bytes: number, bytesMax: number): Error {
  const limit = `the limit of ${bytesMax} bytes, which follows from the memory of the smallest node`
  const message = `a request of ${bytes} bytes exceeds ${limit}; store less in one call`
  return errors.withFate(new errors.ClusterError(CsError.TOO_BIG, message), 'no')
}

export function isCallObject(value: unknown): value is CallMessage {
  return typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype
}

function parse(text: Uint8Array): unknown {
  try {
    return JSON.parse(utf8.decode(text))
  } catch (cause) {
    throw new RangeError('the text is not JSON in UTF-8', { cause })
  }
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

function integerOf(text: unknown): bigint {
  const value = typeof text === 'string' && /^-?\d{1,20}$/.test(text) ? BigInt(text) : undefined
  if (value !== undefined && value >= -(2n ** 63n) && value < 2n ** 64n) return value
  throw new RangeError('$int must be a decimal integer of 64 bits, as a string')
}

/** The `error` of a reply. */
export function callFailureOf(error: unknown): CallFailure {
  const { name = 'Error', message = String(error), applied } = (error ?? {}) as Partial<errors.ClusterError>
  const isInvalid = error instanceof TypeError || error instanceof RangeError
  const { code, number } =
    error instanceof errors.ClusterError
      ? error
      : new errors.ClusterError(isInvalid ? CsError.INVALID_PARAM : CsError.LIBRARY, message)
  return { code, number, name, message, applied, condition: errors.conditionOf(error) }
}

/** Restores the error of a reply, with its class. */
export function errorOfCallFailure(failure: unknown): Error {
  const { name, number, message, applied, condition } = isCallObject(failure) ? failure : ({} as CallMessage)
  const text = typeof message === 'string' ? message : 'the coordination server gave no reason'
  if (name === 'TypeError') return new ArgumentError(text)
  const error = new errors.ClusterError(typeof number === 'number' ? (number as CsErrorCode) : CsError.LIBRARY, text)
  if (applied === 'yes' || applied === 'no' || applied === 'unknown') error.applied = applied
  const { prototype } = (Object.entries(errors).find(([each]) => each === name)?.[1] ?? {}) as { prototype?: object }
  // The constructor of the class would replace the server's message.
  if (prototype instanceof errors.ClusterError) Object.assign(Object.setPrototypeOf(error, prototype), { name })
  const given = typeof condition === 'string' ? (condition as errors.ErrorCondition) : undefined
  return errors.withCondition(error, given ?? conditionOfMessage(text))
}
