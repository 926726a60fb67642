// The event by which a process with an embedded node learns of a group (engine/services/cpg/group-watch.ts): the
// header of events, then the name.

import { RESPONSE_HEADER_LENGTH, writeResponseHeader } from './service.js'

const EVENT = 0x110
const OK = 1

export function groupEvent(group: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(RESPONSE_HEADER_LENGTH + group.length)
  writeResponseHeader(bytes, 0, EVENT, bytes.length, OK, true)
  bytes.set(group, RESPONSE_HEADER_LENGTH)
  return bytes
}

/** The name; a view. */
export function readGroupEvent(buf: Uint8Array, off: number, len: number): Uint8Array {
  return buf.subarray(off + RESPONSE_HEADER_LENGTH, off + len)
}
