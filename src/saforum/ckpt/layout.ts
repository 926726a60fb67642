// The wire format of the checkpoint service's commands and snapshot. Decoded bytes are views of the input, because
// sections may be large. Malformed input throws a RangeError. state.ts applies the commands.

import {
  BYTES,
  type Decoded,
  decodeWith,
  encodeWith,
  FLAG,
  listOf,
  optional,
  recordOf,
  TEXT,
  U32,
  U53,
  U64,
  VIEW,
  variantOf,
} from '../../connection/codecs/codecs.js'
import { OWNER, TICKET_FIELDS } from '../../coordination/claims/tickets.js'

/** The creation attributes. The retention duration is in nanoseconds. */
const ATTRIBUTES = recordOf({
  creationFlags: U32,
  checkpointSize: U53,
  retentionDuration: U64,
  maxSections: U53,
  maxSectionSize: U53,
  maxSectionIdSize: U53,
})
/** One write to a section. */
const PIECE = recordOf({ section: VIEW, offset: U53, data: VIEW })
const KEPT = recordOf({ number: U53, checkpoint: U53 })

/** `clock` is the owner's wall-clock time in microseconds. */
const COMMAND = variantOf({
  open: [0, recordOf({ number: U53, name: TEXT, attributes: optional(ATTRIBUTES), clock: U53 })],
  close: [1, recordOf({ numbers: listOf(U53), clock: U53 })],
  keep: [2, recordOf({ openings: listOf(KEPT), clock: U53 })],
  unlink: [3, recordOf({ name: TEXT })],
  retain: [4, recordOf({ checkpoint: U53, duration: U64, clock: U53 })],
  activate: [5, recordOf({ checkpoint: U53 })],
  create: [6, recordOf({ checkpoint: U53, section: VIEW, expirationTime: U64, data: VIEW, clock: U53 })],
  delete: [7, recordOf({ checkpoint: U53, section: VIEW })],
  limit: [8, recordOf({ checkpoint: U53, section: VIEW, expirationTime: U64, clock: U53 })],
  write: [9, recordOf({ checkpoint: U53, pieces: listOf(PIECE), clock: U53 })],
  overwrite: [10, recordOf({ checkpoint: U53, section: VIEW, data: VIEW, clock: U53 })],
  expire: [11, recordOf({ deadlines: listOf(U53) })],
  /** From feature level 5 on: a change of a lock holder, which is applied only in that epoch. */
  guarded: [12, recordOf({ epoch: U53, command: VIEW })],
  /** From feature level 5 on: starts a new epoch. */
  revoke: [13, recordOf({ clock: U53 })],
  /** From feature level 6 on: writes and overwrites, which are applied in order up to the first refusal. */
  batch: [14, recordOf({ commands: listOf(VIEW) })],
})
const isGuarded = COMMAND.hasKind('guarded')
const isBookkeeping = COMMAND.hasKind('open', 'close', 'keep', 'activate', 'expire', 'revoke')
const isWrite = COMMAND.hasKind('create', 'write', 'overwrite', 'batch')

export function withoutGuard(bytes: Uint8Array): Uint8Array {
  const outer = isGuarded(bytes) ? decodeCheckpointCommand(bytes) : undefined
  return outer?.kind === 'guarded' ? outer.command : bytes
}

export function isCheckpointBookkeeping(bytes: Uint8Array): boolean {
  return isBookkeeping(withoutGuard(bytes))
}

export function isCheckpointWrite(bytes: Uint8Array): boolean {
  return isWrite(withoutGuard(bytes))
}

export const SAVED_DEADLINE = recordOf({ number: U53, owner: OWNER, ttlMs: U53 })
export const SAVED_OPENING = recordOf(TICKET_FIELDS)
/** In a snapshot, a section's `size` bytes of data are between these two records. */
export const SECTION_HEAD = recordOf({ id: BYTES, size: U32 })
export const SECTION_TAIL = recordOf({ expirationTime: U64, lastUpdate: U53, deadline: optional(SAVED_DEADLINE) })
/** The list of openings and the list of sections follow. */
export const CHECKPOINT_HEAD = recordOf({
  id: U53,
  name: TEXT,
  attributes: ATTRIBUTES,
  isUnlinked: FLAG,
  activeReplica: optional(OWNER),
  generated: U53,
  retention: optional(SAVED_DEADLINE),
})
const COUNTS = { last: U53, checkpoints: U32 }
/** A snapshot starts with its version and this record, and `checkpoints` checkpoints follow. */
export const CHECKPOINTS_HEAD = variantOf(
  { plain: [1, recordOf(COUNTS)], guarded: [2, recordOf({ ...COUNTS, epoch: U53 })] },
  found => `the checkpoint state has format version ${found}, not 1 or 2`,
)

export type CheckpointAttributes = Decoded<typeof ATTRIBUTES>
export type SectionPiece = Decoded<typeof PIECE>
export type SavedDeadline = Decoded<typeof SAVED_DEADLINE>
export type CheckpointCommand = Decoded<typeof COMMAND>
export type WriteCommand = Extract<CheckpointCommand, { readonly kind: 'write' | 'overwrite' }>

export function encodeCheckpointCommand(command: CheckpointCommand): Uint8Array {
  return encodeWith(COMMAND, command)
}

export function decodeBatchedWrite(bytes: Uint8Array): WriteCommand {
  const command = decodeCheckpointCommand(bytes)
  if (command.kind === 'write' || command.kind === 'overwrite') return command
  throw new RangeError(`a batch cannot contain the command '${command.kind}'`)
}

/** The ranges that a command writes. An overwrite also truncates its section. */
export function piecesOf(write: WriteCommand): readonly SectionPiece[] {
  return write.kind === 'write' ? write.pieces : [{ section: write.section, offset: 0, data: write.data }]
}

export function decodeCheckpointCommand(bytes: Uint8Array): CheckpointCommand {
  return decodeWith(COMMAND, bytes)
}
