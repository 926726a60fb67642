// The wire format of the message service's commands and results (spec: ais 6.2). Each request carries a number that is
// unique per owner, so a retry is applied only once. An owner acknowledges the results that it has received in its
// next command. state.ts applies the commands.

import {
  BYTES,
  type Decoded,
  decodeWith,
  encodeWith,
  enumOf,
  type FieldCodec,
  FLAG,
  listOf,
  optional,
  recordOf,
  TEXT,
  U32,
  U53,
  U64,
  variantOf,
} from '../../connection/codecs/codecs.js'
import { FieldReader } from '../../connection/codecs/fields.js'

/** The number of priority areas of a queue; 0 is the highest priority. */
export const MSG_PRIORITIES = 4
/** The size of an unbounded receive buffer. */
export const ANY_ROOM = Number.MAX_SAFE_INTEGER

/** The service's limits, as sizes in bytes or as counts. They are identical on all nodes (spec: ais 2.8). */
export const MSG_LIMITS = {
  area: 2 ** 20,
  queue: 2 ** 22,
  queues: 1024,
  groups: 256,
  members: 64,
  message: 2 ** 16,
  reply: 2 ** 16,
} as const

export const MSG_POLICIES = ['round robin', 'local round robin', 'local best queue', 'broadcast'] as const
export type MsgPolicy = (typeof MSG_POLICIES)[number]

const OUTCOMES = [
  'done',
  /** The request is pending, and its result follows later. */
  'waiting',
  /** The owner left in the meantime and lost its state; the command was not applied. */
  'outdated',
  'absent',
  'exists',
  'busy',
  'too big',
  'no resources',
  'full',
  'unavailable',
  'no space',
  'not supported',
  'not possible',
  'invalid',
  'interrupted',
  'expired',
  /** The client no longer has the queue open. */
  'lost',
] as const
export type MsgOutcome = (typeof OUTCOMES)[number]

/** One number per priority area. */
const PER_PRIORITY: FieldCodec<readonly number[]> = {
  minBytes: 8 * MSG_PRIORITIES,
  write: (fields, values) => {
    for (let priority = 0; priority < MSG_PRIORITIES; priority++) fields.u53(values[priority] ?? 0)
  },
  read: fields => Array.from({ length: MSG_PRIORITIES }, () => fields.u53()),
}

const CONTENT = { type: U32, version: U32, priority: U32, senderName: optional(TEXT), data: BYTES }
const CONTENT_RECORD = recordOf(CONTENT)
const ATTRIBUTES = recordOf({ isPersistent: FLAG, sizes: PER_PRIORITY, retention: U64 })

export const MSG_MESSAGE = recordOf({
  ...CONTENT,
  /** The message id, which is strictly increasing. */
  id: U53,
  /** The sender's wall-clock time in microseconds. */
  sendTime: U53,
  senderNode: U32,
  /** The reply slot; 0 if no reply is expected. */
  slot: U32,
})
export const MSG_ANSWER = recordOf({
  state: enumOf(OUTCOMES),
  message: optional(MSG_MESSAGE),
  /** The size of the message that did not fit in the buffer. */
  size: U53,
  /** The queue that was opened, or that the message came from. */
  queue: U53,
})

export type MsgContent = Decoded<typeof CONTENT_RECORD>
export type MsgMessage = Decoded<typeof MSG_MESSAGE>
export type MsgAnswer = Decoded<typeof MSG_ANSWER>
export type MsgAttributes = Decoded<typeof ATTRIBUTES>

/** A queue, and the number of the request that opened it. */
const OPENED = { queue: U53, open: U53 }

const BODY = variantOf({
  open: [0, recordOf({ name: TEXT, attributes: optional(ATTRIBUTES), isEmptied: FLAG })],
  setRetention: [1, recordOf({ ...OPENED, retention: U64 })],
  setThresholds: [2, recordOf({ ...OPENED, reached: PER_PRIORITY, available: PER_PRIORITY })],
  unlink: [3, recordOf({ name: TEXT })],
  createGroup: [4, recordOf({ name: TEXT, policy: enumOf(MSG_POLICIES) })],
  deleteGroup: [5, recordOf({ name: TEXT })],
  insert: [6, recordOf({ group: TEXT, queue: TEXT })],
  remove: [7, recordOf({ group: TEXT, queue: TEXT })],
  /** `replyRoom` is the size of the reply buffer; undefined if no reply is expected. */
  send: [8, recordOf({ destination: TEXT, content: CONTENT_RECORD, replyRoom: optional(U53) })],
  reply: [9, recordOf({ senderNode: U32, slot: U32, content: CONTENT_RECORD })],
  get: [10, recordOf({ ...OPENED, room: U53, mayWait: FLAG })],
  cancel: [11, recordOf(OPENED)],
  /** A request has timed out. */
  expire: [12, recordOf({ request: U53 })],
  /** Sent by the owner. Releases what these requests and connections obtained, such as an open queue or a message. */
  abandon: [13, recordOf({ requests: listOf(U53), connections: listOf(U53) })],
  /** Sent by any replica. Deletes queues whose retention time has elapsed, unless they have been opened since. */
  expireQueues: [14, recordOf({ queues: listOf(recordOf({ id: U53, renewals: U32 })) })],
})
export type MsgBody = Decoded<typeof BODY>

const HEADER = recordOf({
  /** The request number; 0 if the result need not be stored for a retry. */
  number: U53,
  /** The owner's epoch as known to the owner; 0 if it has none yet. */
  epoch: U53,
  /** The number of the client session, within the sending process, that made the request. */
  connection: U53,
  /** The owner's wall-clock time in microseconds. */
  clock: U53,
  /** Requests whose results the owner has received. */
  taken: listOf(U53),
})
export type MsgHeader = Decoded<typeof HEADER>

const COMMAND = recordOf({ header: HEADER, body: BODY })

/** The commands that count as bookkeeping. This includes `get`, because discarding one only redelivers its message. */
const isBookkeepingBody = BODY.hasKind('open', 'get', 'cancel', 'expire', 'abandon', 'expireQueues')

export function isMsgBookkeeping(command: Uint8Array): boolean {
  const fields = new FieldReader(command)
  HEADER.read(fields)
  return isBookkeepingBody(fields.rest())
}

export function encodeMsgCommand(header: MsgHeader, body: MsgBody): Uint8Array {
  return encodeWith(COMMAND, { header, body })
}

/** Throws a RangeError for a malformed command. */
export function decodeMsgCommand(bytes: Uint8Array): Decoded<typeof COMMAND> {
  const command = decodeWith(COMMAND, bytes)
  const { body } = command
  if ((body.kind === 'send' || body.kind === 'reply') && body.content.priority >= MSG_PRIORITIES) {
    throw new RangeError(`there is no priority ${body.content.priority}`)
  }
  return command
}

export function msgAnswer(state: MsgOutcome, more: Partial<MsgAnswer> = {}): MsgAnswer {
  return { state, message: undefined, size: 0, queue: 0, ...more }
}
