// The snapshot of the message service: a head, and the lists of queues, groups, clients and requests. MSG_LIMITS
// bounds the queues and groups, so their fields are encoded when a view is opened. Messages are encoded in steps.

import {
  type Decoded,
  FLAG,
  listOf,
  optional,
  recordOf,
  TEXT,
  U32,
  U53,
  U64,
  versioned,
} from '../../connection/codecs/codecs.js'
import { FieldWriter } from '../../connection/codecs/fields.js'
import type { SnapshotInput } from '../../connection/codecs/snapshot-input.js'
import { type SnapshotView, viewOf } from '../../connection/codecs/snapshot-view.js'
import { OWNER } from '../../coordination/claims/tickets.js'
import { utf8Length } from '../../coordination/quota/size-limit.js'
import { eachOf, encodedView } from '../../coordination/state-machine/steps.js'
import { MSG_ANSWER, MSG_MESSAGE } from './commands.js'
import { MSG_GROUP, type MsgGroups } from './groups.js'
import { MessageLine } from './line.js'
import type { MsgArea, MsgQueue } from './queues.js'
import { MSG_CLIENT, MSG_REQUEST, type MsgClient, type MsgRequest } from './requests.js'

/** That many `queues` follow. */
export const MSG_HEAD = versioned(1, 'the messages', recordOf({ last: U53, lastSlot: U32, clock: U53, queues: U32 }))
/** The list of areas is between a queue's head and tail. An area is its size, its list of messages, and its tail. */
const QUEUE_HEAD = recordOf({ id: U53, name: TEXT, isPersistent: FLAG, retention: U64 })
const AREA_TAIL = recordOf({ reached: U53, available: U53, isReached: FLAG })
const QUEUE_TAIL = recordOf({
  opener: optional(recordOf({ owner: OWNER, connection: U53, open: U53 })),
  closeTime: U53,
  isUnlinked: FLAG,
  ttlMs: U53,
  renewals: U32,
  arrivals: U53,
})

export function openMsgSnapshot(
  head: Decoded<typeof MSG_HEAD>,
  queues: Iterable<MsgQueue>,
  groups: MsgGroups,
  clients: readonly MsgClient[],
): SnapshotView {
  const parts: (Uint8Array | SnapshotView)[] = []
  let fields = new FieldWriter()
  MSG_HEAD.write(fields, head)
  for (const queue of queues) {
    QUEUE_HEAD.write(fields, queue)
    fields.u32(queue.areas.length)
    for (const area of queue.areas) {
      fields.u53(area.size)
      if (area.messages.length === 0) fields.u32(0)
      else {
        parts.push(fields.finish(), area.messages.openSnapshot())
        fields = new FieldWriter()
      }
      AREA_TAIL.write(fields, area)
    }
    QUEUE_TAIL.write(fields, queue)
  }
  listOf(MSG_GROUP).write(fields, groups.written())
  listOf(MSG_CLIENT).write(fields, clients)
  // These are the calls in flight. The waiting requests of each queue are in FIFO order.
  const requests = clients.flatMap(client => Array.from(client.requests.values(), request => ({ ...request })))
  fields.u32(requests.length)
  const requestBytes = requests.reduce((sum, request) => sum + encodedBytesOf(request), 0)
  const rest = encodedView(requestBytes, undefined, to => eachOf(requests, request => MSG_REQUEST.write(to, request)))
  return viewOf(...parts, fields.finish(), rest)
}

function encodedBytesOf({ answer }: MsgRequest): number {
  const bytes = MSG_REQUEST.minBytes + (answer ? MSG_ANSWER.minBytes : 0)
  if (answer?.message === undefined) return bytes
  const { data, senderName } = answer.message
  const nameBytes = senderName === undefined ? 0 : TEXT.minBytes + utf8Length(senderName)
  return bytes + MSG_MESSAGE.minBytes + nameBytes + data.length
}

export function* decodeMsgQueue(input: SnapshotInput): Generator<void, MsgQueue> {
  const head = yield* input.one(QUEUE_HEAD.read)
  const areas: MsgArea[] = []
  for (let left = yield* input.one(U32.read); left > 0; left--) {
    const area = { size: yield* input.one(U53.read), used: 0, messages: new MessageLine() }
    yield* input.list(MSG_MESSAGE.read, message => {
      area.messages.push(message)
      area.used += message.data.length
    })
    areas.push({ ...area, ...(yield* input.one(AREA_TAIL.read)) })
  }
  return { ...head, areas, ...(yield* input.one(QUEUE_TAIL.read)) }
}
