// The wire format of the SA Forum lock service's commands (spec: ais 7.2). Malformed input throws a RangeError.
// state.ts applies the commands.

import {
  type Decoded,
  decodeWith,
  encodeWith,
  FLAG,
  listOf,
  recordOf,
  TEXT,
  U53,
  U64,
  variantOf,
} from '../../connection/codecs/codecs.js'
import { FieldReader } from '../../connection/codecs/fields.js'
import { LCK_WRITER, type LckWriter } from './writers.js'

/** With the longest names, this many entries take about 1 MiB. */
const CLEARED_MAX = 1000

const OPEN = recordOf({
  number: U53,
  /** The owner's number for the session that opens the resource. */
  connection: U53,
  name: TEXT,
  isCreating: FLAG,
  /** True if the connection is notified of waiters for its locks. */
  hasCallback: FLAG,
})
const LOCK = recordOf({
  number: U53,
  /** The number of the open resource. */
  open: U53,
  isExclusive: FLAG,
  /** True if the lock outlives its process. */
  isOrphanable: FLAG,
  /** True if the request may be queued. */
  isQueued: FLAG,
  /** True if the request's timeout allows waiting. */
  mayWait: FLAG,
  /** Passed to the holders that block the request; with 0 they are not notified. */
  signal: U64,
})
const NUMBERS = recordOf({ numbers: listOf(U53) })
const LOCK_TAG = 2
const COMMAND = variantOf({
  open: [0, OPEN],
  close: [1, NUMBERS],
  lock: [LOCK_TAG, LOCK],
  unlock: [3, NUMBERS],
  purge: [4, recordOf({ open: U53 })],
  mark: [5, NUMBERS],
  clear: [6, recordOf({ writers: listOf(LCK_WRITER) })],
  orphan: [7, recordOf({ orphans: listOf(U53), locks: listOf(U53), opens: listOf(U53) })],
})
/** True for the commands of feature level 5. */
export const isNewLckCommand = COMMAND.hasKind('mark', 'clear', 'orphan')

export type LckOpenRequest = Decoded<typeof OPEN>
export type LckLockRequest = Decoded<typeof LOCK>
export type LckCommand = Decoded<typeof COMMAND>

export function openLckCommand(request: LckOpenRequest): Uint8Array {
  return encodeWith(COMMAND, { kind: 'open', ...request })
}

/** Sent by the owner. Closes resources and releases the locks held through them. */
export function closeLckCommand(opens: readonly number[]): Uint8Array {
  return encodeWith(COMMAND, { kind: 'close', numbers: opens })
}

export function lockLckCommand(request: LckLockRequest): Uint8Array {
  return encodeWith(COMMAND, { kind: 'lock', ...request })
}

/** Sent by the owner. Releases held locks and cancels waiting requests. */
export function unlockLckCommand(locks: readonly number[]): Uint8Array {
  return encodeWith(COMMAND, { kind: 'unlock', numbers: locks })
}

/** Sent by the owner of an open resource. Releases its orphaned locks. */
export function purgeLckCommand(open: number): Uint8Array {
  return encodeWith(COMMAND, { kind: 'purge', open })
}

/** Sent by the owner. If it holds all these locks, they are marked as those of a checkpoint writer. */
export function markLckCommand(locks: readonly number[]): Uint8Array {
  return encodeWith(COMMAND, { kind: 'mark', numbers: locks })
}

/** Removes the marks of writers whose changes can no longer take effect. */
export function clearLckCommands(writers: readonly LckWriter[]): readonly Uint8Array[] {
  return Array.from({ length: Math.ceil(writers.length / CLEARED_MAX) }, (_, i) =>
    encodeWith(COMMAND, { kind: 'clear', writers: writers.slice(i * CLEARED_MAX, (i + 1) * CLEARED_MAX) }),
  )
}

/** Sent by the owner. Leaves some locks as orphans, and in the same step releases `locks` and closes `opens`. */
export function orphanLckCommand(
  orphans: readonly number[],
  locks: readonly number[],
  opens: readonly number[],
): Uint8Array {
  return encodeWith(COMMAND, { kind: 'orphan', orphans, locks, opens })
}

export function isLockLckCommand(bytes: Uint8Array): boolean {
  return new FieldReader(bytes).u32() === LOCK_TAG
}

export function readLckCommand(bytes: Uint8Array): LckCommand {
  return decodeWith(COMMAND, bytes)
}
