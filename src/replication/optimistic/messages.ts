// The group messages of optimistic replicas. All numbers are little-endian. Every message starts with:
//
//   +0 'R' 'M' | +2 version 1 | +3 type | +4 incarnation of the sender (u32, random per replica)
//
// The decoder returns undefined for anything that it does not understand, because any process may send to a group.

import type { Member } from '../../connection/core/events.js'

const MAGIC = 0x4d52
const VERSION = 1
const PREFIX_BYTES = 8

export const OptimisticMessage = {
  COMMAND: 1,
  COLLECT: 2,
  STATUS: 3,
  MARKER: 4,
  CHUNK: 5,
  READY: 6,
  COLLECT_EXCEPT: 7,
  SYNC: 8,
} as const

/** An application command, with the submitter's sequence number. */
export interface CommandMessage {
  readonly type: typeof OptimisticMessage.COMMAND
  readonly incarnation: number
  readonly seq: number
  readonly data: Uint8Array
}

/** A read barrier, numbered like a command. When it is delivered to its sender, so were all earlier messages. */
export interface SynchronisationMessage {
  readonly type: typeof OptimisticMessage.SYNC
  readonly incarnation: number
  readonly seq: number
}

/** Asks all members to report their state as of this message. `members` is the sender's view of the group. */
export interface CollectMessage {
  readonly type: typeof OptimisticMessage.COLLECT
  readonly incarnation: number
  readonly counter: number
  readonly members: readonly Member[]
}

/** Like CollectMessage, but excludes members that are not replicas and will not reply. `members` includes them. */
export interface CollectExceptMessage {
  readonly type: typeof OptimisticMessage.COLLECT_EXCEPT
  readonly incarnation: number
  readonly counter: number
  readonly members: readonly Member[]
  readonly ignoredMembers: readonly Member[]
}

/** The sender's state, in answer to a collect message. */
export interface StatusMessage {
  readonly type: typeof OptimisticMessage.STATUS
  readonly incarnation: number
  readonly round: RoundId
  /** False if the sender has no state. Of the following fields, only `term` is then meaningful. */
  readonly held: boolean
  readonly term: number
  readonly count: number
  readonly hash: readonly [number, number]
}

export interface RoundId {
  readonly nodeId: number
  readonly pid: number
  readonly incarnation: number
  readonly counter: number
}

/** Announces a snapshot of the sender's state as of this message, which follows in chunks. */
export interface MarkerMessage {
  readonly type: typeof OptimisticMessage.MARKER
  readonly incarnation: number
  readonly counter: number
}

export interface ChunkMessage {
  readonly type: typeof OptimisticMessage.CHUNK
  readonly incarnation: number
  readonly counter: number
  readonly offset: number
  readonly total: number
  readonly data: Uint8Array
}

/** Reports that the sender has the state, and applies commands from this message on. */
export interface ReadyMessage {
  readonly type: typeof OptimisticMessage.READY
  readonly incarnation: number
}

export type AnyOptimisticMessage =
  | CommandMessage
  | CollectMessage
  | CollectExceptMessage
  | StatusMessage
  | MarkerMessage
  | ChunkMessage
  | ReadyMessage
  | SynchronisationMessage

const COMMAND_HEADER_BYTES = PREFIX_BYTES + 8
const SYNC_BYTES = PREFIX_BYTES + 8
const COLLECT_HEADER_BYTES = PREFIX_BYTES + 8
const MEMBER_BYTES = 8
const STATUS_BYTES = PREFIX_BYTES + 16 + 4 + 8 + 8 + 8
const MARKER_BYTES = PREFIX_BYTES + 4
const CHUNK_HEADER_BYTES = PREFIX_BYTES + 4 + 8 + 8

function begin(type: number, incarnation: number, bytes: number): [Uint8Array, DataView] {
  const message = new Uint8Array(bytes)
  const view = new DataView(message.buffer)
  view.setUint16(0, MAGIC, true)
  view.setUint8(2, VERSION)
  view.setUint8(3, type)
  view.setUint32(4, incarnation, true)
  return [message, view]
}

export function encodeOptimisticMessage(message: AnyOptimisticMessage): Uint8Array {
  switch (message.type) {
    case OptimisticMessage.COMMAND: {
      const [bytes, view] = begin(message.type, message.incarnation, COMMAND_HEADER_BYTES + message.data.length)
      view.setFloat64(8, message.seq, true)
      bytes.set(message.data, COMMAND_HEADER_BYTES)
      return bytes
    }
    case OptimisticMessage.COLLECT:
    case OptimisticMessage.COLLECT_EXCEPT: {
      const ignoredMembers = message.type === OptimisticMessage.COLLECT ? [] : message.ignoredMembers
      const listed = [...message.members, ...ignoredMembers]
      const length = COLLECT_HEADER_BYTES + listed.length * MEMBER_BYTES
      const [bytes, view] = begin(message.type, message.incarnation, length)
      view.setUint32(8, message.counter, true)
      view.setUint32(12, message.members.length, true)
      listed.forEach((member, i) => {
        view.setUint32(COLLECT_HEADER_BYTES + i * MEMBER_BYTES, member.nodeId, true)
        view.setUint32(COLLECT_HEADER_BYTES + i * MEMBER_BYTES + 4, member.pid, true)
      })
      return bytes
    }
    case OptimisticMessage.STATUS: {
      const [bytes, view] = begin(message.type, message.incarnation, STATUS_BYTES)
      view.setUint32(8, message.round.nodeId, true)
      view.setUint32(12, message.round.pid, true)
      view.setUint32(16, message.round.incarnation, true)
      view.setUint32(20, message.round.counter, true)
      view.setUint32(24, message.held ? 1 : 0, true)
      view.setFloat64(28, message.term, true)
      view.setFloat64(36, message.count, true)
      view.setUint32(44, message.hash[0], true)
      view.setUint32(48, message.hash[1], true)
      return bytes
    }
    case OptimisticMessage.MARKER: {
      const [bytes, view] = begin(message.type, message.incarnation, MARKER_BYTES)
      view.setUint32(8, message.counter, true)
      return bytes
    }
    case OptimisticMessage.CHUNK: {
      const [bytes, view] = begin(message.type, message.incarnation, CHUNK_HEADER_BYTES + message.data.length)
      view.setUint32(8, message.counter, true)
      view.setFloat64(12, message.offset, true)
      view.setFloat64(20, message.total, true)
      bytes.set(message.data, CHUNK_HEADER_BYTES)
      return bytes
    }
    case OptimisticMessage.SYNC: {
      const [bytes, view] = begin(message.type, message.incarnation, SYNC_BYTES)
      view.setFloat64(8, message.seq, true)
      return bytes
    }
    case OptimisticMessage.READY:
      return begin(message.type, message.incarnation, PREFIX_BYTES)[0]
  }
}

/** Decodes a message, whose data is a view of `bytes`. Returns undefined if it is not valid. */
export function decodeOptimisticMessage(bytes: Uint8Array): AnyOptimisticMessage | undefined {
  if (bytes.length < PREFIX_BYTES) return undefined
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  if (view.getUint16(0, true) !== MAGIC || view.getUint8(2) !== VERSION) return undefined
  const incarnation = view.getUint32(4, true)
  const type = view.getUint8(3)
  switch (type) {
    case OptimisticMessage.COMMAND:
      if (bytes.length < COMMAND_HEADER_BYTES) return undefined
      return { type, incarnation, seq: view.getFloat64(8, true), data: bytes.subarray(COMMAND_HEADER_BYTES) }
    case OptimisticMessage.COLLECT:
    case OptimisticMessage.COLLECT_EXCEPT: {
      if (bytes.length < COLLECT_HEADER_BYTES || bytes.length % MEMBER_BYTES !== 0) return undefined
      const counter = view.getUint32(8, true)
      const count = view.getUint32(12, true)
      const listed: Member[] = []
      for (let at = COLLECT_HEADER_BYTES; at < bytes.length; at += MEMBER_BYTES) {
        listed.push({ nodeId: view.getUint32(at, true), pid: view.getUint32(at + 4, true) })
      }
      if (type === OptimisticMessage.COLLECT) {
        return listed.length === count ? { type, incarnation, counter, members: listed } : undefined
      }
      if (listed.length < count) return undefined
      return { type, incarnation, counter, members: listed.slice(0, count), ignoredMembers: listed.slice(count) }
    }
    case OptimisticMessage.STATUS:
      if (bytes.length !== STATUS_BYTES) return undefined
      return {
        type,
        incarnation,
        round: {
          nodeId: view.getUint32(8, true),
          pid: view.getUint32(12, true),
          incarnation: view.getUint32(16, true),
          counter: view.getUint32(20, true),
        },
        held: view.getUint32(24, true) !== 0,
        term: view.getFloat64(28, true),
        count: view.getFloat64(36, true),
        hash: [view.getUint32(44, true), view.getUint32(48, true)],
      }
    case OptimisticMessage.MARKER:
      if (bytes.length !== MARKER_BYTES) return undefined
      return { type, incarnation, counter: view.getUint32(8, true) }
    case OptimisticMessage.CHUNK:
      if (bytes.length < CHUNK_HEADER_BYTES) return undefined
      return {
        type,
        incarnation,
        counter: view.getUint32(8, true),
        offset: view.getFloat64(12, true),
        total: view.getFloat64(20, true),
        data: bytes.subarray(CHUNK_HEADER_BYTES),
      }
    case OptimisticMessage.SYNC:
      if (bytes.length !== SYNC_BYTES) return undefined
      return { type, incarnation, seq: view.getFloat64(8, true) }
    case OptimisticMessage.READY:
      if (bytes.length !== PREFIX_BYTES) return undefined
      return { type, incarnation }
    default:
      return undefined
  }
}
