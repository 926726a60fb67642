// The wire formats of corosync 1.4 and 2.4: the packed messages of the single-ring protocol (spec: legacy 2 to 5). They
// differ only in the processor name, which has one more byte in 2.4. Converts between datagrams in either byte order,
// without their security envelope, and the records of generation.ts. Does not interpret messages or know which
// redundant ring carried them.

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
  type Processor,
  QUERY_MARK,
  RETRANSMIT_ENTRIES_MAX,
  type RingId,
  type TokenHoldCancel,
  type WireGeneration,
} from './generation.js'
import { guessGeneration } from './guess-generation.js'
import { LEGACY_BEHAVIOUR, type LegacyName } from './legacy-behaviour.js'
import { ADDRESS_BLOCK_LENGTH, LegacyNames, PROCESSOR_BLOCKS_LENGTH } from './legacy-names.js'
import { packetLength } from './pg.js'

// Common header. The detector's two bytes, as read, tell the sender's byte order.
//
//   0      1     2            4          8
//   | type | enc | ff22 u16   | nodeid   |
const HDR_ENCAPSULATED = 1
const HDR_DETECTOR = 2
const HDR_NODEID = 4
const HDR_LENGTH = 8
const DETECTOR_HIGH = 0xff
const DETECTOR_LOW = 0x22

// The byte layout of a ring id:  0 address block of the representative | 22 seq u64 | 30
const RING_SEQ = ADDRESS_BLOCK_LENGTH
const RING_LENGTH = 30

// orf_token (0):
//   8     12          16    20         24        54        58    62            66       70
//   | seq | token_seq | aru | aru_addr | ring id | backlog | fcc | retrans_flg | n rtr  | n x ( ring id | seq u32 )
const TOKEN_SEQ = 8
const TOKEN_TOKEN_SEQ = 12
const TOKEN_ARU = 16
const TOKEN_ARU_ADDR = 20
const TOKEN_RING = 24
const TOKEN_BACKLOG = 54
const TOKEN_FCC = 58
const TOKEN_RETRANS_FLAG = 62
const TOKEN_RTR_ENTRIES = 66
const TOKEN_RTR_LIST = 70
const RTR_SEQ = RING_LENGTH
const RTR_LENGTH = 34

// The next three begin with the name of the sender; the rest counts from behind that name:
//   mcast (1):              0 seq u32 | 4 this_seqno | 8 ring id | 38 node_id | 42 guarantee | 46 payload
//   memb_merge_detect (2):  0 ring id | 30, or target node id u32 | 34
//   memb_join (3):          0 n proc u32 | 4 m fail u32 | 8 ring_seq u64 | 16 n names | m names
const SYSTEM_FROM = HDR_LENGTH
const MCAST_THIS_SEQNO = 4
const MCAST_RING = 8
const MCAST_NODE_ID = 38
const MCAST_GUARANTEE = 42
const MCAST_REST = 46
/**
 * The offset of the optional target node id in a merge detect. Legacy headers have no target field, so it is appended
 * to the message. C nodes accept the longer message and ignore the extra bytes (spec: totem 2.9).
 */
const MERGE_TARGET = RING_LENGTH
const MERGE_TARGET_LENGTH = 4
const JOIN_FAILED_ENTRIES = 4
const JOIN_RING_SEQ = 8
const JOIN_REST = 16

// memb_commit_token (4):
//   8           12        42            46           50          54
//   | token_seq | ring id | retrans_flg | memb_index | n members | n names | n x ( ring id | aru | high_delv |
//     received )
const COMMIT_TOKEN_SEQ = 8
const COMMIT_RING = 12
const COMMIT_RETRANS_FLAG = 42
const COMMIT_MEMB_INDEX = 46
const COMMIT_ENTRIES = 50
const COMMIT_LISTS = 54
const ENTRY_ARU = RING_LENGTH
const ENTRY_HIGH_DELIVERED = 34
const ENTRY_RECEIVED_FLAG = 38
const ENTRY_LENGTH = 42

// The byte layout of token_hold_cancel (type 5), after the header:  8 ring id | 38
const CANCEL_RING = 8
const CANCEL_LENGTH = 38

const WRAPPER = 1
/** The address count that precedes the two address blocks of a processor name in 2.4. */
const ADDRESS_COUNT = 2

export interface LegacyGenerationOptions {
  readonly name: LegacyName
  readonly nodeId: number
  /** This node's addresses on ring 0 and, if there is one, on ring 1: 4 or 16 bytes in network order. */
  readonly own: readonly Uint8Array[]
  /** The byte order of written messages. Defaults to the host's; tests override it. */
  readonly littleEndian?: boolean
}

export function createLegacyGeneration(options: LegacyGenerationOptions): WireGeneration {
  return new LegacyGeneration(options)
}

class LegacyGeneration implements WireGeneration {
  readonly name: LegacyName
  readonly behaviour: GenerationBehaviour
  readonly littleEndian: boolean
  readonly mcastHeaderLength: number
  readonly mergeDetectLength: number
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
  readonly #names: LegacyNames
  /** The length in bytes of a processor's name, and of the address count that precedes its addresses. */
  readonly #nameLength: number
  readonly #countLength: number
  /** The offset of the fields that follow the sender's name. */
  readonly #rest: number

  constructor({ name, nodeId, own, littleEndian = HOST_LITTLE_ENDIAN }: LegacyGenerationOptions) {
    this.name = name
    this.behaviour = LEGACY_BEHAVIOUR[name]
    this.littleEndian = littleEndian
    this.#names = new LegacyNames(littleEndian, nodeId, own)
    this.#countLength = name === '1.4' ? 0 : 1
    this.#nameLength = this.#countLength + PROCESSOR_BLOCKS_LENGTH
    this.#rest = SYSTEM_FROM + this.#nameLength
    this.mcastHeaderLength = this.#rest + MCAST_REST
    this.mergeDetectLength = this.#rest + RING_LENGTH
  }

  compare(a: Processor, b: Processor): number {
    return this.#names.compare(a, b)
  }

  processorOf(rep: number): Processor {
    return this.#names.processorOf(rep)
  }

  repOf(processor: Processor): number {
    return this.#names.repOf(processor)
  }

  nodeIdOf(processor: Processor): number {
    return this.#names.nodeIdOf(processor)
  }

  processorOfNode(nodeId: number): Processor {
    return this.#names.processorOfNode(nodeId)
  }

  addressOf(processor: Processor, ring: 0 | 1): Uint8Array | undefined {
    return this.#names.addressOf(processor, ring)
  }

  ringAddressOf(nodeId: number): Uint8Array | undefined {
    return this.#names.ringAddressOf(nodeId)
  }

  learn(nodeId: number, addresses: readonly Uint8Array[]): void {
    this.#names.learn(nodeId, addresses)
  }

  setSecondAddress(nodeId: number, address: Uint8Array): void {
    this.#names.setSecondAddress(nodeId, address)
  }

  isJoinOfOwnAddress(buf: Uint8Array, off: number, len: number): boolean {
    if (len < this.joinLength(0, 0) || buf[off] !== MessageType.join) return false
    return this.#names.hasOwnAddress(buf, off + SYSTEM_FROM + this.#countLength)
  }

  hold(processors: readonly Processor[], rings: readonly RingId[], settled: boolean): void {
    this.#names.hold(processors, rings, settled)
  }

  guessSender(buf: Uint8Array, off: number): string {
    return `Corosync ${guessGeneration(buf, off, HDR_LENGTH) ?? 'with encryption'}`
  }

  /** Ring tests (types 6 and 7) are handled by the redundant ring layer; here they are rejected as an invalid type. */
  open(buf: Uint8Array, off: number, len: number): MessageTypeCode | HeaderReject {
    if (len < HDR_LENGTH) return 'short'
    const first = buf[off + HDR_DETECTOR]!
    const second = buf[off + HDR_DETECTOR + 1]!
    let little: boolean
    if (first === DETECTOR_LOW && second === DETECTOR_HIGH) little = true
    else if (first === DETECTOR_HIGH && second === DETECTOR_LOW) little = false
    else return 'magic'
    const type = buf[off]!
    if (type > MessageType.tokenHoldCancel) return 'type'
    this.#names.beginMessage()
    this.#little = little
    const header = this.header
    header.type = type as MessageTypeCode
    header.encapsulated = buf[off + HDR_ENCAPSULATED]!
    header.nodeId = readU32(buf, off + HDR_NODEID, little)
    header.foreign = little !== this.littleEndian
    return type as MessageTypeCode
  }

  readToken(buf: Uint8Array, off: number, len: number, into: OrfToken): boolean {
    if (len < TOKEN_RTR_LIST) return false
    const little = this.#little
    const count = readU32(buf, off + TOKEN_RTR_ENTRIES, little)
    if (count > RETRANSMIT_ENTRIES_MAX || len < TOKEN_RTR_LIST + count * RTR_LENGTH) return false
    into.nodeId = this.header.nodeId
    into.targetNodeId = 0
    into.seq = readU32(buf, off + TOKEN_SEQ, little)
    into.tokenSeq = readU32(buf, off + TOKEN_TOKEN_SEQ, little)
    into.aru = readU32(buf, off + TOKEN_ARU, little)
    into.aruAddr = readU32(buf, off + TOKEN_ARU_ADDR, little)
    if (!this.#readRing(buf, off + TOKEN_RING, into.ring)) return false
    into.backlog = readU32(buf, off + TOKEN_BACKLOG, little)
    into.fcc = readU32(buf, off + TOKEN_FCC, little)
    into.retransFlag = readS32(buf, off + TOKEN_RETRANS_FLAG, little)
    into.retransmitCount = count
    let at = off + TOKEN_RTR_LIST
    for (let i = 0; i < count; i++) {
      if (!this.#readRing(buf, at, into.retransmitRings[i]!)) return false
      into.retransmitSeqs[i] = readU32(buf, at + RTR_SEQ, little)
      at += RTR_LENGTH
    }
    return true
  }

  readMcast(buf: Uint8Array, off: number, len: number, into: McastHeader): boolean {
    if (len < this.mcastHeaderLength) return false
    const little = this.#little
    const rest = off + this.#rest
    into.encapsulated = this.header.encapsulated
    into.nodeId = this.header.nodeId
    into.targetNodeId = 0
    into.seq = readU32(buf, rest, little)
    into.thisSeqno = readS32(buf, rest + MCAST_THIS_SEQNO, little)
    into.nodeIdField = readU32(buf, rest + MCAST_NODE_ID, little)
    into.guarantee = readS32(buf, rest + MCAST_GUARANTEE, little)
    into.systemFrom = this.#readName(buf, off + SYSTEM_FROM, false)
    return into.systemFrom !== 0 && into.nodeId !== 0 && this.#readRing(buf, rest + MCAST_RING, into.ring)
  }

  /**
   * Returns a multicast's length without trailing bytes. In 1.4, a frame that ends in a fragment may be longer than its
   * contents, and packet security adds bytes to forwarded messages (spec: legacy 7, 11.5).
   */
  mcastLength(buf: Uint8Array, off: number, len: number): number {
    const header = this.mcastHeaderLength
    let packet = header
    let little = this.#little
    if (buf[off + HDR_ENCAPSULATED] === WRAPPER) {
      packet += header
      if (packet > len) return len
      little = buf[off + header + HDR_DETECTOR] === DETECTOR_LOW
    }
    const length = packetLength(buf, off + packet, len - packet, little)
    return length < 0 ? len : packet + length
  }

  readMergeDetect(buf: Uint8Array, off: number, len: number, into: MergeDetect): boolean {
    if (len < this.#rest + RING_LENGTH) return false
    const hasTarget = len === this.#rest + RING_LENGTH + MERGE_TARGET_LENGTH
    into.nodeId = this.header.nodeId
    into.targetNodeId = hasTarget ? readU32(buf, off + this.#rest + MERGE_TARGET, this.#little) : 0
    into.systemFrom = this.#readName(buf, off + SYSTEM_FROM, false)
    return into.systemFrom !== 0 && into.nodeId !== 0 && this.#readRing(buf, off + this.#rest, into.ring)
  }

  readJoin(buf: Uint8Array, off: number, len: number, into: Join): boolean {
    if (len < this.#rest + JOIN_REST) return false
    const little = this.#little
    const rest = off + this.#rest
    const procs = readU32(buf, rest, little)
    const failed = readU32(buf, rest + JOIN_FAILED_ENTRIES, little)
    if (procs > PROCESSOR_COUNT_MAX || failed > PROCESSOR_COUNT_MAX || len < this.joinLength(procs, failed))
      return false
    const ringSeq = readU64(buf, rest + JOIN_RING_SEQ, little)
    if (ringSeq < 0) return false
    into.nodeId = this.header.nodeId
    into.targetNodeId = 0
    into.leave = readU32(buf, off + SYSTEM_FROM + this.#countLength, little) === 0
    into.ringSeq = ringSeq
    const failedAt = rest + JOIN_REST + procs * this.#nameLength
    if (!this.#readNames(buf, rest + JOIN_REST, procs, into.procList)) return false
    if (!this.#readNames(buf, failedAt, failed, into.failedList)) return false
    // Read the sender last, because only a well-formed join may update what is known about it.
    into.systemFrom = this.#readName(buf, off + SYSTEM_FROM, true)
    return into.systemFrom !== 0
  }

  readCommitToken(buf: Uint8Array, off: number, len: number, into: CommitToken): boolean {
    if (len < COMMIT_LISTS) return false
    const little = this.#little
    const count = readU32(buf, off + COMMIT_ENTRIES, little)
    if (count > PROCESSOR_COUNT_MAX || len < this.commitTokenLength(count)) return false
    const index = readU32(buf, off + COMMIT_MEMB_INDEX, little)
    if (index > count) return false
    into.nodeId = this.header.nodeId
    into.targetNodeId = 0
    into.tokenSeq = readU32(buf, off + COMMIT_TOKEN_SEQ, little)
    if (!this.#readRing(buf, off + COMMIT_RING, into.ring)) return false
    into.retransFlag = readS32(buf, off + COMMIT_RETRANS_FLAG, little)
    into.memberIndex = index
    if (!this.#readNames(buf, off + COMMIT_LISTS, count, into.members)) return false
    const entries = into.entries
    while (entries.length < count) entries.push(createCommitEntry())
    entries.length = count
    let at = off + COMMIT_LISTS + count * this.#nameLength
    for (let i = 0; i < count; i++) {
      const entry = entries[i]!
      if (!this.#readRing(buf, at, entry.ring, true)) return false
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
    into.targetNodeId = 0
    return this.#readRing(buf, off + CANCEL_RING, into.ring)
  }

  writeToken(token: OrfToken, buf: Uint8Array, off: number): number {
    const little = this.littleEndian
    const count = token.retransmitCount
    this.#writeHeader(buf, off, MessageType.orfToken, 0, token.nodeId)
    writeU32(buf, off + TOKEN_SEQ, token.seq, little)
    writeU32(buf, off + TOKEN_TOKEN_SEQ, token.tokenSeq, little)
    writeU32(buf, off + TOKEN_ARU, token.aru, little)
    writeU32(buf, off + TOKEN_ARU_ADDR, token.aruAddr, little)
    this.#writeRing(buf, off + TOKEN_RING, token.ring)
    writeU32(buf, off + TOKEN_BACKLOG, token.backlog, little)
    writeU32(buf, off + TOKEN_FCC, token.fcc, little)
    writeU32(buf, off + TOKEN_RETRANS_FLAG, token.retransFlag, little)
    writeU32(buf, off + TOKEN_RTR_ENTRIES, count, little)
    let at = off + TOKEN_RTR_LIST
    for (let i = 0; i < count; i++) {
      this.#writeRing(buf, at, token.retransmitRings[i]!)
      writeU32(buf, at + RTR_SEQ, token.retransmitSeqs[i]!, little)
      at += RTR_LENGTH
    }
    return at - off
  }

  writeMcast(mcast: McastHeader, buf: Uint8Array, off: number): number {
    const little = this.littleEndian
    const rest = off + this.#rest
    this.#writeHeader(buf, off, MessageType.mcast, mcast.encapsulated, mcast.nodeId)
    this.#writeName(buf, off + SYSTEM_FROM, mcast.systemFrom)
    writeU32(buf, rest, mcast.seq, little)
    writeU32(buf, rest + MCAST_THIS_SEQNO, mcast.thisSeqno, little)
    this.#writeRing(buf, rest + MCAST_RING, mcast.ring)
    writeU32(buf, rest + MCAST_NODE_ID, mcast.nodeIdField, little)
    writeU32(buf, rest + MCAST_GUARANTEE, mcast.guarantee, little)
    return this.mcastHeaderLength
  }

  writeMergeDetect(message: MergeDetect, buf: Uint8Array, off: number): number {
    this.#writeHeader(buf, off, MessageType.mergeDetect, message.isQuery ? QUERY_MARK : 0, message.nodeId)
    this.#writeName(buf, off + SYSTEM_FROM, message.systemFrom)
    this.#writeRing(buf, off + this.#rest, message.ring)
    if (message.targetNodeId === 0) return this.#rest + RING_LENGTH
    writeU32(buf, off + this.#rest + MERGE_TARGET, message.targetNodeId, this.littleEndian)
    return this.#rest + RING_LENGTH + MERGE_TARGET_LENGTH
  }

  /**
   * Writes a join. A leave message gets node id 0 in both the header and the sender's name, regardless of
   * `join.nodeId`; receivers check the name.
   */
  writeJoin(join: Join, buf: Uint8Array, off: number): number {
    const little = this.littleEndian
    const rest = off + this.#rest
    const mark = join.answersQueries ? QUERY_MARK : 0
    this.#writeHeader(buf, off, MessageType.join, mark, join.leave ? 0 : join.nodeId)
    this.#writeName(buf, off + SYSTEM_FROM, join.systemFrom, join.leave)
    writeU32(buf, rest, join.procList.length, little)
    writeU32(buf, rest + JOIN_FAILED_ENTRIES, join.failedList.length, little)
    writeU64(buf, rest + JOIN_RING_SEQ, join.ringSeq, little)
    const failedAt = this.#writeNames(buf, rest + JOIN_REST, join.procList)
    return this.#writeNames(buf, failedAt, join.failedList) - off
  }

  writeCommitToken(token: CommitToken, buf: Uint8Array, off: number): number {
    const little = this.littleEndian
    this.#writeHeader(buf, off, MessageType.commitToken, 0, token.nodeId)
    writeU32(buf, off + COMMIT_TOKEN_SEQ, token.tokenSeq, little)
    this.#writeRing(buf, off + COMMIT_RING, token.ring)
    writeU32(buf, off + COMMIT_RETRANS_FLAG, token.retransFlag, little)
    writeU32(buf, off + COMMIT_MEMB_INDEX, token.memberIndex, little)
    writeU32(buf, off + COMMIT_ENTRIES, token.members.length, little)
    let at = this.#writeNames(buf, off + COMMIT_LISTS, token.members)
    for (let i = 0; i < token.members.length; i++) {
      const entry = token.entries[i]!
      this.#writeRing(buf, at, entry.ring)
      writeU32(buf, at + ENTRY_ARU, entry.aru, little)
      writeU32(buf, at + ENTRY_HIGH_DELIVERED, entry.highDelivered, little)
      writeU32(buf, at + ENTRY_RECEIVED_FLAG, entry.receivedFlag, little)
      at += ENTRY_LENGTH
    }
    return at - off
  }

  writeTokenHoldCancel(message: TokenHoldCancel, buf: Uint8Array, off: number): number {
    this.#writeHeader(buf, off, MessageType.tokenHoldCancel, 0, message.nodeId)
    this.#writeRing(buf, off + CANCEL_RING, message.ring)
    return CANCEL_LENGTH
  }

  joinLength(procs: number, failed: number): number {
    return this.#rest + JOIN_REST + (procs + failed) * this.#nameLength
  }

  commitTokenLength(members: number): number {
    return COMMIT_LISTS + members * (this.#nameLength + ENTRY_LENGTH)
  }

  #writeHeader(buf: Uint8Array, off: number, type: MessageTypeCode, encapsulated: number, nodeId: number): void {
    buf[off] = type
    buf[off + HDR_ENCAPSULATED] = encapsulated
    buf[off + HDR_DETECTOR] = this.littleEndian ? DETECTOR_LOW : DETECTOR_HIGH
    buf[off + HDR_DETECTOR + 1] = this.littleEndian ? DETECTOR_HIGH : DETECTOR_LOW
    writeU32(buf, off + HDR_NODEID, nodeId, this.littleEndian)
  }

  /** `orNone` accepts an empty ring id, as in a commit token entry that its member has not filled yet. */
  #readRing(buf: Uint8Array, off: number, into: RingId, orNone = false): boolean {
    const rep = this.#names.readRep(buf, off, this.#little)
    const seq = readU64(buf, off + RING_SEQ, this.#little)
    if (rep < 0 || seq < 0 || (rep === 0 && !orNone)) return false
    into.rep = rep
    into.seq = seq
    return true
  }

  #writeRing(buf: Uint8Array, off: number, ring: RingId): void {
    this.#names.writeRep(ring.rep, buf, off)
    writeU64(buf, off + RING_SEQ, ring.seq, this.littleEndian)
  }

  /** Reads a processor name; returns 0 if it is malformed. `introduces` is set for the sender of a join. */
  #readName(buf: Uint8Array, off: number, introduces: boolean): Processor {
    if (this.#countLength > 0 && (buf[off] === 0 || buf[off]! > ADDRESS_COUNT)) return 0
    return this.#names.readProcessor(buf, off + this.#countLength, this.#little, introduces)
  }

  #writeName(buf: Uint8Array, off: number, processor: Processor, leaves = false): void {
    if (this.#countLength > 0) buf[off] = ADDRESS_COUNT
    this.#names.writeProcessor(processor, buf, off + this.#countLength, leaves)
  }

  #readNames(buf: Uint8Array, off: number, count: number, into: Processor[]): boolean {
    into.length = count
    for (let i = 0; i < count; i++) {
      const processor = this.#readName(buf, off + i * this.#nameLength, false)
      if (processor === 0) return false
      into[i] = processor
    }
    return true
  }

  #writeNames(buf: Uint8Array, off: number, processors: readonly Processor[]): number {
    let at = off
    for (const processor of processors) {
      this.#writeName(buf, at, processor)
      at += this.#nameLength
    }
    return at
  }
}

/** Copies a token that is longer than `maxBytes`, without its last retransmit requests. They are made again later. */
export function shortenLegacyToken(buf: Uint8Array, off: number, maxBytes: number): Uint8Array {
  const count = Math.floor((maxBytes - TOKEN_RTR_LIST) / RTR_LENGTH)
  const token = Uint8Array.from(buf.subarray(off, off + TOKEN_RTR_LIST + count * RTR_LENGTH))
  writeU32(token, TOKEN_RTR_ENTRIES, count, isLittleEndian(buf, off))
  return token
}

/** The size of the ring that a join of this node proposes. */
export function legacyJoinCandidates(wire: WireGeneration, buf: Uint8Array, off: number): number {
  const rest = off + wire.joinLength(0, 0) - JOIN_REST
  const little = isLittleEndian(buf, off)
  return readU32(buf, rest, little) - readU32(buf, rest + JOIN_FAILED_ENTRIES, little)
}

function isLittleEndian(buf: Uint8Array, off: number): boolean {
  return buf[off + HDR_DETECTOR] === 0x22
}
