// The 3.x wire format: the packed messages of the single-ring protocol as corosync 3 sends them (spec: totem 2).
// Converts between datagrams in either byte order and the records of generation.ts. A processor is its 32-bit node id
// here, so handles, reps and node ids are the same number, compared unsigned. Does not interpret messages. The residue
// that C nodes leave in `target nodeid` is kept, so that decoding and re-encoding yields the same bytes.

import { HOST_LITTLE_ENDIAN, readS32, readU32, readU64, writeU32, writeU64 } from './cursor.js'
import {
  type CommitToken,
  createCommitEntry,
  type GenerationBehaviour,
  type HeaderReject,
  type Join,
  type McastHeader,
  type MergeDetect,
  type MessageHeader,
  MessageType,
  type MessageTypeCode,
  type OrfToken,
  PROCESSOR_COUNT_MAX,
  Probe,
  type Processor,
  QUERY_MARK,
  RETRANSMIT_ENTRIES_MAX,
  type RingId,
  type TokenHoldCancel,
  type WireGeneration,
} from './generation.js'
import { readNotes, writeNotes } from './join-notes.js'
import { readRunIdOfLeave, writeRunIdOfLeave } from './run-id.js'

// Common header. The magic's two bytes, as read, tell the sender's byte order.
//
//   0        2   3    4    5             9             13
//   | magic  |ver|type|enc | nodeid      | target      |
//   | c070   | 3 |    |    | u32         | u32         |
const MAGIC_HIGH = 0xc0
const MAGIC_LOW = 0x70
const VERSION = 3
const HDR_VERSION = 2
const HDR_TYPE = 3
const HDR_ENCAPSULATED = 4
const HDR_NODEID = 5
const HDR_TARGET = 9
const HDR_LENGTH = 13

/**
 * The target node id of a message, which only knet sets and reads. 0 means all nodes, or that the datagram is too
 * short.
 */
export function targetOf(buf: Uint8Array, off: number, len: number): number {
  return len < HDR_LENGTH ? 0 : readU32(buf, off + HDR_TARGET, buf[off] === MAGIC_LOW)
}

export function isToken(buf: Uint8Array, off: number): boolean {
  return buf[off + HDR_TYPE] === MessageType.orfToken
}

/** Sets `repeatedBy` of an encoded token to 0. */
export function clearRepeatedBy(buf: Uint8Array, off: number): void {
  buf[off + HDR_ENCAPSULATED] = 0
}

export function writeTarget(buf: Uint8Array, off: number, nodeId: number): void {
  writeU32(buf, off + HDR_TARGET, nodeId, buf[off] === MAGIC_LOW)
}

// The byte layout of a ring id, which has no padding:  0 rep u32 | 4 seq u64 | 12
const RING_SEQ = 4
const RING_LENGTH = 12

// orf_token (0):
//   13    17          21    25         29        41        45    49            53       57
//   | seq | token_seq | aru | aru_addr | ring id | backlog | fcc | retrans_flg | n rtr  | n x ( ring id | seq u32 )
const TOKEN_SEQ = 13
const TOKEN_TOKEN_SEQ = 17
const TOKEN_ARU = 21
const TOKEN_ARU_ADDR = 25
const TOKEN_RING = 29
const TOKEN_BACKLOG = 41
const TOKEN_FCC = 45
const TOKEN_RETRANS_FLAG = 49
const TOKEN_RTR_ENTRIES = 53
const TOKEN_RTR_LIST = 57
const RTR_SEQ = RING_LENGTH
const RTR_LENGTH = 16

// mcast (1):
//   13            17    21           25        37        41          45
//   | system_from | seq | this_seqno | ring id | node_id | guarantee | payload
const MCAST_SYSTEM_FROM = 13
const MCAST_SEQ = 17
const MCAST_THIS_SEQNO = 21
const MCAST_RING = 25
const MCAST_NODE_ID = 37
const MCAST_GUARANTEE = 41
export const MCAST_LENGTH = 45

/** Sets the fields with which a multicast describes a part of a forwarded frame, in the packet's own byte order. */
export function writePartFields(buf: Uint8Array, off: number, nodeIdField: number, guarantee: number): void {
  writeU32(buf, off + MCAST_NODE_ID, nodeIdField, buf[off] === MAGIC_LOW)
  writeU32(buf, off + MCAST_GUARANTEE, guarantee, buf[off] === MAGIC_LOW)
}

// The byte layout of memb_merge_detect (type 2), after the header:  13 system_from | 17 ring id | 29
const MERGE_SYSTEM_FROM = 13
const MERGE_RING = 17
export const MERGE_LENGTH = 29

// memb_join (3); a leave has header nodeid 0:
//   13            17       21       25         33
//   | system_from | n proc | m fail | ring_seq | n x u32 | m x u32 | notes (join-notes.ts), or a run id (run-id.ts)
//   | u32         | u32    | u32    | u64      |
const JOIN_SYSTEM_FROM = 13
const JOIN_PROC_ENTRIES = 17
const JOIN_FAILED_ENTRIES = 21
const JOIN_RING_SEQ = 25
const JOIN_LISTS = 33

/** The sender of a join or merge detect, with which a node announces itself; 0 for any other datagram. */
export function announcerOf(buf: Uint8Array, off: number, len: number): number {
  const type = buf[off + HDR_TYPE]
  if ((type !== MessageType.join && type !== MessageType.mergeDetect) || len < MERGE_LENGTH) return 0
  const little = buf[off] === MAGIC_LOW
  const isTotem = buf[little ? off + 1 : off] === MAGIC_HIGH && buf[little ? off : off + 1] === MAGIC_LOW
  // A probe is a merge detect too, and its system_from may name the node that it is about.
  return isTotem ? readU32(buf, off + (type === MessageType.join ? JOIN_SYSTEM_FROM : HDR_NODEID), little) : 0
}

// memb_commit_token (4):
//   13          17        29            33           37          41
//   | token_seq | ring id | retrans_flg | memb_index | n members | n x u32 | n x ( ring id | aru | high_delv |
//     received )
const COMMIT_TOKEN_SEQ = 13
const COMMIT_RING = 17
const COMMIT_RETRANS_FLAG = 29
const COMMIT_MEMB_INDEX = 33
const COMMIT_ENTRIES = 37
const COMMIT_LISTS = 41
const ENTRY_ARU = RING_LENGTH
const ENTRY_HIGH_DELIVERED = 16
const ENTRY_RECEIVED_FLAG = 20
const ENTRY_LENGTH = 24

// The byte layout of token_hold_cancel (type 5), after the header:  13 ring id | 25
const CANCEL_RING = 13
const CANCEL_LENGTH = 25

const PROBES = Object.values(Probe)
const NODE_ID_LENGTH = 4
/**
 * The invalid node id. In a join's header it marks a leave message; in any other field that names a processor, it makes
 * the message malformed.
 */
const NOBODY = 0

export interface Generation3Options {
  /** The byte order of written messages. Defaults to the host's; tests override it. */
  littleEndian?: boolean
}

export function createGeneration3(options: Generation3Options = {}): WireGeneration {
  return new Generation3(options.littleEndian ?? HOST_LITTLE_ENDIAN)
}

const BEHAVIOUR: GenerationBehaviour = {
  ignoresRefusals: true,
  headersPerFrame: 2,
  hasTrailingBytes: false,
  hasNotes: true,
}

class Generation3 implements WireGeneration {
  readonly name = '3'
  readonly behaviour = BEHAVIOUR
  readonly littleEndian: boolean
  readonly mcastHeaderLength = MCAST_LENGTH
  readonly mergeDetectLength = MERGE_LENGTH
  readonly maxTokenLength = TOKEN_RTR_LIST + RETRANSMIT_ENTRIES_MAX * RTR_LENGTH
  readonly header: MessageHeader = {
    type: MessageType.orfToken,
    encapsulated: 0,
    nodeId: 0,
    targetNodeId: 0,
    foreign: false,
  }
  /** The byte order of the datagram last opened. */
  #little = true

  constructor(littleEndian: boolean) {
    this.littleEndian = littleEndian
  }

  compare(a: Processor, b: Processor): number {
    return a - b
  }

  processorOf(rep: number): Processor {
    return rep
  }

  repOf(processor: Processor): number {
    return processor
  }

  nodeIdOf(processor: Processor): number {
    return processor
  }

  processorOfNode(nodeId: number): Processor {
    return nodeId
  }

  addressOf(): undefined {
    return undefined
  }

  ringAddressOf(): undefined {
    return undefined
  }

  learn(): void {}

  guessSender(buf: Uint8Array, off: number): string {
    const first = buf[off]!
    const second = buf[off + 1]!
    if (first === 0xff && second === 0xff) return 'Corosync 2.2'
    if (first === 0xfe && second === 0xfe) return 'Corosync 2.3+'
    if (first === 1) return 'unencrypted Kronosnet'
    if (first <= 5) return 'unencrypted Corosync 2.0/2.1/1.x/OpenAIS'
    return 'encrypted Kronosnet/Corosync 2.0/2.1/1.x/OpenAIS or unknown'
  }

  open(buf: Uint8Array, off: number, len: number): MessageTypeCode | HeaderReject {
    if (len < HDR_LENGTH) return 'short'
    const first = buf[off]!
    const second = buf[off + 1]!
    let little: boolean
    if (first === MAGIC_LOW && second === MAGIC_HIGH) little = true
    else if (first === MAGIC_HIGH && second === MAGIC_LOW) little = false
    else return 'magic'
    if (buf[off + HDR_VERSION] !== VERSION) return 'version'
    const type = buf[off + HDR_TYPE]!
    if (type > MessageType.tokenHoldCancel) return 'type'
    this.#little = little
    const header = this.header
    header.type = type as MessageTypeCode
    header.encapsulated = buf[off + HDR_ENCAPSULATED]!
    header.nodeId = readU32(buf, off + HDR_NODEID, little)
    header.targetNodeId = readU32(buf, off + HDR_TARGET, little)
    header.foreign = little !== this.littleEndian
    return type as MessageTypeCode
  }

  readToken(buf: Uint8Array, off: number, len: number, into: OrfToken): boolean {
    if (len < TOKEN_RTR_LIST) return false
    const little = this.#little
    const count = readU32(buf, off + TOKEN_RTR_ENTRIES, little)
    if (count > RETRANSMIT_ENTRIES_MAX || len < TOKEN_RTR_LIST + count * RTR_LENGTH) return false
    into.nodeId = this.header.nodeId
    into.targetNodeId = this.header.targetNodeId
    into.repeatedBy = this.header.encapsulated
    into.seq = readU32(buf, off + TOKEN_SEQ, little)
    into.tokenSeq = readU32(buf, off + TOKEN_TOKEN_SEQ, little)
    into.aru = readU32(buf, off + TOKEN_ARU, little)
    into.aruAddr = readU32(buf, off + TOKEN_ARU_ADDR, little)
    if (!readRing(buf, off + TOKEN_RING, little, into.ring)) return false
    into.backlog = readU32(buf, off + TOKEN_BACKLOG, little)
    into.fcc = readU32(buf, off + TOKEN_FCC, little)
    into.retransFlag = readS32(buf, off + TOKEN_RETRANS_FLAG, little)
    into.retransmitCount = count
    let at = off + TOKEN_RTR_LIST
    for (let i = 0; i < count; i++) {
      if (!readRing(buf, at, little, into.retransmitRings[i]!)) return false
      into.retransmitSeqs[i] = readU32(buf, at + RTR_SEQ, little)
      at += RTR_LENGTH
    }
    return true
  }

  readMcast(buf: Uint8Array, off: number, len: number, into: McastHeader): boolean {
    if (len < MCAST_LENGTH) return false
    const little = this.#little
    into.encapsulated = this.header.encapsulated
    into.nodeId = this.header.nodeId
    into.targetNodeId = this.header.targetNodeId
    into.systemFrom = readU32(buf, off + MCAST_SYSTEM_FROM, little)
    into.seq = readU32(buf, off + MCAST_SEQ, little)
    into.thisSeqno = readS32(buf, off + MCAST_THIS_SEQNO, little)
    into.nodeIdField = readU32(buf, off + MCAST_NODE_ID, little)
    into.guarantee = readS32(buf, off + MCAST_GUARANTEE, little)
    if (into.nodeId === NOBODY || into.systemFrom === NOBODY) return false
    return readRing(buf, off + MCAST_RING, little, into.ring)
  }

  mcastLength(_buf: Uint8Array, _off: number, len: number): number {
    return len
  }

  readMergeDetect(buf: Uint8Array, off: number, len: number, into: MergeDetect): boolean {
    if (len < MERGE_LENGTH) return false
    into.nodeId = this.header.nodeId
    into.targetNodeId = this.header.targetNodeId
    into.systemFrom = readU32(buf, off + MERGE_SYSTEM_FROM, this.#little)
    into.probe = PROBES.find(probe => probe === this.header.encapsulated)
    if (into.probe === Probe.directMessage) into.values = undefined
    else if (into.probe !== undefined)
      into.values = readValues(buf, off + MERGE_LENGTH, len - MERGE_LENGTH, this.#little)
    if (into.systemFrom === NOBODY) return false
    return readRing(buf, off + MERGE_RING, this.#little, into.ring)
  }

  readJoin(buf: Uint8Array, off: number, len: number, into: Join): boolean {
    if (len < JOIN_LISTS) return false
    const little = this.#little
    const procs = readU32(buf, off + JOIN_PROC_ENTRIES, little)
    const failed = readU32(buf, off + JOIN_FAILED_ENTRIES, little)
    if (procs > PROCESSOR_COUNT_MAX || failed > PROCESSOR_COUNT_MAX || len < this.joinLength(procs, failed))
      return false
    const ringSeq = readU64(buf, off + JOIN_RING_SEQ, little)
    if (ringSeq < 0) return false
    into.nodeId = this.header.nodeId
    into.targetNodeId = this.header.targetNodeId
    into.systemFrom = readU32(buf, off + JOIN_SYSTEM_FROM, little)
    if (into.systemFrom === NOBODY) return false
    into.leave = this.header.nodeId === NOBODY
    into.ringSeq = ringSeq
    const failedAt = off + JOIN_LISTS + procs * NODE_ID_LENGTH
    if (!readNodeIds(buf, off + JOIN_LISTS, procs, little, into.procList)) return false
    const listsEnd = this.joinLength(procs, failed)
    into.notes = readNotes(into.procList, buf, off + listsEnd, len - listsEnd, little)
    into.runId = into.leave ? readRunIdOfLeave(buf, off + listsEnd, len - listsEnd, little) : undefined
    return readNodeIds(buf, failedAt, failed, little, into.failedList)
  }

  readCommitToken(buf: Uint8Array, off: number, len: number, into: CommitToken): boolean {
    if (len < COMMIT_LISTS) return false
    const little = this.#little
    const count = readU32(buf, off + COMMIT_ENTRIES, little)
    if (count > PROCESSOR_COUNT_MAX || len < this.commitTokenLength(count)) return false
    const index = readU32(buf, off + COMMIT_MEMB_INDEX, little)
    if (index > count) return false
    into.nodeId = this.header.nodeId
    into.targetNodeId = this.header.targetNodeId
    into.partReaders = this.header.encapsulated
    into.tokenSeq = readU32(buf, off + COMMIT_TOKEN_SEQ, little)
    if (!readRing(buf, off + COMMIT_RING, little, into.ring)) return false
    into.retransFlag = readS32(buf, off + COMMIT_RETRANS_FLAG, little)
    into.memberIndex = index
    if (!readNodeIds(buf, off + COMMIT_LISTS, count, little, into.members)) return false
    const entries = into.entries
    while (entries.length < count) entries.push(createCommitEntry())
    entries.length = count
    let at = off + COMMIT_LISTS + count * NODE_ID_LENGTH
    for (let i = 0; i < count; i++) {
      const entry = entries[i]!
      if (!readRing(buf, at, little, entry.ring)) return false
      entry.aru = readU32(buf, at + ENTRY_ARU, little)
      entry.highDelivered = readU32(buf, at + ENTRY_HIGH_DELIVERED, little)
      entry.receivedFlag = readU32(buf, at + ENTRY_RECEIVED_FLAG, little)
      at += ENTRY_LENGTH
    }
    return true
  }

  readTokenHoldCancel(buf: Uint8Array, off: number, len: number, into: TokenHoldCancel): boolean {
    if (len < CANCEL_LENGTH) return false
    into.nodeId = this.header.nodeId
    into.targetNodeId = this.header.targetNodeId
    return readRing(buf, off + CANCEL_RING, this.#little, into.ring)
  }

  writeToken(token: OrfToken, buf: Uint8Array, off: number): number {
    const little = this.littleEndian
    const count = token.retransmitCount
    writeHeader(buf, off, MessageType.orfToken, token.repeatedBy, token.nodeId, token.targetNodeId, little)
    writeU32(buf, off + TOKEN_SEQ, token.seq, little)
    writeU32(buf, off + TOKEN_TOKEN_SEQ, token.tokenSeq, little)
    writeU32(buf, off + TOKEN_ARU, token.aru, little)
    writeU32(buf, off + TOKEN_ARU_ADDR, token.aruAddr, little)
    writeRing(buf, off + TOKEN_RING, token.ring, little)
    writeU32(buf, off + TOKEN_BACKLOG, token.backlog, little)
    writeU32(buf, off + TOKEN_FCC, token.fcc, little)
    writeU32(buf, off + TOKEN_RETRANS_FLAG, token.retransFlag, little)
    writeU32(buf, off + TOKEN_RTR_ENTRIES, count, little)
    let at = off + TOKEN_RTR_LIST
    for (let i = 0; i < count; i++) {
      writeRing(buf, at, token.retransmitRings[i]!, little)
      writeU32(buf, at + RTR_SEQ, token.retransmitSeqs[i]!, little)
      at += RTR_LENGTH
    }
    return at - off
  }

  writeMcast(mcast: McastHeader, buf: Uint8Array, off: number): number {
    const little = this.littleEndian
    writeHeader(buf, off, MessageType.mcast, mcast.encapsulated, mcast.nodeId, mcast.targetNodeId, little)
    writeU32(buf, off + MCAST_SYSTEM_FROM, mcast.systemFrom, little)
    writeU32(buf, off + MCAST_SEQ, mcast.seq, little)
    writeU32(buf, off + MCAST_THIS_SEQNO, mcast.thisSeqno, little)
    writeRing(buf, off + MCAST_RING, mcast.ring, little)
    writeU32(buf, off + MCAST_NODE_ID, mcast.nodeIdField, little)
    writeU32(buf, off + MCAST_GUARANTEE, mcast.guarantee, little)
    return MCAST_LENGTH
  }

  writeMergeDetect(message: MergeDetect, buf: Uint8Array, off: number): number {
    const little = this.littleEndian
    const mark = message.isQuery ? QUERY_MARK : (message.probe ?? 0)
    writeHeader(buf, off, MessageType.mergeDetect, mark, message.nodeId, message.targetNodeId, little)
    writeU32(buf, off + MERGE_SYSTEM_FROM, message.systemFrom, little)
    writeRing(buf, off + MERGE_RING, message.ring, little)
    if (message.values === undefined) return MERGE_LENGTH
    return writeNodeIds(buf, off + MERGE_LENGTH, message.values, little) - off
  }

  /**
   * Writes a join. A leave message gets node id 0 in its header regardless of `join.nodeId`, because receivers
   * recognise it only by that.
   */
  writeJoin(join: Join, buf: Uint8Array, off: number): number {
    const little = this.littleEndian
    const mark = join.answersQueries ? QUERY_MARK : 0
    writeHeader(buf, off, MessageType.join, mark, join.leave ? NOBODY : join.nodeId, join.targetNodeId, little)
    writeU32(buf, off + JOIN_SYSTEM_FROM, join.systemFrom, little)
    writeU32(buf, off + JOIN_PROC_ENTRIES, join.procList.length, little)
    writeU32(buf, off + JOIN_FAILED_ENTRIES, join.failedList.length, little)
    writeU64(buf, off + JOIN_RING_SEQ, join.ringSeq, little)
    const failedAt = writeNodeIds(buf, off + JOIN_LISTS, join.procList, little)
    const end = writeNodeIds(buf, failedAt, join.failedList, little)
    if (join.leave && join.runId !== undefined) return end - off + writeRunIdOfLeave(join.runId, buf, end, little)
    return end - off + (join.notes === undefined ? 0 : writeNotes(join.notes, join.procList, buf, end, little))
  }

  writeCommitToken(token: CommitToken, buf: Uint8Array, off: number): number {
    const little = this.littleEndian
    writeHeader(buf, off, MessageType.commitToken, token.partReaders, token.nodeId, token.targetNodeId, little)
    writeU32(buf, off + COMMIT_TOKEN_SEQ, token.tokenSeq, little)
    writeRing(buf, off + COMMIT_RING, token.ring, little)
    writeU32(buf, off + COMMIT_RETRANS_FLAG, token.retransFlag, little)
    writeU32(buf, off + COMMIT_MEMB_INDEX, token.memberIndex, little)
    writeU32(buf, off + COMMIT_ENTRIES, token.members.length, little)
    let at = writeNodeIds(buf, off + COMMIT_LISTS, token.members, little)
    for (let i = 0; i < token.members.length; i++) {
      const entry = token.entries[i]!
      writeRing(buf, at, entry.ring, little)
      writeU32(buf, at + ENTRY_ARU, entry.aru, little)
      writeU32(buf, at + ENTRY_HIGH_DELIVERED, entry.highDelivered, little)
      writeU32(buf, at + ENTRY_RECEIVED_FLAG, entry.receivedFlag, little)
      at += ENTRY_LENGTH
    }
    return at - off
  }

  writeTokenHoldCancel(message: TokenHoldCancel, buf: Uint8Array, off: number): number {
    const little = this.littleEndian
    writeHeader(buf, off, MessageType.tokenHoldCancel, 0, message.nodeId, message.targetNodeId, little)
    writeRing(buf, off + CANCEL_RING, message.ring, little)
    return CANCEL_LENGTH
  }

  joinLength(procs: number, failed: number): number {
    return JOIN_LISTS + (procs + failed) * NODE_ID_LENGTH
  }

  commitTokenLength(members: number): number {
    return COMMIT_LISTS + members * (NODE_ID_LENGTH + ENTRY_LENGTH)
  }
}

/** Reads a ring id. Returns false if its sequence number is too large (see readU64). */
function readRing(buf: Uint8Array, off: number, little: boolean, into: RingId): boolean {
  into.rep = readU32(buf, off, little)
  const seq = readU64(buf, off + RING_SEQ, little)
  if (seq < 0) return false
  into.seq = seq
  return true
}

function writeRing(buf: Uint8Array, off: number, ring: RingId, little: boolean): void {
  writeU32(buf, off, ring.rep, little)
  writeU64(buf, off + RING_SEQ, ring.seq, little)
}

function writeHeader(
  buf: Uint8Array,
  off: number,
  type: MessageTypeCode,
  encapsulated: number,
  nodeId: number,
  targetNodeId: number,
  little: boolean,
): void {
  buf[off] = little ? MAGIC_LOW : MAGIC_HIGH
  buf[off + 1] = little ? MAGIC_HIGH : MAGIC_LOW
  buf[off + HDR_VERSION] = VERSION
  buf[off + HDR_TYPE] = type
  buf[off + HDR_ENCAPSULATED] = encapsulated
  writeU32(buf, off + HDR_NODEID, nodeId, little)
  writeU32(buf, off + HDR_TARGET, targetNodeId, little)
}

/** Returns false if the list contains the invalid node id 0. */
function readNodeIds(buf: Uint8Array, off: number, count: number, little: boolean, into: Processor[]): boolean {
  into.length = count
  for (let i = 0; i < count; i++) {
    const id = readU32(buf, off + i * NODE_ID_LENGTH, little)
    if (id === NOBODY) return false
    into[i] = id
  }
  return true
}

/** Reads the values behind a probe, at most two for each possible processor. */
function readValues(buf: Uint8Array, off: number, len: number, little: boolean): number[] | undefined {
  const length = Math.min(Math.floor(len / NODE_ID_LENGTH), 2 * PROCESSOR_COUNT_MAX)
  if (length === 0) return undefined
  const values: number[] = []
  for (let i = 0; i < length; i++) values.push(readU32(buf, off + i * NODE_ID_LENGTH, little))
  return values
}

function writeNodeIds(buf: Uint8Array, off: number, ids: readonly Processor[], little: boolean): number {
  for (let i = 0; i < ids.length; i++) writeU32(buf, off + i * NODE_ID_LENGTH, ids[i]!, little)
  return off + ids.length * NODE_ID_LENGTH
}
