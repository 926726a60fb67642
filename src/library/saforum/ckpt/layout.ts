// Checkpoints as bytes: the commands that change them, and the snapshot of all of them. In: commands and states. Out:
// bytes, and back; bytes that contradict themselves throw. What is read are views, because sections may be large. Must
// not know: what the commands do.

import {
  checkVersion,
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
} from '../../codecs/codecs.js'
import { OWNER } from '../../coordination/state/tickets.js'

/** Times are nanoseconds. */
const ATTRIBUTES = recordOf({
  creationFlags: U32,
  checkpointSize: U53,
  retentionDuration: U64,
  maxSections: U53,
  maxSectionSize: U53,
  maxSectionIdSize: U53,
})
/** What is written into a section. */
const PIECE = recordOf({ section: VIEW, offset: U53, data: VIEW })
const KEPT = recordOf({ number: U53, checkpoint: U53 })

/** `clock`: the time of day at the owner, in microseconds. */
const COMMAND = variantOf({
  open: recordOf({ number: U53, name: TEXT, attributes: optional(ATTRIBUTES), clock: U53 }),
  close: recordOf({ numbers: listOf(U53), clock: U53 }),
  keep: recordOf({ openings: listOf(KEPT), clock: U53 }),
  unlink: recordOf({ name: TEXT }),
  retain: recordOf({ checkpoint: U53, duration: U64, clock: U53 }),
  activate: recordOf({ checkpoint: U53 }),
  create: recordOf({ checkpoint: U53, section: VIEW, expirationTime: U64, data: VIEW, clock: U53 }),
  delete: recordOf({ checkpoint: U53, section: VIEW }),
  limit: recordOf({ checkpoint: U53, section: VIEW, expirationTime: U64, clock: U53 }),
  write: recordOf({ checkpoint: U53, pieces: listOf(PIECE), clock: U53 }),
  overwrite: recordOf({ checkpoint: U53, section: VIEW, data: VIEW, clock: U53 }),
  expire: recordOf({ deadlines: listOf(U53) }),
})

const DEADLINE = recordOf({ number: U53, owner: OWNER, ttlMs: U53 })
const SECTION = recordOf({
  id: VIEW,
  data: VIEW,
  expirationTime: U64,
  lastUpdate: U53,
  deadline: optional(DEADLINE),
})
const CHECKPOINT = recordOf({
  id: U53,
  name: TEXT,
  attributes: ATTRIBUTES,
  isUnlinked: FLAG,
  activeReplica: optional(OWNER),
  generated: U53,
  retention: optional(DEADLINE),
  openings: listOf(recordOf({ owner: OWNER, number: U53 })),
  sections: listOf(SECTION),
})
const STATE = recordOf({ version: U32, last: U53, checkpoints: listOf(CHECKPOINT) })
const STATE_VERSION = 1

export type CheckpointAttributes = Decoded<typeof ATTRIBUTES>
export type SectionPiece = Decoded<typeof PIECE>
export type SavedDeadline = Decoded<typeof DEADLINE>
export type SavedCheckpoint = Decoded<typeof CHECKPOINT>
export type SavedCheckpoints = Omit<Decoded<typeof STATE>, 'version'>
export type CheckpointCommand = Decoded<typeof COMMAND>

export function encodeCheckpointCommand(command: CheckpointCommand): Uint8Array {
  return encodeWith(COMMAND, command)
}

/** Throws for what is no command. */
export function decodeCheckpointCommand(bytes: Uint8Array): CheckpointCommand {
  return decodeWith(COMMAND, bytes)
}

export function encodeCheckpoints(state: SavedCheckpoints): Uint8Array {
  return encodeWith(STATE, { version: STATE_VERSION, ...state })
}

export function decodeCheckpoints(bytes: Uint8Array): SavedCheckpoints {
  checkVersion(bytes, STATE_VERSION, 'the checkpoints')
  return decodeWith(STATE, bytes)
}
