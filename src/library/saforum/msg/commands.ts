// Commands of the message service, and its answers, as bytes (spec: ais 6.2). In: what programs ask for. Out: one
// command for all nodes, and back. Each request has a number of its owner, so that it can be sent again and counts
// once; the answers that the owner has got travel with its next command. Must not know: the state.

import {
  BYTES,
  type Decoded,
  decodeWith,
  encodeWith,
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
  wordOf,
} from '../../codecs/codecs.js'

/** Areas of a queue; 0 is the most urgent one. */
export const MSG_PRIORITIES = 4
/** Of a buffer without end. */
export const ANY_ROOM = Number.MAX_SAFE_INTEGER

/** Equal on all nodes (spec: ais 2.8). Bytes, and numbers of things. */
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
  /** The answer comes later. */
  'waiting',
  /** The owner was gone in between, with all that it had: nothing was done. */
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
  /** The program no longer has that queue. */
  'lost',
] as const
export type MsgOutcome = (typeof OUTCOMES)[number]

/** One number for each area. */
const PER_PRIORITY: FieldCodec<readonly number[]> = {
  leastBytes: 8 * MSG_PRIORITIES,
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
  /** Rises from message to message. */
  id: U53,
  /** The time of day at the sender, in microseconds. */
  sendTime: U53,
  senderNode: U32,
  /** Where a reply goes; 0 for none. */
  slot: U32,
})
export const MSG_ANSWER = recordOf({
  state: wordOf(OUTCOMES),
  message: optional(MSG_MESSAGE),
  /** Of the message that did not fit. */
  size: U53,
  /** That was opened, or that the message was taken from. */
  queue: U53,
})

export type MsgContent = Decoded<typeof CONTENT_RECORD>
export type MsgMessage = Decoded<typeof MSG_MESSAGE>
export type MsgAnswer = Decoded<typeof MSG_ANSWER>
export type MsgAttributes = Decoded<typeof ATTRIBUTES>

/** A queue, and the number of the request that has opened it. */
const OPENED = { queue: U53, open: U53 }

const BODY = variantOf({
  open: recordOf({ name: TEXT, attributes: optional(ATTRIBUTES), isEmptied: FLAG }),
  setRetention: recordOf({ ...OPENED, retention: U64 }),
  setThresholds: recordOf({ ...OPENED, reached: PER_PRIORITY, available: PER_PRIORITY }),
  unlink: recordOf({ name: TEXT }),
  createGroup: recordOf({ name: TEXT, policy: wordOf(MSG_POLICIES) }),
  deleteGroup: recordOf({ name: TEXT }),
  insert: recordOf({ group: TEXT, queue: TEXT }),
  remove: recordOf({ group: TEXT, queue: TEXT }),
  /** `replyRoom`: undefined for a message without a reply. */
  send: recordOf({ destination: TEXT, content: CONTENT_RECORD, replyRoom: optional(U53) }),
  reply: recordOf({ senderNode: U32, slot: U32, content: CONTENT_RECORD }),
  get: recordOf({ ...OPENED, room: U53, mayWait: FLAG }),
  cancel: recordOf(OPENED),
  /** The time of a request has passed. */
  expire: recordOf({ request: U53 }),
  /** By the owner: it no longer wants what these have got, such as an open queue or a message. */
  abandon: recordOf({ requests: listOf(U53), connections: listOf(U53) }),
  /** By anyone: the retention time of these queues has passed, unless they were opened since. */
  expireQueues: recordOf({ queues: listOf(recordOf({ id: U53, renewals: U32 })) }),
})
export type MsgBody = Decoded<typeof BODY>

const HEADER = recordOf({
  /** 0 for a command whose answer nobody needs twice. */
  number: U53,
  /** Of the owner, as it knows it; 0 for none yet. */
  epoch: U53,
  /** Which of the owner's programs asks. */
  connection: U53,
  /** The time of day at the owner, in microseconds. */
  clock: U53,
  /** Answers that the owner has got. */
  taken: listOf(U53),
})
export type MsgHeader = Decoded<typeof HEADER>

const COMMAND = recordOf({ header: HEADER, body: BODY })

export function encodeMsgCommand(header: MsgHeader, body: MsgBody): Uint8Array {
  return encodeWith(COMMAND, { header, body })
}

/** Throws a RangeError for what is no command. */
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
