// Finds the offsets of the fields that a decoder must validate. It encodes two messages that differ in one field and
// locates the first differing byte, which works for every wire generation and byte order. Input: a wire generation.
// Output: offsets. Must not hard-code any layout.

import { writeU32 } from '../../base/wire/cursor.js'
import {
  createCommitEntry,
  createCommitToken,
  createJoin,
  createMergeDetect,
  createOrfToken,
  MessageType,
  type WireGeneration,
} from '../../base/wire/generation.js'
import type { Kind } from './captures.js'

/** The offset of a count field in a message, and the length of each entry that it counts. */
export interface CountField {
  readonly at: number
  readonly entryLength: number
}

export interface Layout {
  readonly typeAt: number
  /** The offsets of the bytes that identify this wire generation. Changing any of them makes the datagram invalid. */
  readonly marks: readonly number[]
  /** The count and index fields of each message kind. */
  readonly counts: Readonly<Partial<Record<Kind, readonly CountField[]>>>
  /** For each message kind, the offset of the most significant byte of the 64-bit ring sequence number. */
  readonly ringSeqHigh: Readonly<Record<Kind, number>>
}

type Write = (buf: Uint8Array) => number

const ROOM = 4096
/** A value that sets only the second most significant byte of a 64-bit integer. */
const SEVENTH_BYTE = 2 ** 48

function firstDifference(a: Write, b: Write): { readonly at: number; readonly lengths: readonly [number, number] } {
  const [one, other] = [new Uint8Array(ROOM), new Uint8Array(ROOM)]
  const lengths = [a(one), b(other)] as const
  for (let at = 0; at < ROOM; at++) if (one[at] !== other[at]) return { at, lengths }
  throw new Error('messages that should differ are equal')
}

export function layoutOf(wire: WireGeneration): Layout {
  const little = wire.littleEndian
  const node = wire.processorOfNode(1)
  const join = (procs: number, failed: number, ringSeq = 0): Write => {
    const lists = { procList: Array(procs).fill(node), failedList: Array(failed).fill(node) }
    return buf => wire.writeJoin({ ...createJoin(), nodeId: 1, systemFrom: node, ringSeq, ...lists }, buf, 0)
  }
  const commit = (members: number, memberIndex = 0, seq = 0): Write => {
    const entries = Array.from({ length: members }, createCommitEntry)
    const lists = { members: Array(members).fill(node), entries }
    return buf =>
      wire.writeCommitToken({ ...createCommitToken(), ring: { rep: 0, seq }, memberIndex, ...lists }, buf, 0)
  }
  const token = (retransmitCount: number, seq = 0): Write => {
    return buf => wire.writeToken({ ...createOrfToken(), ring: { rep: 0, seq }, retransmitCount }, buf, 0)
  }
  const mcast = (seq: number): Write => {
    const header = { encapsulated: 2, nodeId: 1, targetNodeId: 0, systemFrom: node, seq: 0, thisSeqno: 0 }
    return buf => wire.writeMcast({ ...header, ring: { rep: 0, seq }, nodeIdField: 0, guarantee: 0 }, buf, 0)
  }
  const merge = (seq: number): Write => {
    return buf => wire.writeMergeDetect({ ...createMergeDetect(), systemFrom: node, ring: { rep: 0, seq } }, buf, 0)
  }
  const cancel = (seq: number): Write => {
    return buf => wire.writeTokenHoldCancel({ nodeId: 0, targetNodeId: 0, ring: { rep: 0, seq } }, buf, 0)
  }
  const countField = (a: Write, b: Write): CountField => {
    const { at, lengths } = firstDifference(a, b)
    return { at: little ? at : at - 3, entryLength: lengths[1] - lengths[0] }
  }
  const high = (zero: Write, seventh: Write) => firstDifference(zero, seventh).at + (little ? 1 : -1)
  const joinHigh = high(join(1, 0), join(1, 0, SEVENTH_BYTE))
  const mcastHigh = high(mcast(0), mcast(SEVENTH_BYTE))
  const joinCounts = [countField(join(1, 1), join(2, 1)), countField(join(1, 1), join(1, 2))]
  const typeAt = typeOffset(wire)
  return {
    typeAt,
    marks: markOffsets(wire, typeAt),
    counts: {
      orf_token: [countField(token(1), token(2))],
      memb_join: joinCounts,
      'memb_join (leave)': joinCounts,
      memb_commit_token: [countField(commit(1), commit(2)), countField(commit(2, 0), commit(2, 1))],
    },
    ringSeqHigh: {
      orf_token: high(token(0), token(0, SEVENTH_BYTE)),
      mcast: mcastHigh,
      'mcast (wrapper)': mcastHigh,
      memb_merge_detect: high(merge(0), merge(SEVENTH_BYTE)),
      'fast path probe': high(merge(0), merge(SEVENTH_BYTE)),
      memb_join: joinHigh,
      'memb_join (leave)': joinHigh,
      memb_commit_token: high(commit(1), commit(1, 0, SEVENTH_BYTE)),
      token_hold_cancel: high(cancel(0), cancel(SEVENTH_BYTE)),
    },
  }
}

export function setCount(field: CountField, buf: Uint8Array, value: number, little: boolean): void {
  writeU32(buf, field.at, value, little)
}

function markOffsets(wire: WireGeneration, typeAt: number): number[] {
  const probe = new Uint8Array(ROOM)
  const length = wire.writeMergeDetect({ ...createMergeDetect(), ring: { rep: 0, seq: 0 } }, probe, 0)
  return Array.from({ length }, (_, at) => at).filter(at => {
    if (at === typeAt) return false
    const changed = probe.slice()
    changed[at]! ^= 1
    return typeof wire.open(changed, 0, length) === 'string'
  })
}

/** Finds the offset of the message type: the first byte in which a merge-detect and a hold-cancel message differ. */
function typeOffset(wire: WireGeneration): number {
  const ring = { rep: 0, seq: 0 }
  const { at } = firstDifference(
    buf => wire.writeMergeDetect({ ...createMergeDetect(), ring }, buf, 0),
    buf => wire.writeTokenHoldCancel({ nodeId: 0, targetNodeId: 0, ring }, buf, 0),
  )
  const probe = new Uint8Array(ROOM)
  wire.writeMergeDetect({ ...createMergeDetect(), ring }, probe, 0)
  if (probe[at] !== MessageType.mergeDetect) throw new Error('the message type is not at the expected offset')
  return at
}
