// The size limit of a service's state. A replica that joins receives the state in one transfer, so a write that would
// make the state too large for that is refused. In: the size of a state, and a command. Out: an error.

import { CsError } from '../../../base/cs-errors.js'
import { ClusterError } from '../../core/errors.js'

const MIB = 2 ** 20
/** A transfer has at most 1 GiB. The rest is for commands in flight; the largest one has 256 MiB. */
export const STATE_BYTES_MAX = 768 * MIB
/**
 * The overhead counted for each entry, job, section or event. It covers the fixed fields, and limits the item count.
 */
export const ITEM_BYTES = 128
/** No command adds more than this and its own length. The worst case is a write at the end of an empty checkpoint. */
const AMPLIFICATION_BYTES_MAX = 65 * MIB

export interface StateSize {
  /** The size of the stored data. It depends only on the replicated state, and is at least its size in a snapshot. */
  readonly bytes: number
  /** An upper bound of what the command adds to `bytes`; at most 0 if it cannot add anything. */
  growthOf(command: Uint8Array): number
}

/** Throws if the command could take the state past the limit. Commands that do not add data always pass. */
export function checkStateSize(size: StateSize, command: Uint8Array, limitBytes: number): void {
  const { bytes } = size
  // Far from the limit, the command need not be decoded.
  if (bytes + command.length + AMPLIFICATION_BYTES_MAX <= limitBytes) return
  const growth = size.growthOf(command)
  // rule: full-state-may-shrink
  if (growth <= 0 || bytes + growth <= limitBytes) return
  const limit = `the size limit of ${limitBytes / MIB} MiB for each service`
  const error = new ClusterError(
    CsError.NO_RESOURCES,
    `the write would pass ${limit}: it adds ${growth} bytes to ${bytes}; delete data first`,
  )
  error.applied = 'no'
  error.limit = limit
  throw error
}

/** The length in UTF-8 of a string without lone surrogates. */
export function utf8Length(text: string): number {
  let bytes = text.length
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i)
    // Each half of a surrogate pair accounts for two bytes.
    if (code > 0x7f) bytes += code < 0x800 || (code >= 0xd800 && code < 0xe000) ? 1 : 2
  }
  return bytes
}

export function stateSizeOf(bytes: () => number, growthOf: StateSize['growthOf']): StateSize {
  return {
    get bytes(): number {
      return bytes()
    },
    growthOf,
  }
}
