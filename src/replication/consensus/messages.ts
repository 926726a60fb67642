// Messages between replicas that answer when committed. Version 2; replicas that answer at once have version 1
// (replication/optimistic/messages.ts), and each ignores the other's. Little-endian.
//
//   +0 'R' 'M' | +2 version | +3 type | +4 incarnation u32 | +8 term (era u32, node u32, ring f64, round u32) | +28
//
//   STATUS   33  see status/codec.ts
//   OPEN     34  new state u32, state id 8, point 36, voters, directories, holders, members
//                Optional: level u32, loss u32
//   COMMAND  35  number f64, bytes
//   ENTRY    36  kind u32, place of the list to replace f64, voters, members
//   MARKER   37  counter u32, for witnesses u32
//   CHUNK    38  counter u32, offset f64, total f64, bytes
//   READY    39
//   SYNC     40  number f64
//   STORED   41  directory 12, optional checksum 8, length f64
//   LEAVE    42  sure u32, point 36
//   CATCH_UP 43  counter u32, receiver 12, point 36
//   RECORD   44  a COMMAND of a state that waits for disks, from feature level 4 on
//   RELEASE  45  supported level u32, levels held back u32, version as text
//   DISK     47  sick u32
//   DECODED  48  counter u32, offset f64
//   CHECKSUM 49  follows u32, state id 8, commit index f64, checksum 8
//   CONFLICT 50  replica 12
//   HISTORY  51  root f64
//   DIRECT_STORED  52  a STORED with a checksum that need not be ordered
//   STORED_REQUEST 53  length f64
//   RESUME         54  counter u32, previous counter u32
//   RESUME_REQUEST 55  counter u32, donor 12
//   RECOVERIES     56  state id 8, histories (8 each)
//   CLOSED         57  state id 8, directory 12, term 20 and index f64 of the last command
//   CLOCK          62  milliseconds since 1970 f64, asks u32, is behind u32
//   VERIFY         70  request u32
//
// Older releases ignore unknown flags, unknown types, and messages with optional fields that they do not know.
// A list is its length, u32, and its elements: node ids u32, or replicas (node, process, incarnation; u32 each).

import { DIRECT_RECEIPT_TYPE } from '../../base/wire/cpg-safety-ipc.js'
import { FieldReader, FieldWriter } from '../../connection/codecs/fields.js'
import { BASE_LEVEL, hasRule, isUpgrade } from './feature-rules.js'
import { readHistories, writeHistories } from './features.js'
import type { LogBound } from './journal.js'
import { EntryKind, type EntryKindCode } from './log.js'
import { REPLICA_ID_BYTES, type ReplicaId, readReplicaId, writeReplicaId } from './replica-id.js'
import { readStatusFields, type StatusFields, writeStatusFields } from './status/codec.js'
import { type Fingerprint, type LogPoint, readPoint, readTerm, type Term, writePoint, writeTerm } from './term.js'

/** The magic number and version that start every message. The type follows in the highest byte. */
export const MESSAGE_PREFIX = 0x4d52 | (2 << 16)
const HEADER_BYTES = 28
const COMMAND_BYTES = HEADER_BYTES + 8

const CHUNK_BYTES = HEADER_BYTES + 20

export const GroupMessage = {
  STATUS: 33,
  OPEN: 34,
  COMMAND: 35,
  ENTRY: 36,
  MARKER: 37,
  CHUNK: 38,
  READY: 39,
  SYNC: 40,
  /** A receipt for a disk write (see JOIN_EARLY_RECEIPTS). It stays valid even if other nodes do not receive it. */
  STORED: 41,
  LEAVE: 42,
  CATCH_UP: 43,
  RELEASE: 45,
  DISK: 47,
  DECODED: 48,
  CHECKSUM: 49,
  CONFLICT: 50,
  HISTORY: 51,
  DIRECT_STORED: DIRECT_RECEIPT_TYPE,
  STORED_REQUEST: 53,
  RESUME: 54,
  RESUME_REQUEST: 55,
  RECOVERIES: 56,
  CLOSED: 57,
  CLOCK: 62,
  VERIFY: 70,
} as const

/** The wire type of a COMMAND message that has `isRecord` set. */
const RECORD = 44

/**
 * Flags in the counter of a transfer. A refusal has the log's feature level in the other bits. RESUMABLE: the donor
 * keeps the transfer when the term ends. RESUMED: the transfer follows a RESUME.
 */
export const MarkerFlag = { RESUMED: 2 ** 28, RESUMABLE: 2 ** 29, IN_USE: 2 ** 30, REFUSAL: 2 ** 31 } as const

const VERSION_PATTERN = /^[\w.+-]{1,64}$/

interface Header {
  readonly incarnation: number
  /** The term of the message. For STATUS, it identifies the ring and round in which the message was sent. */
  readonly term: Term
}

/** A replica's report of its log. Only status/codec.ts reads its fields. */
export interface WireStatus extends Header, StatusFields {
  readonly type: typeof GroupMessage.STATUS
}

/**
 * Opens a term, which continues the log that ends at `point` or creates a new state. Replicas that have the log follow
 * it from here on. If entries may be lost, the log continues as another state, with its own id, voters and directories.
 */
export interface OpenMessage extends Header {
  readonly type: typeof GroupMessage.OPEN
  readonly isNew: boolean
  readonly stateId: Fingerprint
  readonly point: LogPoint
  /** The voters of a state that is new or continues under another id; otherwise empty. */
  readonly voters: readonly number[]
  /** The voting directories of a state that is new or continues under another id. Empty if it is not durable. */
  readonly directoryIds: readonly ReplicaId[]
  readonly holders: readonly ReplicaId[]
  /** All replicas in the group. */
  readonly members: readonly ReplicaId[]
  /** The feature level. This and the next field are sent only above the base level. */
  readonly level?: number
  /** Committed entries may be missing from the log that continues. */
  readonly mayHaveLost?: boolean
}

export interface SubmittedCommand extends Header {
  readonly type: typeof GroupMessage.COMMAND
  /**
   * True if the command commits only once replicas report it stored on disk, so it may be delivered before all nodes
   * have it. Receivers do not get this field.
   */
  readonly isRecord?: boolean
  readonly number: number
  readonly data: Uint8Array
}

/** A read barrier: a no-op command. Once it is committed here, so is every command acknowledged before it. */
export interface SubmittedSync extends Header {
  readonly type: typeof GroupMessage.SYNC
  readonly number: number
}

/** A log entry other than a command. The fields are those of LogEntry. */
export interface EntryMessage extends Header {
  readonly type: typeof GroupMessage.ENTRY
  readonly kind: Exclude<EntryKindCode, typeof EntryKind.OPEN | typeof EntryKind.COMMAND | typeof EntryKind.SYNC>
  readonly number: number
  readonly voters: readonly number[]
  readonly members: readonly ReplicaId[]
}

/** Announces a snapshot as of this message, which follows in chunks. Witnesses get only the log's metadata. */
export interface TransferMarker extends Header {
  readonly type: typeof GroupMessage.MARKER
  /** The sequence number of this transfer at the sender. */
  readonly counter: number
  readonly isForWitnesses: boolean
}

/** The entries after `base` follow in chunks, for one replica whose log ends there. */
export interface CatchUpMarker extends Header {
  readonly type: typeof GroupMessage.CATCH_UP
  readonly counter: number
  readonly target: ReplicaId
  readonly base: LogPoint
}

/**
 * The entries since the marker of the sender's transfer `previous` follow in chunks, for its receivers. Counter 0
 * refuses that.
 */
export interface ResumeMarker extends Header {
  readonly type: typeof GroupMessage.RESUME
  readonly counter: number
  readonly previous: number
}

/** Asks a donor for the rest of a transfer of an earlier term, and then for RESUME. */
export interface ResumeRequest extends Header {
  readonly type: typeof GroupMessage.RESUME_REQUEST
  readonly counter: number
  readonly donor: ReplicaId
}

/** The sender is closing. It sends nothing else from here on, in any ring. */
export interface LeaveMessage extends Header {
  readonly type: typeof GroupMessage.LEAVE
  /** All copies of the sender's last committed entry are in this ring. */
  readonly isSure: boolean
  readonly point: LogPoint
}

export interface TransferChunk extends Header {
  readonly type: typeof GroupMessage.CHUNK
  readonly counter: number
  readonly offset: number
  readonly total: number
  readonly data: Uint8Array
}

/** The sender has decoded a transfer up to this offset. */
export interface DecodedMessage extends Header {
  readonly type: typeof GroupMessage.DECODED
  readonly counter: number
  readonly offset: number
}

/** The sender has received the state and follows the log. */
export interface HolderMessage extends Header {
  readonly type: typeof GroupMessage.READY
}

/** Reports that the sender has stored the term's log on disk, up to `length`. */
export interface StoredMessage extends Header {
  readonly type: typeof GroupMessage.STORED
  readonly directoryId: ReplicaId
  /** The checksum at that length. Daemons expect the length to come last. */
  readonly fingerprint: Fingerprint
  readonly length: number
}

/** The engine either sends this outside the order (see JOIN_DIRECT_RECEIPTS), or orders it as a STORED message. */
export interface DirectStoredMessage extends Omit<StoredMessage, 'type'> {
  readonly type: typeof GroupMessage.DIRECT_STORED
}

/** Asks all followers to order their reports, until those cover `length`. */
export interface StoredRequest extends Header {
  readonly type: typeof GroupMessage.STORED_REQUEST
  readonly length: number
}

/** The checksum of the first `length` entries of a log; NO_FINGERPRINT if the sender no longer knows it. */
export type LogChecksum = Pick<LogPoint, 'length' | 'fingerprint'>

export interface ChecksumMessage extends Header {
  readonly type: typeof GroupMessage.CHECKSUM
  /** True if the sender follows the log of the term. */
  readonly follows: boolean
  readonly stateId: Fingerprint
  readonly committed: LogChecksum
}

/** The sender's log lacks an entry that another replica of the same state has committed. */
export interface ConflictMessage extends Header {
  readonly type: typeof GroupMessage.CONFLICT
  readonly other: ReplicaId
}

/** Names the history of the primary component to which the sender's next report, term or transfer belongs. */
export interface HistoryMessage extends Header {
  readonly type: typeof GroupMessage.HISTORY
  readonly root: number
}

/** The histories of the log in the sender's next report, if it has more than one. */
export interface RecoveriesMessage extends Header {
  readonly type: typeof GroupMessage.RECOVERIES
  readonly stateId: Fingerprint
  readonly histories: readonly Fingerprint[]
}

/** The log in a directory that has the record of a clean stop (clean-stops.ts). */
export interface ClosedLog {
  readonly stateId: Fingerprint
  readonly directoryId: ReplicaId
  /** No command of the log is later than this. */
  readonly lastCommand: LogBound
}

/** The sender has started with that log, and has followed no term since. */
export interface ClosedMessage extends Header, ClosedLog {
  readonly type: typeof GroupMessage.CLOSED
}

/**
 * The sender's release. Unlike a status report, it is repeated for members that join an open term. Its levels include
 * the versions of a state machine, so an application that declares one also sends it before each report.
 */
export interface ReleaseMessage extends Header, Pick<StatusFields, 'supportedLevel' | 'heldBack'> {
  readonly type: typeof GroupMessage.RELEASE
  readonly version: string
}

/** The sender's disk has become sick, or has recovered. Each ring starts with no sick disks. */
export interface DiskMessage extends Header {
  readonly type: typeof GroupMessage.DISK
  readonly isSick: boolean
}

/** The sender's wall clock. It follows each RELEASE of an application's replica or witness. */
export interface ClockMessage extends Header {
  readonly type: typeof GroupMessage.CLOCK
  readonly timeMs: number
  /** The others reply with their clocks. */
  readonly asks: boolean
  /** The sender knows that its clock is behind. */
  readonly isBehind: boolean
}

/** Asks the followers for a digest of their state after the entries that precede this message. */
export interface VerifyMessage extends Header {
  readonly type: typeof GroupMessage.VERIFY
  readonly request: number
}

export type AnyGroupMessage =
  | VerifyMessage
  | ClockMessage
  | ClosedMessage
  | ChecksumMessage
  | ConflictMessage
  | DiskMessage
  | HistoryMessage
  | RecoveriesMessage
  | ReleaseMessage
  | WireStatus
  | OpenMessage
  | SubmittedCommand
  | SubmittedSync
  | EntryMessage
  | TransferMarker
  | TransferChunk
  | DecodedMessage
  | HolderMessage
  | StoredMessage
  | DirectStoredMessage
  | StoredRequest
  | LeaveMessage
  | CatchUpMarker
  | ResumeMarker
  | ResumeRequest

function capacityOf(message: AnyGroupMessage): number | undefined {
  if (message.type === GroupMessage.COMMAND) return COMMAND_BYTES
  if (message.type === GroupMessage.CHUNK) return CHUNK_BYTES + message.data.length
  return undefined
}

export function encodeGroupMessage(message: AnyGroupMessage): Uint8Array {
  const fields = new FieldWriter(capacityOf(message))
  const isRecord = message.type === GroupMessage.COMMAND && message.isRecord === true
  fields.u32(MESSAGE_PREFIX | ((isRecord ? RECORD : message.type) << 24))
  fields.u32(message.incarnation)
  writeTerm(fields, message.term)
  switch (message.type) {
    case GroupMessage.STATUS:
      writeStatusFields(fields, message)
      break
    case GroupMessage.OPEN:
      fields.u32(message.isNew ? 1 : 0)
      fields.fingerprint(message.stateId)
      writePoint(fields, message.point)
      fields.list(message.voters, node => fields.u32(node))
      for (const list of [message.directoryIds, message.holders, message.members]) {
        fields.list(list, replica => writeReplicaId(fields, replica))
      }
      if (message.level === undefined || !isUpgrade(BASE_LEVEL, message.level)) break
      fields.u32(message.level)
      // The version of a state machine changes no rule of elections.
      fields.u32(message.mayHaveLost && hasRule(message.level, 'reportedLevel') ? 1 : 0)
      break
    case GroupMessage.RELEASE:
      fields.u32(message.supportedLevel)
      fields.u32(message.heldBack)
      fields.text(message.version)
      break
    case GroupMessage.DISK:
      fields.u32(message.isSick ? 1 : 0)
      break
    case GroupMessage.CLOCK:
      fields.u53(message.timeMs)
      fields.u32(message.asks ? 1 : 0)
      fields.u32(message.isBehind ? 1 : 0)
      break
    case GroupMessage.LEAVE:
      fields.u32(message.isSure ? 1 : 0)
      writePoint(fields, message.point)
      break
    case GroupMessage.CATCH_UP:
      fields.u32(message.counter)
      writeReplicaId(fields, message.target)
      writePoint(fields, message.base)
      break
    case GroupMessage.RESUME:
      fields.u32(message.counter)
      fields.u32(message.previous)
      break
    case GroupMessage.RESUME_REQUEST:
      fields.u32(message.counter)
      writeReplicaId(fields, message.donor)
      break
    case GroupMessage.COMMAND:
      fields.u53(message.number)
      return fields.finishWith(message.data)
    case GroupMessage.SYNC:
      fields.u53(message.number)
      break
    case GroupMessage.ENTRY:
      fields.u32(message.kind)
      fields.u53(message.number)
      fields.list(message.voters, node => fields.u32(node))
      fields.list(message.members, replica => writeReplicaId(fields, replica))
      break
    case GroupMessage.MARKER:
      fields.u32(message.counter)
      fields.u32(message.isForWitnesses ? 1 : 0)
      break
    case GroupMessage.CHUNK:
      fields.u32(message.counter)
      fields.u53(message.offset)
      fields.u53(message.total)
      fields.raw(message.data)
      break
    case GroupMessage.DECODED:
      fields.u32(message.counter)
      fields.u53(message.offset)
      break
    case GroupMessage.CHECKSUM:
      fields.u32(message.follows ? 1 : 0)
      fields.fingerprint(message.stateId)
      fields.u53(message.committed.length)
      fields.fingerprint(message.committed.fingerprint)
      break
    case GroupMessage.VERIFY:
      fields.u32(message.request)
      break
    case GroupMessage.HISTORY:
      fields.u53(message.root)
      break
    case GroupMessage.RECOVERIES:
      fields.fingerprint(message.stateId)
      writeHistories(fields, message.histories)
      break
    case GroupMessage.CLOSED:
      fields.fingerprint(message.stateId)
      writeReplicaId(fields, message.directoryId)
      writeTerm(fields, message.lastCommand.term)
      fields.u53(message.lastCommand.length)
      break
    case GroupMessage.CONFLICT:
      writeReplicaId(fields, message.other)
      break
    case GroupMessage.STORED_REQUEST:
      fields.u53(message.length)
      break
    case GroupMessage.DIRECT_STORED:
    case GroupMessage.STORED:
      writeReplicaId(fields, message.directoryId)
      fields.fingerprint(message.fingerprint)
      fields.u53(message.length)
  }
  return fields.finish()
}

/** Decodes a message, whose data is a view of `bytes`. Returns undefined if the bytes are not a valid message. */
export function decodeGroupMessage(bytes: Uint8Array): AnyGroupMessage | undefined {
  const fields = new FieldReader(bytes)
  const first = fields.u32()
  if ((first & 0xff_ffff) !== MESSAGE_PREFIX) return undefined
  const header = { incarnation: fields.u32(), term: readTerm(fields) }
  const message = readBody(fields, first >>> 24, header)
  return fields.isWhole ? message : undefined
}

function readBody(fields: FieldReader, type: number, header: Header): AnyGroupMessage | undefined {
  const readReplicas = () => fields.list(REPLICA_ID_BYTES, () => readReplicaId(fields))
  switch (type) {
    case GroupMessage.STATUS:
      return { type, ...header, ...readStatusFields(fields) }
    case GroupMessage.OPEN: {
      const isNew = fields.u32() !== 0
      const stateId = fields.fingerprint()
      const point = readPoint(fields)
      const voters = fields.list(4, () => fields.u32())
      const directoryIds = readReplicas()
      const holders = readReplicas()
      const open = { type, ...header, isNew, stateId, point, voters, directoryIds, holders, members: readReplicas() }
      return fields.isWhole ? open : { ...open, level: fields.u32(), mayHaveLost: fields.u32() !== 0 }
    }
    // Commands and receipts are the hot path. Avoid an object spread, which would double their cost.
    case RECORD:
    case GroupMessage.COMMAND: {
      const { incarnation, term } = header
      return { type: GroupMessage.COMMAND, incarnation, term, number: fields.u53(), data: fields.rest() }
    }
    // Release 0.5.0 may repeat a report without its checksum. That copy is too short, and is dropped.
    case GroupMessage.STORED:
    case GroupMessage.DIRECT_STORED: {
      const { incarnation, term } = header
      const directoryId = readReplicaId(fields)
      return { type, incarnation, term, directoryId, fingerprint: fields.fingerprint(), length: fields.u53() }
    }
    case GroupMessage.STORED_REQUEST:
      return { type, ...header, length: fields.u53() }
    case GroupMessage.CHECKSUM: {
      const head = { type, ...header, follows: fields.u32() !== 0, stateId: fields.fingerprint() }
      return { ...head, committed: { length: fields.u53(), fingerprint: fields.fingerprint() } }
    }
    case GroupMessage.VERIFY:
      return { type, ...header, request: fields.u32() }
    case GroupMessage.HISTORY:
      return { type, ...header, root: fields.u53() }
    case GroupMessage.RECOVERIES:
      return { type, ...header, stateId: fields.fingerprint(), histories: readHistories(fields) }
    case GroupMessage.CLOSED: {
      const head = { type, ...header, stateId: fields.fingerprint(), directoryId: readReplicaId(fields) }
      return { ...head, lastCommand: { term: readTerm(fields), length: fields.u53() } }
    }
    case GroupMessage.CONFLICT:
      return { type, ...header, other: readReplicaId(fields) }
    case GroupMessage.SYNC:
      return { type, ...header, number: fields.u53() }
    case GroupMessage.ENTRY: {
      const kind = fields.u32()
      if (!isEntry(kind)) return undefined
      const number = fields.u53()
      const voters = fields.list(4, () => fields.u32())
      return { type, ...header, kind, number, voters, members: readReplicas() }
    }
    case GroupMessage.MARKER:
      return { type, ...header, counter: fields.u32(), isForWitnesses: fields.u32() !== 0 }
    case GroupMessage.CHUNK: {
      const counter = fields.u32()
      const offset = fields.u53()
      const total = fields.u53()
      return { type, ...header, counter, offset, total, data: fields.rest() }
    }
    case GroupMessage.RELEASE: {
      const release = { type, ...header, supportedLevel: fields.u32(), heldBack: fields.u32(), version: fields.text() }
      return VERSION_PATTERN.test(release.version) ? release : undefined
    }
    case GroupMessage.DISK:
      return { type, ...header, isSick: fields.u32() !== 0 }
    case GroupMessage.DECODED:
      return { type, ...header, counter: fields.u32(), offset: fields.u53() }
    case GroupMessage.CLOCK:
      return { type, ...header, timeMs: fields.u53(), asks: fields.u32() !== 0, isBehind: fields.u32() !== 0 }
    case GroupMessage.READY:
      return { type, ...header }
    case GroupMessage.LEAVE:
      return { type, ...header, isSure: fields.u32() !== 0, point: readPoint(fields) }
    case GroupMessage.CATCH_UP:
      return { type, ...header, counter: fields.u32(), target: readReplicaId(fields), base: readPoint(fields) }
    case GroupMessage.RESUME:
      return { type, ...header, counter: fields.u32(), previous: fields.u32() }
    case GroupMessage.RESUME_REQUEST:
      return { type, ...header, counter: fields.u32(), donor: readReplicaId(fields) }
    default:
      return undefined
  }
}

/** True for the entry kinds that an ENTRY message may carry. */
function isEntry(kind: number): kind is EntryMessage['kind'] {
  const { ANNOUNCE, VOTERS, MEMBERS, DIRECTORY, UPGRADE } = EntryKind
  return kind === ANNOUNCE || kind === VOTERS || kind === MEMBERS || kind === DIRECTORY || kind === UPGRADE
}

/** The protocol version of a replica message: 1 for the optimistic algorithm, and 0 for any other message. */
export function versionOf(bytes: Uint8Array): number {
  return bytes.length >= 8 && bytes[0] === 0x52 && bytes[1] === 0x4d ? bytes[2]! : 0
}

export function isStateChunk(bytes: Uint8Array): boolean {
  return bytes[3] === GroupMessage.CHUNK && versionOf(bytes) === 2
}
