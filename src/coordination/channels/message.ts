// The wire format of an event that is published on a channel.

import {
  encodeWith,
  type FieldCodec,
  prefixed,
  REST,
  recordOf,
  tryDecodeWith,
  U32,
  U53,
} from '../../connection/codecs/codecs.js'

export interface PublishedEvent {
  /** A random number that distinguishes the publisher from earlier processes with the same id. */
  readonly incarnation: number
  /** The publisher's sequence number. */
  readonly number: number
  /** Wall-clock time of publication in microseconds. */
  readonly time: number
  readonly value: Uint8Array
}

/** 'E', 'V' and the version as u16. */
const MAGIC = 0x5645 | (1 << 16)
const MESSAGE: FieldCodec<PublishedEvent> = prefixed(
  MAGIC,
  recordOf({ incarnation: U32, number: U53, time: U53, value: REST }),
)

export function encodePublished(event: PublishedEvent): Uint8Array {
  return encodeWith(MESSAGE, event)
}

/** The value is a view of `bytes`. Returns undefined for any other message, since any process may send to a group. */
export function decodePublished(bytes: Uint8Array): PublishedEvent | undefined {
  return tryDecodeWith(MESSAGE, bytes)
}
