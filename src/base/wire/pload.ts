// Messages of the load generator, service 4 (spec: services 8.1). They are read only: this engine sends none.

import { readU32 } from './cursor.js'
import { SERVICE_HEADER_LENGTH } from './service.js'

// The byte layout of a start message:  0 header | 16 count u32 | 20 size u32
// In 1.4, one more number precedes the count, and an interval follows the size (spec: legacy 9.6).
// A load multicast is a header followed by arbitrary data.
const START_COUNT = SERVICE_HEADER_LENGTH
const START_SIZE = 20
const OLD_START_SHIFT = 4
export const PLOAD_START_LENGTH = 24
export const PLOAD_MCAST_LENGTH = SERVICE_HEADER_LENGTH

export interface PloadStart {
  /** The number of messages that every node must send. */
  readonly count: number
  /** The size of each message, in bytes. */
  readonly size: number
}

/**
 * Reads a start message of at least PLOAD_START_LENGTH bytes. `old` selects the 1.4 format, where a missing size field
 * reads as 0.
 */
export function readPloadStart(buf: Uint8Array, off: number, len: number, little: boolean, old: boolean): PloadStart {
  const at = off + (old ? OLD_START_SHIFT : 0)
  const hasSize = !old || len >= PLOAD_START_LENGTH + OLD_START_SHIFT
  return { count: readU32(buf, at + START_COUNT, little), size: hasSize ? readU32(buf, at + START_SIZE, little) : 0 }
}
