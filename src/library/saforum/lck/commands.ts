// The commands of the lock service of the SA Forum as bytes (spec: ais 7.2). In: requests of programs. Out: bytes, and
// back. What is no command throws a RangeError. Must not know: what the commands do.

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

const OPEN = recordOf({
  number: U53,
  /** The owner counts them. */
  connection: U53,
  name: TEXT,
  isCreating: FLAG,
  /** Of the connection: it is told who waits for its locks. */
  hasCallback: FLAG,
})
const LOCK = recordOf({
  number: U53,
  /** The number of the open resource. */
  open: U53,
  isExclusive: FLAG,
  /** It stays when its program dies. */
  isOrphanable: FLAG,
  /** It may wait. */
  isQueued: FLAG,
  /** It has time to wait. */
  mayWait: FLAG,
  /** For the holders that it waits for; 0: they are not told. */
  signal: U64,
})
const NUMBERS = recordOf({ numbers: listOf(U53) })
const COMMAND = variantOf({ open: OPEN, close: NUMBERS, lock: LOCK, unlock: NUMBERS, purge: recordOf({ open: U53 }) })

export type LckOpenRequest = Decoded<typeof OPEN>
export type LckLockRequest = Decoded<typeof LOCK>
export type LckCommand = Decoded<typeof COMMAND>

export function openLckCommand(request: LckOpenRequest): Uint8Array {
  return encodeWith(COMMAND, { kind: 'open', ...request })
}

/** By the owner: with all locks that it has through them. */
export function closeLckCommand(opens: readonly number[]): Uint8Array {
  return encodeWith(COMMAND, { kind: 'close', numbers: opens })
}

export function lockLckCommand(request: LckLockRequest): Uint8Array {
  return encodeWith(COMMAND, { kind: 'lock', ...request })
}

/** By the owner. Those that wait are given up. */
export function unlockLckCommand(locks: readonly number[]): Uint8Array {
  return encodeWith(COMMAND, { kind: 'unlock', numbers: locks })
}

/** By the owner of an open resource: frees the locks that have outlived their programs. */
export function purgeLckCommand(open: number): Uint8Array {
  return encodeWith(COMMAND, { kind: 'purge', open })
}

export function readLckCommand(bytes: Uint8Array): LckCommand {
  return decodeWith(COMMAND, bytes)
}
