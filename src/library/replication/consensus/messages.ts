// Messages between replicas that answer when committed. Version 2; replicas that answer at once have version 1
// (library/replication/optimistic/messages.ts), and each ignores the other's. Little-endian.
//
//   +0 'R' 'M' | +2 version | +3 type | +4 incarnation u32 | +8 term (era u32, node u32, ring f64, round u32) | +28
//
//   STATUS   33  flags u32 (1 remembers, 2 sure, 4 asks, 8 in term, 16 saw beginning, 32 force, 64 durable, 128 voters
//                may change), answered u32, state id 8, point 36, seen 20, voters, directories, directory 12,
//                promised 20
//                More flags: 256 unused, 512 restarted, 1024 takeover, 2048 becoming durable, 4096 damaged, 8192 in
//                sync, and the supported feature level in the highest byte. Optional: level u32, restored at f64,
//                root 8, written 20, unreadable u32, its term 20, its length f64
//                Flags from the host's marker: 32768 unread state, 65536 was durable
//                131072: the whole log is committed; 262144: the sender receives or resumes a transfer
//                Bits 20 to 23 of the flags: the number of levels that a hold keeps back
//                Without the optional fields, the root is the last of the directories, as a directory of node 0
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
//
// Older releases ignore unknown flags, unknown types, and messages with optional fields that they do not know.
// A list is its length, u32, and its elements: node ids u32, or replicas (node, process, incarnation; u32 each).

import { DIRECT_RECEIPT_TYPE } from '../../../base/wire/cpg-safety-ipc.js'
import { FieldReader, FieldWriter } from '../../codecs/fields.js'
import { hasRule } from './feature-rules.js'
import type { LogBound } from './journal.js'
import { EntryKind, type EntryKindCode } from './log.js'
import { REPLICA_ID_BYTES, type ReplicaId, readReplicaId, writeReplicaId } from './replica-id.js'
import {
  type Fingerprint,
  type LogPoint,
  NO_FINGERPRINT,
  NO_TERM,
  readPoint,
  readTerm,
  sameFingerprint,
  type Term,
  writePoint,
  writeTerm,
} from './term.js'

/** The magic number and version that start every message. The type follows in the highest byte. */
export const MESSAGE_PREFIX = 0x4d52 | (2 << 16)
const HEADER_BYTES = 28
const COMMAND_BYTES = HEADER_BYTES + 8
const PLAIN_STORED_BYTES = HEADER_BYTES + REPLICA_ID_BYTES + 8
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
} as const

/** The wire type of a COMMAND message that has `isRecord` set. */
const RECORD = 44

/**
 * Flags in the counter of a transfer. A refusal has the log's feature level in the other bits. RESUMABLE: the donor
 * keeps the transfer when the term ends. RESUMED: the transfer follows a RESUME.
 */
export const MarkerFlag = { RESUMED: 2 ** 28, RESUMABLE: 2 ** 29, IN_USE: 2 ** 30, REFUSAL: 2 ** 31 } as const

const StatusFlag = {
  REMEMBERS: 1,
  SURE: 2,
  ASKS: 4,
  IN_TERM: 8,
  BEGINNING: 16,
  FORCES_RECOVERY: 32,
  DURABLE: 64,
  CHANGING: 128,
  UNUSED: 256,
  RESTARTED: 512,
  TAKEOVER: 1024,
  BECOMING_DURABLE: 2048,
  DAMAGED: 4096,
  IN_SYNC: 8192,
  RECOVERING: 16384,
  UNREAD_STATE: 32768,
  WAS_DURABLE: 65536,
  COMMITTED: 131072,
  HAS_TRANSFER: 262144,
} as const
const HELD_SHIFT = 20
const HELD_MASK = 15
const LEVEL_SHIFT = 24
const VERSION_PATTERN = /^[\w.+-]{1,64}$/

interface Header {
  readonly incarnation: number
  /** The term of the message. For STATUS, it identifies the ring and round in which the message was sent. */
  readonly term: Term
}

/** A replica's report of its log. The log does not change from this message until the term opens. */
export interface StatusReport extends Header {
  readonly type: typeof GroupMessage.STATUS
  /** True if the sender has held a state without interruption. */
  readonly remembers: boolean
  /** True if the sender saw this state being created, and knows that its node has not held it. */
  readonly sawBeginning: boolean
  /** True if nothing can have been committed without the sender since it last followed a log. */
  readonly sure: boolean
  /** Asks all members to reply with their status, because the sender wants to create a new state. */
  readonly asks: boolean
  /** Requests a forced recovery, which continues with the replicas that are present. */
  readonly forcesRecovery: boolean
  /** True if a term is already open, in which case the report requests a state transfer. */
  readonly inTerm: boolean
  /** The incarnation of the replica whose request this report answers, or 0. */
  readonly answered: number
  readonly stateId: Fingerprint
  readonly point: LogPoint
  /** The highest term of which the sender knows. */
  readonly seen: Term
  readonly voters: readonly number[]
  /** True if other replicas may have a later list of voters. */
  readonly votersMayChange: boolean
  /** True if the sender's state is durable. */
  readonly isDurable: boolean
  /** The voting directories, as recorded in the sender's log. */
  readonly directoryIds: readonly ReplicaId[]
  /** The directory in which the sender makes its log durable; NO_REPLICA when it does not. */
  readonly directoryId: ReplicaId
  /** The sender has stored a promise to take part in no term before this one. */
  readonly promised: Term
  /** The highest feature level that the sender supports; 0 if it predates feature levels. */
  readonly supportedLevel: number
  /** By how many levels the sender's hold is below `supportedLevel`. Absent without a hold. */
  readonly heldBack?: number
  /** True if the sender's log has no committed command. */
  readonly isUnused: boolean
  /** True if the sender's log comes from disk, so it may lack entries that were committed in memory. */
  readonly hasRestarted: boolean
  /** With `forcesRecovery`: the sender is in sync and has the cluster's quorum, so nothing is lost. */
  readonly isTakeover: boolean
  /** True while the sender's switch from a memory-only state to a durable one is not known to be committed. */
  readonly isBecomingDurable: boolean
  /** True if the sender's log continues after a possible loss, and nothing is known to be committed since. */
  readonly isRecovering: boolean
  /** True if the sender's directory has replaced a damaged one. */
  readonly isDamaged: boolean
  /** True if no minority can have taken over without the sender. Used only with `followsQuorum`. */
  readonly isInSync: boolean
  /** These two come from the marker of the sender's host; see `StoredStateFacts`. */
  readonly hasUnreadState?: boolean
  readonly wasDurable?: boolean
  /** True if all of the log is committed. Otherwise a CHECKSUM precedes the report, from version 0.4.0 on. */
  readonly isCommitted?: boolean
  /** True if the sender needs no new transfer, because it receives one, or resumes an interrupted one. */
  readonly hasTransfer?: boolean
  /** Optional fields, sent only above the base feature level or if the sender's last batch on disk is unreadable. */
  readonly details?: StatusDetails | undefined
  /** The state's original id, in a report without `details`. Older releases do not send it. */
  readonly root?: Fingerprint | undefined
  /** From the HISTORY message that has preceded the report. */
  readonly historyRoot?: number | undefined
}

export interface StatusDetails {
  /** The feature level of the sender's log. */
  readonly level: number
  readonly restoredAt: number
  /** The state's original id, which is kept when the state continues under another id. */
  readonly root: Fingerprint
  /** The term of the last command in the log. */
  readonly written: Term
  readonly unreadable: LogBound | undefined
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
  /** The checksum at that length. Releases before 0.4.0 drop such a report. Daemons expect the length to come last. */
  readonly fingerprint?: Fingerprint | undefined
  readonly length: number
}

/** The engine either sends this outside the order (see JOIN_DIRECT_RECEIPTS), or orders it as a STORED message. */
export interface DirectStoredMessage extends Omit<StoredMessage, 'type'> {
  readonly type: typeof GroupMessage.DIRECT_STORED
  readonly fingerprint: Fingerprint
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

/** The sender's release. Unlike a status report, it is repeated for members that join an open term. */
export interface ReleaseMessage extends Header, Required<Pick<StatusReport, 'supportedLevel' | 'heldBack'>> {
  readonly type: typeof GroupMessage.RELEASE
  readonly version: string
}

/** The sender's disk has become sick, or has recovered. Each ring starts with no sick disks. */
export interface DiskMessage extends Header {
  readonly type: typeof GroupMessage.DISK
  readonly isSick: boolean
}

export type AnyGroupMessage =
  | ChecksumMessage
  | ConflictMessage
  | DiskMessage
  | HistoryMessage
  | ReleaseMessage
  | StatusReport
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
      writeStatus(fields, message)
      break
    case GroupMessage.OPEN:
      fields.u32(message.isNew ? 1 : 0)
      fields.fingerprint(message.stateId)
      writePoint(fields, message.point)
      fields.list(message.voters, node => fields.u32(node))
      for (const list of [message.directoryIds, message.holders, message.members]) {
        fields.list(list, replica => writeReplicaId(fields, replica))
      }
      if (message.level === undefined || !hasRule(message.level, 'reportedLevel')) break
      fields.u32(message.level)
      fields.u32(message.mayHaveLost ? 1 : 0)
      break
    case GroupMessage.RELEASE:
      fields.u32(message.supportedLevel)
      fields.u32(message.heldBack)
      fields.text(message.version)
      break
    case GroupMessage.DISK:
      fields.u32(message.isSick ? 1 : 0)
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
    case GroupMessage.HISTORY:
      fields.u53(message.root)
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
      if (message.fingerprint !== undefined) fields.fingerprint(message.fingerprint)
      fields.u53(message.length)
  }
  return fields.finish()
}

function writeStatus(fields: FieldWriter, status: StatusReport): void {
  const { remembers, sawBeginning, sure, asks, forcesRecovery, inTerm, isDurable, votersMayChange } = status
  fields.u32(
    (remembers ? StatusFlag.REMEMBERS : 0) |
      (sure ? StatusFlag.SURE : 0) |
      (asks ? StatusFlag.ASKS : 0) |
      (forcesRecovery ? StatusFlag.FORCES_RECOVERY : 0) |
      (inTerm ? StatusFlag.IN_TERM : 0) |
      (sawBeginning ? StatusFlag.BEGINNING : 0) |
      (isDurable ? StatusFlag.DURABLE : 0) |
      (votersMayChange ? StatusFlag.CHANGING : 0) |
      (status.isUnused ? StatusFlag.UNUSED : 0) |
      (status.hasRestarted ? StatusFlag.RESTARTED : 0) |
      (status.isTakeover ? StatusFlag.TAKEOVER : 0) |
      (status.isRecovering ? StatusFlag.RECOVERING : 0) |
      (status.isBecomingDurable ? StatusFlag.BECOMING_DURABLE : 0) |
      (status.isDamaged ? StatusFlag.DAMAGED : 0) |
      (status.hasUnreadState ? StatusFlag.UNREAD_STATE : 0) |
      (status.wasDurable ? StatusFlag.WAS_DURABLE : 0) |
      (status.isCommitted ? StatusFlag.COMMITTED : 0) |
      (status.hasTransfer ? StatusFlag.HAS_TRANSFER : 0) |
      (status.isInSync ? StatusFlag.IN_SYNC : 0) |
      ((status.heldBack ?? 0) << HELD_SHIFT) |
      (status.supportedLevel << LEVEL_SHIFT),
  )
  fields.u32(status.answered)
  fields.fingerprint(status.stateId)
  writePoint(fields, status.point)
  writeTerm(fields, status.seen)
  fields.list(status.voters, node => fields.u32(node))
  fields.list([...status.directoryIds, ...rootAsDirectoryId(status)], directoryId =>
    writeReplicaId(fields, directoryId),
  )
  writeReplicaId(fields, status.directoryId)
  writeTerm(fields, status.promised)
  if (status.details === undefined) return
  const { level, restoredAt, root, written, unreadable } = status.details
  fields.u32(level)
  fields.u53(restoredAt)
  fields.fingerprint(root)
  writeTerm(fields, written)
  fields.u32(unreadable === undefined ? 0 : 1)
  writeTerm(fields, unreadable?.term ?? NO_TERM)
  fields.u53(unreadable?.length ?? 0)
}

/** Decodes a message, whose data is a view of `bytes`. Returns undefined if the bytes are not a valid message. */
export function decodeGroupMessage(bytes: Uint8Array): AnyGroupMessage | undefined {
  const fields = new FieldReader(bytes)
  const first = fields.u32()
  if ((first & 0xff_ffff) !== MESSAGE_PREFIX) return undefined
  const header = { incarnation: fields.u32(), term: readTerm(fields) }
  const message = readBody(fields, first >>> 24, header, bytes.length)
  return fields.isWhole ? message : undefined
}

function readBody(fields: FieldReader, type: number, header: Header, size: number): AnyGroupMessage | undefined {
  const readReplicas = () => fields.list(REPLICA_ID_BYTES, () => readReplicaId(fields))
  switch (type) {
    case GroupMessage.STATUS:
      return readStatus(fields, header)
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
    case GroupMessage.STORED: {
      const { incarnation, term } = header
      const directoryId = readReplicaId(fields)
      if (size === PLAIN_STORED_BYTES) return { type, incarnation, term, directoryId, length: fields.u53() }
      return { type, incarnation, term, directoryId, fingerprint: fields.fingerprint(), length: fields.u53() }
    }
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
    case GroupMessage.HISTORY:
      return { type, ...header, root: fields.u53() }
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

function readStatus(fields: FieldReader, header: Header): StatusReport {
  const flags = fields.u32()
  const heldBack = (flags >>> HELD_SHIFT) & HELD_MASK
  return {
    type: GroupMessage.STATUS,
    ...header,
    remembers: (flags & StatusFlag.REMEMBERS) !== 0,
    sure: (flags & StatusFlag.SURE) !== 0,
    asks: (flags & StatusFlag.ASKS) !== 0,
    forcesRecovery: (flags & StatusFlag.FORCES_RECOVERY) !== 0,
    inTerm: (flags & StatusFlag.IN_TERM) !== 0,
    sawBeginning: (flags & StatusFlag.BEGINNING) !== 0,
    answered: fields.u32(),
    stateId: fields.fingerprint(),
    point: readPoint(fields),
    seen: readTerm(fields),
    voters: fields.list(4, () => fields.u32()),
    isDurable: (flags & StatusFlag.DURABLE) !== 0,
    votersMayChange: (flags & StatusFlag.CHANGING) !== 0,
    ...readDirectoryIdsAndRoot(fields),
    directoryId: readReplicaId(fields),
    promised: readTerm(fields),
    supportedLevel: flags >>> LEVEL_SHIFT,
    ...(heldBack > 0 && { heldBack }),
    ...((flags & StatusFlag.COMMITTED) !== 0 && { isCommitted: true }),
    ...((flags & StatusFlag.HAS_TRANSFER) !== 0 && { hasTransfer: true }),
    isUnused: (flags & StatusFlag.UNUSED) !== 0,
    hasRestarted: (flags & StatusFlag.RESTARTED) !== 0,
    isTakeover: (flags & StatusFlag.TAKEOVER) !== 0,
    isRecovering: (flags & StatusFlag.RECOVERING) !== 0,
    isBecomingDurable: (flags & StatusFlag.BECOMING_DURABLE) !== 0,
    isDamaged: (flags & StatusFlag.DAMAGED) !== 0,
    hasUnreadState: (flags & StatusFlag.UNREAD_STATE) !== 0,
    wasDurable: (flags & StatusFlag.WAS_DURABLE) !== 0,
    isInSync: (flags & StatusFlag.IN_SYNC) !== 0,
    details: fields.isWhole ? undefined : readDetails(fields),
  }
}

/** Older releases drop a report with more fields, but ignore a directory that no replica has. */
function rootAsDirectoryId({ root = NO_FINGERPRINT }: StatusReport): readonly ReplicaId[] {
  return sameFingerprint(root, NO_FINGERPRINT) ? [] : [{ nodeId: 0, pid: root[0], incarnation: root[1] }]
}

function readDirectoryIdsAndRoot(fields: FieldReader): Pick<StatusReport, 'directoryIds' | 'root'> {
  const directoryIds = fields.list(REPLICA_ID_BYTES, () => readReplicaId(fields))
  const last = directoryIds.at(-1)
  return last?.nodeId === 0
    ? { directoryIds: directoryIds.slice(0, -1), root: [last.pid, last.incarnation] }
    : { directoryIds }
}

function readDetails(fields: FieldReader): StatusDetails {
  const details = {
    level: fields.u32(),
    restoredAt: fields.u53(),
    root: fields.fingerprint(),
    written: readTerm(fields),
  }
  const isUnreadable = fields.u32() !== 0
  const bound = { term: readTerm(fields), length: fields.u53() }
  return { ...details, unreadable: isUnreadable ? bound : undefined }
}
