// Protocol messages as records that the fuzzer fills from captured datagrams or from scratch, and mutates field by
// field. Input: a message kind and field values. Output: the encoded bytes, in the buffer of the datagram under
// construction. Must not depend on the receiver or on the intended flaw.

import {
  ACK_WANTED,
  createCommitEntry,
  createCommitToken,
  createJoin,
  createMcastHeader,
  createMergeDetect,
  createOrfToken,
  createTokenHoldCancel,
  FRAME_SIZE_MAX,
  MessageType,
  Probe,
  type WireGeneration,
} from '../../base/wire/generation.js'
import {
  BORROWER_SHIFT,
  COUNT_SHIFT,
  FAST_PATH_BITS,
  ON_FLAG,
  WILL_PARK_FLAG,
} from '../../engine/totem/ordering/fast-path/token-fields.js'
import { ORDINARY, WRAPPER } from '../../engine/totem/ordering/receive-log.js'
import { SHORTCUT_PACKETS } from '../packet-tap.js'
import type { Prng } from '../prng.js'
import type { Kind } from './captures.js'
import type { PayloadForge } from './payload.js'
import type { Values } from './values.js'

/** The maximum number of fields mutated in one message. */
const CHANGES_MAX = 3
/** The fraction of the changes to tokens and multicasts that hit the fields of the fast path, if the ring uses it. */
const FAST_PATH_CHANGES = 0.35

/** The datagram that is being made. */
export interface DatagramDraft {
  readonly buf: Uint8Array
  len: number
}

export interface MessageForgeOptions {
  readonly prng: Prng
  /** The codec that decodes captured datagrams. */
  readonly wire: WireGeneration
  readonly values: Values
  readonly payloads: PayloadForge
  /** Longest datagram that members send. */
  readonly frameSize: number
  readonly datagram: DatagramDraft
  readonly hasFastPath?: boolean
}

export class MessageForge {
  readonly token = createOrfToken()
  readonly mcast = createMcastHeader()
  readonly merge = createMergeDetect()
  /** A probe of the fast path. */
  readonly probe = createMergeDetect()
  readonly join = createJoin()
  readonly commit = createCommitToken()
  readonly cancel = createTokenHoldCancel()
  /** The codec that encodes messages. The byte order may change between messages. */
  wire: WireGeneration
  readonly #reader: WireGeneration
  readonly #prng: Prng
  readonly #values: Values
  readonly #payloads: PayloadForge
  readonly #frameSize: number
  readonly #datagram: DatagramDraft
  readonly #hasFastPath: boolean

  constructor(options: MessageForgeOptions) {
    this.wire = options.wire
    this.#reader = options.wire
    this.#prng = options.prng
    this.#values = options.values
    this.#payloads = options.payloads
    this.#frameSize = options.frameSize
    this.#datagram = options.datagram
    this.#hasFastPath = options.hasFastPath ?? false
  }

  /** Fills the record for `kind` from a datagram. A multicast's payload is copied to the buffer. */
  decode(kind: Kind, bytes: Uint8Array): boolean {
    const wire = this.#reader
    const { length } = bytes
    if (typeof wire.open(bytes, 0, length) !== 'number') return false
    switch (kind) {
      case 'orf_token':
        return wire.readToken(bytes, 0, length, this.token)
      case 'mcast':
      case 'mcast (wrapper)':
        this.#datagram.buf.set(bytes)
        this.#datagram.len = length
        return wire.readMcast(bytes, 0, length, this.mcast)
      case 'memb_merge_detect':
        return wire.readMergeDetect(bytes, 0, length, this.merge)
      case 'fast path probe':
        return wire.readMergeDetect(bytes, 0, length, this.probe)
      case 'memb_join':
      case 'memb_join (leave)':
        return wire.readJoin(bytes, 0, length, this.join)
      case 'memb_commit_token':
        return wire.readCommitToken(bytes, 0, length, this.commit)
      case 'token_hold_cancel':
        return wire.readTokenHoldCancel(bytes, 0, length, this.cancel)
    }
  }

  /** Fills the record for `kind` with generated values. */
  invent(kind: Kind): void {
    const values = this.#values
    const prng = this.#prng
    switch (kind) {
      case 'orf_token':
        this.#changeToken(-1)
        break
      case 'mcast':
      case 'mcast (wrapper)': {
        const { buf } = this.#datagram
        const header = this.wire.mcastHeaderLength
        const mcast = this.mcast
        mcast.nodeId = values.memberId()
        mcast.systemFrom = values.processorOf(mcast.nodeId)
        mcast.targetNodeId = 0
        mcast.seq = values.seq()
        mcast.encapsulated = kind === 'mcast' ? ORDINARY : WRAPPER
        values.ring(mcast.ring)
        let at = header
        if (kind !== 'mcast') {
          this.wire.writeMcast({ ...mcast, encapsulated: ORDINARY }, buf, at)
          at += header
        }
        this.#datagram.len = at + this.#payloads.write(buf, at, this.#frameSize - 2 * header, this.wire.littleEndian)
        if (prng.chance(0.3)) this.#addTarget()
        break
      }
      case 'memb_merge_detect':
        this.merge.nodeId = values.nodeId()
        this.merge.systemFrom = values.processor()
        values.ring(this.merge.ring)
        break
      case 'fast path probe':
        this.#changeProbe(-1)
        break
      case 'memb_join':
      case 'memb_join (leave)':
        this.join.nodeId = values.nodeId()
        this.join.systemFrom = values.processor()
        this.join.procList = values.processors()
        this.join.failedList = prng.chance(0.5) ? [] : values.processors()
        this.join.ringSeq = values.ringSeq()
        break
      case 'memb_commit_token': {
        const commit = this.commit
        commit.members = values.processors()
        commit.entries = commit.members.map(createCommitEntry)
        commit.memberIndex = prng.int(commit.members.length + 1)
        commit.tokenSeq = values.tokenSeq()
        values.ring(commit.ring)
        for (const entry of commit.entries) this.#changeEntry(entry)
        break
      }
      case 'token_hold_cancel':
        this.cancel.nodeId = values.nodeId()
        values.ring(this.cancel.ring)
        break
    }
  }

  /** Alters a few fields. */
  change(kind: Kind): void {
    for (let changes = 1 + this.#prng.int(CHANGES_MAX); changes > 0; changes--) this.#changeOne(kind)
  }

  /** Alters what the fast path reads in a token, a multicast or one of its probes. */
  changeFastPath(kind: Kind): void {
    if (kind === 'orf_token') this.#changeFastPathBits()
    else if (kind === 'mcast') this.mcast.guarantee ^= ACK_WANTED
    else
      for (let left = 1 + this.#prng.int(CHANGES_MAX); left > 0; left--)
        this.#changeProbe(this.#prng.pick([0, 1, 4, 5]))
  }

  #changeOne(kind: Kind): void {
    const values = this.#values
    const prng = this.#prng
    if (this.#hasFastPath && (kind === 'orf_token' || kind === 'mcast') && prng.chance(FAST_PATH_CHANGES)) {
      this.changeFastPath(kind)
      return
    }
    switch (kind) {
      case 'orf_token':
        this.#changeToken(prng.int(9))
        break
      case 'fast path probe':
        this.#changeProbe(prng.int(6))
        break
      case 'mcast':
      case 'mcast (wrapper)': {
        const mcast = this.mcast
        const field = prng.int(6)
        if (field === 0) mcast.seq = values.seq()
        else if (field === 1) values.ring(mcast.ring)
        else if (field === 2) mcast.nodeId = values.nodeId()
        else if (field === 3) mcast.systemFrom = values.processor()
        else if (field === 4) this.#addTarget()
        else mcast.encapsulated = prng.pick([0, WRAPPER, ORDINARY, 3, 255])
        break
      }
      case 'memb_merge_detect':
        if (prng.chance(0.5)) values.ring(this.merge.ring)
        else this.merge.systemFrom = values.processor()
        break
      case 'memb_join':
      case 'memb_join (leave)': {
        const join = this.join
        const field = prng.int(5)
        if (field === 0) join.procList = values.processors()
        else if (field === 1) join.failedList = values.processors()
        else if (field === 2) join.ringSeq = values.ringSeq()
        else if (field === 3) join.systemFrom = values.processor()
        else join.nodeId = values.nodeId()
        break
      }
      case 'memb_commit_token': {
        const commit = this.commit
        const field = prng.int(6)
        if (field === 0) values.ring(commit.ring)
        else if (field === 1) commit.memberIndex = prng.int(commit.members.length + 1)
        else if (field === 2) commit.tokenSeq = values.tokenSeq()
        else if (field === 3 && commit.entries.length > 0) this.#changeEntry(prng.pick(commit.entries))
        else if (field === 4)
          commit.retransFlag = prng.chance(0.5) ? values.u32() : commit.retransFlag ^ (1 << prng.int(32))
        else {
          commit.members = values.processors()
          commit.entries = commit.members.map((_, i) => commit.entries[i] ?? createCommitEntry())
          commit.memberIndex = Math.min(commit.memberIndex, commit.members.length)
        }
        break
      }
      case 'token_hold_cancel':
        values.ring(this.cancel.ring)
        break
    }
  }

  #changeFastPathBits(): void {
    const prng = this.#prng
    const position = (): number => prng.pick([0, 0, 1, 2, prng.int(6), 0x7f])
    const flags = prng.pick([0, ON_FLAG, WILL_PARK_FLAG, ON_FLAG | WILL_PARK_FLAG])
    const bits = flags | (position() << COUNT_SHIFT) | (position() << BORROWER_SHIFT)
    this.token.retransFlag = (this.token.retransFlag & ~FAST_PATH_BITS) | bits
    // Otherwise it would be dropped as a copy.
    this.token.tokenSeq = this.#values.tokenSeq()
  }

  /** Mutates one field of the fast path's probe, or all fields if `field` is -1. */
  #changeProbe(field: number): void {
    const values = this.#values
    const prng = this.#prng
    const { probe } = this
    const value = (): number => (prng.chance(0.5) ? values.seq() : values.tokenSeq())
    if (field === 0 || field < 0) probe.probe = Probe[prng.pick(SHORTCUT_PACKETS)]
    if (field === 1 || field < 0) probe.nodeId = values.nodeId()
    if (field === 2 || field < 0) probe.systemFrom = values.processor()
    if (field === 3 || field < 0) values.ring(probe.ring)
    if (field === 4 || field < 0) probe.values = Array.from({ length: prng.pick([0, 1, 1, 2, 2, 3]) }, value)
    // A value next to a real one names another visit, loan or round.
    if (field === 5) probe.values = probe.values?.map(real => (real + prng.int(5) - 2) >>> 0)
  }

  #encodeProbe(): void {
    const { probe, wire } = this
    const datagram = this.#datagram
    const isDirect = probe.probe === Probe.directMessage
    datagram.len = wire.writeMergeDetect(isDirect ? { ...probe, values: undefined } : probe, datagram.buf, 0)
    if (isDirect) datagram.len += this.#payloads.writeDirect(datagram.buf, datagram.len, wire.littleEndian)
  }

  /** Turns the multicast into a forwarded frame, or into a part of one whose fields often match its length. */
  #addTarget(): void {
    const prng = this.#prng
    const count = prng.pick([0, 0, 1, 2, 8, 9])
    const payload = this.#datagram.len - this.wire.mcastHeaderLength
    this.mcast.targetNodeId = this.#values.memberId()
    this.mcast.guarantee = (count << 8) | prng.int(count + 1)
    this.mcast.nodeIdField = prng.chance(0.8) ? count * payload : this.#values.u32()
  }

  /** Mutates one token field, or all fields if `field` is -1. */
  #changeToken(field: number): void {
    const values = this.#values
    const token = this.token
    if (field === 0 || field < 0) token.seq = values.seq()
    if (field === 1 || field < 0) token.tokenSeq = values.tokenSeq()
    if (field === 2 || field < 0) token.aru = values.seq()
    if (field === 3 || field < 0) token.aruAddr = this.#prng.chance(0.3) ? 0 : values.nodeId()
    if (field === 4 || field < 0) values.ring(token.ring)
    if (field === 5 || field < 0) token.backlog = values.u32()
    if (field === 6 || field < 0) token.fcc = values.u32()
    // The flags and the visit limit of forwarding, in an otherwise valid token.
    if (field === 8) token.retransFlag = this.#prng.int(8) | (this.#prng.pick([0, 1, 17, 255]) << 8)
    if (field === 7 || field < 0) {
      token.retransFlag = this.#prng.pick([0, 1, values.u32()])
      token.retransmitCount = this.#prng.pick([0, 1, 30])
      for (let i = 0; i < token.retransmitCount; i++) {
        values.ring(token.retransmitRings[i]!)
        token.retransmitSeqs[i] = values.seq()
      }
    }
  }

  #changeEntry(entry: {
    ring: { rep: number; seq: number }
    aru: number
    highDelivered: number
    receivedFlag: number
  }): void {
    this.#values.ring(entry.ring)
    entry.aru = this.#values.seq()
    entry.highDelivered = this.#values.seq()
    entry.receivedFlag = this.#prng.int(2)
  }

  encode(kind: Kind): void {
    const datagram = this.#datagram
    const { buf } = datagram
    const wire = this.wire
    switch (kind) {
      case 'orf_token':
        datagram.len = wire.writeToken(this.token, buf, 0)
        break
      case 'mcast':
      case 'mcast (wrapper)':
        wire.writeMcast(this.mcast, buf, 0)
        break
      case 'memb_merge_detect':
        datagram.len = wire.writeMergeDetect(this.merge, buf, 0)
        break
      case 'fast path probe':
        this.#encodeProbe()
        break
      case 'memb_join':
      case 'memb_join (leave)':
        this.join.leave = kind === 'memb_join (leave)'
        datagram.len = wire.writeJoin(this.join, buf, 0)
        break
      case 'memb_commit_token':
        datagram.len = wire.writeCommitToken(this.commit, buf, 0)
        break
      case 'token_hold_cancel':
        datagram.len = wire.writeTokenHoldCancel(this.cancel, buf, 0)
        break
    }
  }

  /** Puts the invalid node id 0 into the message. */
  nameNobody(kind: Kind): void {
    const { prng } = this.#values
    switch (kind) {
      case 'mcast':
      case 'mcast (wrapper)':
        if (prng.chance(0.5)) this.mcast.nodeId = 0
        else this.mcast.systemFrom = 0
        break
      case 'memb_merge_detect':
        this.merge.systemFrom = 0
        break
      case 'fast path probe':
        this.probe.systemFrom = 0
        break
      case 'memb_join':
      case 'memb_join (leave)':
        if (prng.chance(0.5)) this.join.systemFrom = 0
        else prng.pick([this.join.procList, this.join.failedList]).push(0)
        break
      case 'memb_commit_token':
        this.commit.members.push(0)
        this.commit.entries.push(createCommitEntry())
        break
    }
  }

  /** Whether the decoder accepts the datagram as well formed. */
  isLegible(datagram: DatagramDraft): boolean {
    const { buf, len } = datagram
    const wire = this.#reader
    switch (wire.open(buf, 0, len)) {
      case MessageType.orfToken:
        return wire.readToken(buf, 0, len, this.token)
      case MessageType.mcast:
        return len <= FRAME_SIZE_MAX && wire.readMcast(buf, 0, len, this.mcast)
      case MessageType.mergeDetect:
        return wire.readMergeDetect(buf, 0, len, this.merge)
      case MessageType.join:
        return wire.readJoin(buf, 0, len, this.join)
      case MessageType.commitToken:
        return wire.readCommitToken(buf, 0, len, this.commit)
      case MessageType.tokenHoldCancel:
        return wire.readTokenHoldCancel(buf, 0, len, this.cancel)
      default:
        return false
    }
  }
}
