// The interface between the single-ring state machine and a wire generation: an object that converts between datagrams
// and the records below, and identifies processors. It hides all differences between 3.x, 2.4 and 1.4 at this level
// (spec: totem 2); the state machine never sees an offset.
//
// Records are created once and reused, so nothing is allocated per packet. A read function returns false on malformed
// input (too short, counts out of range, numbers beyond 2^53) and may leave the record partly filled; it never throws
// and never reads outside (off, len).

/**
 * A processor handle: a positive number assigned by the generation; 0 means none. Two handles are the same processor
 * exactly when they are equal. In 3.x it is the node id itself; generations that name processors by address intern
 * them.
 */
export type Processor = number

/** The message types, as numbered on the wire by every generation. */
export const MessageType = {
  orfToken: 0,
  mcast: 1,
  mergeDetect: 2,
  join: 3,
  commitToken: 4,
  tokenHoldCancel: 5,
} as const
export type MessageTypeCode = (typeof MessageType)[keyof typeof MessageType]

/** Why `open` refused a datagram. */
export type HeaderReject = 'short' | 'magic' | 'version' | 'type'

/** Lists in join and commit messages hold at most this many processors. */
export const PROCESSOR_COUNT_MAX = 384
/** A token holds at most this many retransmission requests. */
export const RETRANSMIT_ENTRIES_MAX = 30
/** Maximum number of one-way connectivity failures that a join relays. */
export const BROKEN_WAYS_MAX = 64
/** The largest frame that a sort queue takes (spec: totem 1). */
export const FRAME_SIZE_MAX = 65536

/**
 * A ring id. `rep` stands for the representative as its bytes are written in the ring id (see `processorOf`).
 * Ring ids are equal exactly when both numbers are.
 */
export interface RingId {
  rep: number
  seq: number
}

/** The header of the datagram last opened. */
export interface MessageHeader {
  type: MessageTypeCode
  /** The encapsulation type: 1 for a recovery wrapper, 2 for an ordinary multicast, and 0 for other messages. */
  encapsulated: number
  /** The sender's node id. For a multicast it is the originator's, and for a 3.x leave message it is 0. */
  nodeId: number
  /**
   * The target node id in 3.x, or 0 in older versions. It has no meaning on udp and udpu, but is kept so that
   * re-encoding gives the same bytes.
   */
  targetNodeId: number
  /** The datagram was written in the other byte order. */
  foreign: boolean
}

/** The largest value of `OrfToken.repeatedBy`, which is one byte. */
export const REPEATED_BY_MAX = 255

export interface OrfToken {
  /**
   * The ring position, from 1, of the member that had to repeat this token in the last rotation, or 0. Only 3.x has it,
   * in the header's field `encapsulated`, which the C engine passes on unread.
   */
  repeatedBy: number
  nodeId: number
  targetNodeId: number
  seq: number
  tokenSeq: number
  aru: number
  /** The id of the node that lowered aru, or 0. */
  aruAddr: number
  ring: RingId
  backlog: number
  fcc: number
  retransFlag: number
  /** The number of retransmit requests in use; the arrays have RETRANSMIT_ENTRIES_MAX slots. */
  retransmitCount: number
  retransmitRings: RingId[]
  retransmitSeqs: Uint32Array
}

export interface McastHeader {
  encapsulated: number
  nodeId: number
  targetNodeId: number
  systemFrom: Processor
  seq: number
  /** Sender-local counter of sends; receivers ignore it. */
  thisSeqno: number
  ring: RingId
  /** A second node id field, 0 in practice. */
  nodeIdField: number
  guarantee: number
}

/**
 * A probe is a merge detect message to one member. It has one of these in the header's field `encapsulated`, where the
 * C engine writes 0 and does not look. Only 3.x has probes.
 *
 * A question and its answer can go through a third node, the relay. `systemFrom` then names the far end. Example:
 * node 1 sends node 2 a `relayQuestion` that names 3, and node 2 sends node 3 a `question` that names 1. The answer
 * returns in the same way.
 */
export const Probe = {
  routine: 0x10,
  question: 0x11,
  answer: 0x12,
  relayQuestion: 0x13,
  relayAnswer: 0x14,
  /** Sent to all while the token is late. Its values are a counter, then pairs of a processor and its state. */
  stallReport: 0x15,
  /** Sent to a node that is kept out. Its values are the wait in ms, and 1 if the node was removed as slow. */
  probation: 0x16,
  /** Its value is the sender's uptime in ms. */
  probationAnswer: 0x17,
  /** Tells the representative that the processor which it names has answered the sender steadily. */
  probationPassed: 0x18,
  /** Sent to all while a member lacks a message. Its values are the message's number, its length or 0, and padding. */
  gapReport: 0x19,
  /** The fast path's kinds follow. Asks for a loan, with the `tokenSeq` that last left the sender. */
  tokenRequest: 0x1a,
  /** Its values are the request's, and the last number that a message has. */
  tokenLoan: 0x1b,
  /** Its values are the last message that the sender has delivered and, in an answer, the round's number. */
  acknowledgement: 0x1c,
  /** Its value is the last message that all members have acknowledged. */
  safeNotice: 0x1d,
  /** Asks all members for an acknowledgement. Its value is a fresh number. */
  round: 0x1e,
  /** Has bytes for the layer above instead of values. They are not part of the total order. */
  directMessage: 0x1f,
} as const
export type ProbeKind = (typeof Probe)[keyof typeof Probe]

/**
 * In the header's field `encapsulated`, which the C engine reads in neither message. In a join: the sender answers
 * queries. In a merge detect: this is a query or its answer. Released 1.4 filters drop packets with a higher value.
 */
export const QUERY_MARK = 2

/** In the `guarantee` of a multicast, which the C engine does not read: the sender asks for acknowledgements. */
export const ACK_WANTED = 0x80

export interface MergeDetect {
  nodeId: number
  targetNodeId: number
  systemFrom: Processor
  ring: RingId
  /** The kind of probe. Absent in an ordinary merge detect, which announces a ring. */
  probe?: ProbeKind | undefined
  /** The u32 values that some kinds of probes append. */
  values?: readonly number[] | undefined
  /** Sets QUERY_MARK. A reader finds it in the header. */
  isQuery?: boolean
}

/**
 * Why a node counts as failed before any timeout: its host sent a death notice, refuses datagrams, or is silent; or a
 * majority has found that it stalls the ring.
 */
export const EVIDENCE_KINDS = ['exited', 'refused', 'silent', 'slow'] as const
export type Evidence = (typeof EVIDENCE_KINDS)[number]

/** A one-way connectivity failure: packets sent by `from` do not reach `to`. */
export interface BrokenWay {
  readonly from: Processor
  readonly to: Processor
}

/** The bits of `JoinNotes.features`. `slowNodes` is `remove_slow_nodes: yes`, and `unheardNodes` is `auto`. */
export const Feature = { probation: 1, slowNodes: 2, tokenParking: 4, unheardNodes: 8 } as const

/** Extra data that this engine appends to joins on the 3.x wire. It refers to processors in the join's proc list. */
export interface JoinNotes {
  /** The extensions that the sender has enabled; see `Feature`. */
  readonly features?: number
  readonly evidence: ReadonlyMap<Processor, Evidence>
  /** The processors whose joins do not reach the sender. Absent while it is too early to tell. */
  readonly unheard?: readonly Processor[]
  /** The members of the sender's last ring. */
  readonly lastRing: readonly Processor[]
  /** The sender withdraws from the ring in favour of these processors, because it does not receive from all of them. */
  readonly yieldsTo: readonly Processor[]
  /** The processors whose joins reach the sender without notes: C daemons, or nodes that are leaving. */
  readonly withoutNotes: readonly Processor[]
  /** One-way failures between pairs of other nodes, where the sender receives from both. */
  readonly relayed: readonly BrokenWay[]
  /**
   * The sender's death notice state. Absent in joins from releases that support neither death notices nor vote-based
   * membership choice.
   */
  readonly deathNotice?: {
    /** The hash of the sender's own death notice. */
    readonly hash: Uint8Array
    /** True if the sender or another member has accepted a death notice since the last ring was installed. */
    readonly isNotified: boolean
    /** The run that the notice belongs to. Absent if the sender has no run id. */
    readonly runId?: number
  }
}

/** Empty notes, which show only that the join comes from this engine. */
export const EMPTY_NOTES: JoinNotes = { evidence: new Map(), lastRing: [], yieldsTo: [], withoutNotes: [], relayed: [] }

export interface Join {
  nodeId: number
  targetNodeId: number
  systemFrom: Processor
  /**
   * True for a leave message. It never counts towards consensus, and the last entry of its failed list is the leaving
   * node.
   */
  leave: boolean
  procList: Processor[]
  failedList: Processor[]
  ringSeq: number
  notes?: JoinNotes | undefined
  /** In a leave message of 3.x: the run that leaves. */
  runId?: number | undefined
  /** Sets QUERY_MARK. A reader finds it in the header. */
  answersQueries?: boolean
}

export interface CommitEntry {
  ring: RingId
  aru: number
  highDelivered: number
  receivedFlag: number
}

export interface CommitToken {
  /**
   * The number of members that accept retransmissions in parts, modulo 256. Only 3.x has it, in the header's field
   * `encapsulated`.
   */
  partReaders: number
  nodeId: number
  targetNodeId: number
  tokenSeq: number
  ring: RingId
  retransFlag: number
  memberIndex: number
  /** Members in ring order. */
  members: Processor[]
  /** One entry per member, in the same order as `members`. An entry that has not been filled in yet is all zeros. */
  entries: CommitEntry[]
}

export interface TokenHoldCancel {
  nodeId: number
  targetNodeId: number
  ring: RingId
}

/**
 * Protocol rules that differ between wire generations and are visible to other nodes (spec: legacy 5 and 20). They are
 * constant.
 */
export interface GenerationBehaviour {
  /** A join of a member does not interrupt the ring if it lists this node as failed. */
  readonly ignoresRefusals: boolean
  /**
   * The number of multicast headers for which a full frame leaves room: its own, and optionally a RECOVERY wrapper's.
   */
  readonly headersPerFrame: 1 | 2
  /** True if multicasts may end with meaningless bytes; see `mcastLength`. */
  readonly hasTrailingBytes: boolean
  /** True if corosync-ts appends notes to its joins, so that a join without notes identifies a C daemon. */
  readonly hasNotes: boolean
}

export interface WireGeneration {
  /** The value of 'totem.wire': '3', '2.4' or '1.4'. */
  readonly name: string
  readonly behaviour: GenerationBehaviour
  /** The byte order in which this node writes, including payloads; a `foreign` datagram has the opposite order. */
  readonly littleEndian: boolean
  /** Length of the multicast header in bytes: 45 in 3.x. */
  readonly mcastHeaderLength: number
  /** The length of a merge detect without anything appended. */
  readonly mergeDetectLength: number
  /** The length of the longest token. Hold cancels and the fixed parts of other messages are no longer. */
  readonly maxTokenLength: number
  /** Header of the datagram last opened; overwritten by every `open`. */
  readonly header: MessageHeader

  /** Compares processors in ring order, which also determines the representative. Negative if `a` comes first. */
  compare(a: Processor, b: Processor): number
  /** Returns the processor that a ring id's representative field (`rep`) refers to. */
  processorOf(rep: number): Processor
  /** Returns the value of a ring id's representative field (`rep`) for rings that this processor represents. */
  repOf(processor: Processor): number
  /** Returns a processor's node id, as applications see it. */
  nodeIdOf(processor: Processor): number
  /** The processor with this node id: the local node, a node in the nodelist, or one seen in a message; otherwise 0. */
  processorOfNode(nodeId: number): Processor
  /**
   * The address of a processor on ring 0 or 1, in network order. Undefined if the generation does not name processors
   * by address, as 3.x, or has not heard of this one.
   */
  addressOf(processor: Processor, ring: 0 | 1): Uint8Array | undefined
  /**
   * The 18 bytes that the current ring id holds about its representative besides the node id. Undefined in 3.x, where
   * ring ids hold only the node id.
   */
  ringAddressOf(nodeId: number): Uint8Array | undefined
  /**
   * Registers a node of the configured member list, with its addresses on rings 0 and 1. Other nodes are learned from
   * messages.
   */
  learn(nodeId: number, addresses: readonly Uint8Array[]): void
  /** Where names consist of addresses: changes this node's address on ring 1, and the node id that goes with it. */
  setSecondAddress?(nodeId: number, address: Uint8Array): void
  /** Where names consist of addresses: whether the sender of a join has this node's address on ring 0. */
  isJoinOfOwnAddress?(buf: Uint8Array, off: number, len: number): boolean
  /**
   * Declares the processors and rings that the state machine still refers to. A generation that interns names may
   * release all other handles; one that never releases handles omits this method. `settled`: a ring of these processors
   * is agreed, so their node ids no longer change. An id that several of them have means the first.
   */
  hold?(processors: readonly Processor[], rings: readonly RingId[], settled: boolean): void

  /**
   * Guesses, for the log, which software sent a datagram whose magic `open` rejected. Reads only bytes that `open`
   * read.
   */
  guessSender(buf: Uint8Array, off: number): string

  /** Checks the header and fills `header`; the message type, or why the datagram is refused. */
  open(buf: Uint8Array, off: number, len: number): MessageTypeCode | HeaderReject
  /** The read methods decode the datagram last passed to `open`, and return false if it is malformed. */
  readToken(buf: Uint8Array, off: number, len: number, into: OrfToken): boolean
  readMcast(buf: Uint8Array, off: number, len: number, into: McastHeader): boolean
  /** The length of the multicast last read, excluding meaningless trailing bytes. */
  mcastLength(buf: Uint8Array, off: number, len: number): number
  readMergeDetect(buf: Uint8Array, off: number, len: number, into: MergeDetect): boolean
  readJoin(buf: Uint8Array, off: number, len: number, into: Join): boolean
  readCommitToken(buf: Uint8Array, off: number, len: number, into: CommitToken): boolean
  readTokenHoldCancel(buf: Uint8Array, off: number, len: number, into: TokenHoldCancel): boolean

  /** The write methods encode a message at `off` in this node's byte order, and return its length. */
  writeToken(token: OrfToken, buf: Uint8Array, off: number): number
  /** Writes the multicast header in front of a payload that is already in place. Returns the header's length. */
  writeMcast(mcast: McastHeader, buf: Uint8Array, off: number): number
  writeMergeDetect(message: MergeDetect, buf: Uint8Array, off: number): number
  writeJoin(join: Join, buf: Uint8Array, off: number): number
  writeCommitToken(token: CommitToken, buf: Uint8Array, off: number): number
  writeTokenHoldCancel(message: TokenHoldCancel, buf: Uint8Array, off: number): number
  /** Room that `writeJoin` and `writeCommitToken` need for lists of that many entries. */
  joinLength(procs: number, failed: number): number
  commitTokenLength(members: number): number
}

export function createRingId(): RingId {
  return { rep: 0, seq: 0 }
}

export function copyRingId(from: RingId, to: RingId): void {
  to.rep = from.rep
  to.seq = from.seq
}

export function sameRingId(a: RingId, b: RingId): boolean {
  return a.seq === b.seq && a.rep === b.rep
}

export function createOrfToken(): OrfToken {
  return {
    repeatedBy: 0,
    nodeId: 0,
    targetNodeId: 0,
    seq: 0,
    tokenSeq: 0,
    aru: 0,
    aruAddr: 0,
    ring: createRingId(),
    backlog: 0,
    fcc: 0,
    retransFlag: 0,
    retransmitCount: 0,
    retransmitRings: Array.from({ length: RETRANSMIT_ENTRIES_MAX }, createRingId),
    retransmitSeqs: new Uint32Array(RETRANSMIT_ENTRIES_MAX),
  }
}

export function createMcastHeader(): McastHeader {
  return {
    encapsulated: 2,
    nodeId: 0,
    targetNodeId: 0,
    systemFrom: 0,
    seq: 0,
    thisSeqno: 0,
    ring: createRingId(),
    nodeIdField: 0,
    guarantee: 0,
  }
}

export function createMergeDetect(): MergeDetect {
  return { nodeId: 0, targetNodeId: 0, systemFrom: 0, ring: createRingId() }
}

export function createJoin(): Join {
  return { nodeId: 0, targetNodeId: 0, systemFrom: 0, leave: false, procList: [], failedList: [], ringSeq: 0 }
}

export function createCommitEntry(): CommitEntry {
  return { ring: createRingId(), aru: 0, highDelivered: 0, receivedFlag: 0 }
}

export function createCommitToken(): CommitToken {
  return {
    partReaders: 0,
    nodeId: 0,
    targetNodeId: 0,
    tokenSeq: 0,
    ring: createRingId(),
    retransFlag: 0,
    memberIndex: 0,
    members: [],
    entries: [],
  }
}

export function createTokenHoldCancel(): TokenHoldCancel {
  return { nodeId: 0, targetNodeId: 0, ring: createRingId() }
}
