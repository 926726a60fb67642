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
} from '../../codecs/codecs.js'
import { FieldReader } from '../../codecs/fields.js'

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
})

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

export function isLockLckCommand(bytes: Uint8Array): boolean {
  return new FieldReader(bytes).u32() === LOCK_TAG
}

export function readLckCommand(bytes: Uint8Array): LckCommand {
  return decodeWith(COMMAND, bytes)
}
