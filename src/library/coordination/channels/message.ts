// The message of an event on a channel. In: an event. Out: bytes, and back. Little-endian.
//
//   +0 'E' 'V' | +2 version u16 | +4 incarnation of the publisher u32 | +8 number f64 | +16 time of day f64 | +24 value

import { FieldReader, FieldWriter } from '../../codecs/fields.js'

export interface PublishedEvent {
  /** A random number of the publisher, which tells it from others that had its process id. */
  readonly incarnation: number
  /** Rises with each event of the publisher. */
  readonly number: number
  /** When it was published: the time of day in microseconds. */
  readonly time: number
  readonly value: Uint8Array
}

const PREFIX = 0x5645 | (1 << 16)

export function encodePublished({ incarnation, number, time, value }: PublishedEvent): Uint8Array {
  const fields = new FieldWriter()
  fields.u32(PREFIX)
  fields.u32(incarnation)
  fields.u53(number)
  fields.u53(time)
  fields.raw(value)
  return fields.finish()
}

/** The value is a view. Undefined for anything else: any process may send to a group. */
export function decodePublished(bytes: Uint8Array): PublishedEvent | undefined {
  const fields = new FieldReader(bytes)
  const isEvent = fields.u32() === PREFIX
  const event = { incarnation: fields.u32(), number: fields.u53(), time: fields.u53(), value: fields.rest() }
  return isEvent && fields.isWhole ? event : undefined
}
