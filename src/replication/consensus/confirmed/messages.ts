// Messages by which replicas form views, and confirm what they have. They travel between those of the core
// (../messages.ts), which ignores them. Little-endian.
//
//   +0 'R' 'M' | +2 version | +3 type | +4 incarnation u32 | +8 ring (node u32, seq f64) | +20
//
//   HELLO    64  flags u32 (1 safe, 2 ready), the last view that the sender has heard of 8
//   VIEW     65  number u32, view that it extends 8, ring 8, members (node, process, incarnation, safe; u32 each)
//   CONFIRM  66  view 8, place f64
//
// A view is its number and the incarnation of its opener, u32 each. A CONFIRM of view 0 is a read barrier,
// with its number as the place. Replicas of all releases ignore it, and do not count it as a message of their view.

import { FieldReader, FieldWriter } from '../../../connection/codecs/fields.js'
import { MESSAGE_PREFIX } from '../messages.js'
import { REPLICA_ID_BYTES, type ReplicaId, readReplicaId, writeReplicaId } from '../replica-id.js'

export const ViewMessage = { HELLO: 64, VIEW: 65, CONFIRM: 66 } as const

/** The id of a Totem ring. */
export interface RingId {
  readonly nodeId: number
  readonly seq: number
}

export interface ViewId {
  /** Increases with each view of a ring. */
  readonly number: number
  /** The incarnation of the replica that opened the view. Two replicas can open one concurrently. */
  readonly opener: number
}

/** No view has this id. */
export const NO_VIEW: ViewId = { number: 0, opener: 0 }

export function sameView(a: ViewId, b: ViewId): boolean {
  return a.number === b.number && a.opener === b.opener
}

export interface Participant extends ReplicaId {
  /** True if the replica's process group delivers safely, so that it needs no confirmations. */
  readonly isSafe: boolean
}

interface Header {
  readonly incarnation: number
  readonly ring: RingId
}

/** A request to join a view, from a replica that is in none. */
export interface HelloMessage extends Header {
  readonly type: typeof ViewMessage.HELLO
  readonly isSafe: boolean
  /** True once an earlier HELLO has come back to the sender, which shows that it has read its backlog. */
  readonly isReady: boolean
  /** The last view of this ring that the sender has seen, whether or not it was a member. */
  readonly heard: ViewId
}

/**
 * Opens a view, whose members act as a ring of their own from this message on. It may instead extend a view with more
 * members; an extension is ignored if that view is no longer the latest.
 */
export interface OpenedView extends Header {
  readonly type: typeof ViewMessage.VIEW
  readonly number: number
  /** The view that this one extends, or NO_VIEW. */
  readonly extended: ViewId
  /** The first view in the chain of extensions. */
  readonly first: ViewId
  readonly members: readonly Participant[]
}

/** Confirms that the sender has received the first `place` messages of the view. */
export interface Confirmation extends Header {
  readonly type: typeof ViewMessage.CONFIRM
  readonly view: ViewId
  readonly place: number
}

export type AnyViewMessage = HelloMessage | OpenedView | Confirmation

export function encodeViewMessage(message: AnyViewMessage): Uint8Array {
  const fields = new FieldWriter()
  fields.u32(MESSAGE_PREFIX | (message.type << 24))
  fields.u32(message.incarnation)
  fields.u32(message.ring.nodeId)
  fields.u53(message.ring.seq)
  switch (message.type) {
    case ViewMessage.HELLO:
      fields.u32((message.isSafe ? 1 : 0) | (message.isReady ? 2 : 0))
      writeView(fields, message.heard)
      break
    case ViewMessage.VIEW:
      fields.u32(message.number)
      writeView(fields, message.extended)
      writeView(fields, message.first)
      fields.list(message.members, member => {
        writeReplicaId(fields, member)
        fields.u32(member.isSafe ? 1 : 0)
      })
      break
    case ViewMessage.CONFIRM:
      writeView(fields, message.view)
      fields.u53(message.place)
  }
  return fields.finish()
}

function writeView(fields: FieldWriter, { number, opener }: ViewId): void {
  fields.u32(number)
  fields.u32(opener)
}

function readView(fields: FieldReader): ViewId {
  return { number: fields.u32(), opener: fields.u32() }
}

/** Reads a message's type from its first bytes. Returns 0 for a message of another protocol. */
function typeOf(bytes: Uint8Array): number {
  if (bytes[0] !== (MESSAGE_PREFIX & 0xff) || bytes[1] !== ((MESSAGE_PREFIX >> 8) & 0xff)) return 0
  return bytes[2] === MESSAGE_PREFIX >> 16 ? (bytes[3] ?? 0) : 0
}

/** Decodes a view message. Returns undefined for anything else, including messages of the core. */
export function decodeViewMessage(bytes: Uint8Array): AnyViewMessage | undefined {
  const type = typeOf(bytes)
  if (type !== ViewMessage.HELLO && type !== ViewMessage.VIEW && type !== ViewMessage.CONFIRM) return undefined
  const fields = new FieldReader(bytes)
  fields.u32()
  const incarnation = fields.u32()
  const ring = { nodeId: fields.u32(), seq: fields.u53() }
  const message = readBody(fields, type, { incarnation, ring })
  return fields.isWhole ? message : undefined
}

function readBody(fields: FieldReader, type: AnyViewMessage['type'], header: Header): AnyViewMessage {
  switch (type) {
    case ViewMessage.HELLO: {
      const flags = fields.u32()
      const heard = readView(fields)
      return { type, ...header, isSafe: (flags & 1) !== 0, isReady: (flags & 2) !== 0, heard }
    }
    case ViewMessage.VIEW: {
      const number = fields.u32()
      const extended = readView(fields)
      const first = readView(fields)
      const readMember = () => ({ ...readReplicaId(fields), isSafe: fields.u32() !== 0 })
      return { type, ...header, number, extended, first, members: fields.list(REPLICA_ID_BYTES + 4, readMember) }
    }
    case ViewMessage.CONFIRM:
      return { type, ...header, view: readView(fields), place: fields.u53() }
  }
}
