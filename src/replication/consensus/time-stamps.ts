// The time stamps in the entries of a versioned log. A command gets one whenever it is sent, because its next term may
// have a log without a version. UPGRADE has one for the commands that were in flight at the first rise.

import { withHeader } from '../../base/pooled-bytes.js'

/** The first byte of a stamped command; command-parts.ts has the lower values. Six bytes of milliseconds follow. */
const STAMPED = 5
export const STAMP_BYTES = 7
const U32_VALUES = 2 ** 32

export function withStamp(data: Uint8Array, timeMs: number): Uint8Array {
  const stamped = withHeader(STAMP_BYTES, data)
  const high = timeMs / U32_VALUES
  stamped[0] = STAMPED
  for (let i = 0; i < 4; i++) stamped[1 + i] = timeMs >>> (8 * i)
  stamped[5] = high
  stamped[6] = high >>> 8
  return stamped
}

/** Undefined if the data of this command has no stamp. */
export function stampOf(data: Uint8Array): number | undefined {
  if (data[0] !== STAMPED) return undefined
  const low = (data[1]! | (data[2]! << 8) | (data[3]! << 16) | (data[4]! << 24)) >>> 0
  return low + (data[5]! | (data[6]! << 8)) * U32_VALUES
}

/** The list of an UPGRADE entry: the level, and then the time, if there is one. */
export function upgradeFields(level: number, timeMs: number | undefined): readonly number[] {
  return timeMs === undefined ? [level] : [level, timeMs >>> 0, Math.floor(timeMs / U32_VALUES)]
}

export function timeOfUpgrade([, low, high]: readonly number[]): number | undefined {
  return low === undefined || high === undefined ? undefined : low + high * U32_VALUES
}
