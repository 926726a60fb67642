// One queue of the message service, with its priority areas (spec: ais 6.3, 6.5, 6.6). In: messages. Out: messages by
// priority, FIFO within a priority; the usage of each area. The cost of an operation does not depend on the queue's
// length. Must not know: clients, groups.

import type { Owner } from '../../coordination/claims/tickets.js'
import { ITEM_BYTES } from '../../coordination/quota/size-limit.js'
import type { MsgAttributes, MsgMessage } from './commands.js'
import { MessageLine } from './line.js'

export interface MsgArea {
  /** The area's capacity in bytes. An area of size 0 accepts no message. */
  readonly size: number
  used: number
  messages: MessageLine
  /** The usage in bytes at which the area counts as full. */
  reached: number
  /** The usage in bytes at which a full area counts as available again. */
  available: number
  isReached: boolean
}

export interface MsgOpener {
  readonly owner: Owner
  readonly connection: number
  /** The number of the request that opened the queue. */
  readonly open: number
}

export interface MsgQueue {
  /** A unique id, which distinguishes the queue from a later one with the same name. */
  readonly id: number
  readonly name: string
  readonly isPersistent: boolean
  /** The retention time in nanoseconds. */
  retention: bigint
  readonly areas: readonly MsgArea[]
  opener: MsgOpener | undefined
  /** When the queue was closed, in wall-clock microseconds; 0 while it is open. */
  closeTime: number
  /** True if the queue was unlinked, so another queue may have its name. */
  isUnlinked: boolean
  /** How long the closed queue is retained, in ms; 0 if it is persistent or open. */
  ttlMs: number
  /** The number of times the queue was closed. Each close restarts its retention time. */
  renewals: number
  /** The number of messages since the last open that arrived while no request was waiting. */
  arrivals: number
}

const NANOSECONDS_PER_MS = 1_000_000n

/** The bytes charged per message in addition to its data: its fixed fields, and a sender name of maximum length. */
export const MESSAGE_OVERHEAD_BYTES = ITEM_BYTES + 256

export function createMsgQueue(id: number, name: string, { isPersistent, retention, sizes }: MsgAttributes): MsgQueue {
  const areas = sizes.map(size => ({
    size,
    used: 0,
    messages: new MessageLine(),
    reached: size,
    available: 0,
    isReached: false,
  }))
  const life = { opener: undefined, closeTime: 0, isUnlinked: false, ttlMs: 0, renewals: 0, arrivals: 0 }
  return { id, name, isPersistent, retention, areas, ...life }
}

export function hasMsgSpace({ areas }: MsgQueue, { priority, data }: MsgMessage): boolean {
  const { size, used, messages } = areas[priority]!
  // Empty messages are limited too: an area holds at most as many messages as it has bytes.
  return messages.length < size && used + data.length <= size
}

/** The bytes that the queue's messages count against the size limit of the service. */
export function storedBytesOf({ areas }: MsgQueue): number {
  return areas.reduce((sum, { used, messages }) => sum + used + messages.length * MESSAGE_OVERHEAD_BYTES, 0)
}

export function putMessage({ areas }: MsgQueue, message: MsgMessage): void {
  const area = areas[message.priority]!
  area.messages.push(message)
  area.used += message.data.length
}

/** Puts an unacknowledged message back at the front of its priority area. */
export function returnMessage({ areas }: MsgQueue, message: MsgMessage): void {
  const area = areas[message.priority]!
  area.messages.unshift(message)
  area.used += message.data.length
}

export function firstMessage({ areas }: MsgQueue): MsgMessage | undefined {
  for (const { messages } of areas) if (messages.length > 0) return messages.first
  return undefined
}

export function takeMessage({ areas }: MsgQueue): MsgMessage | undefined {
  const area = areas.find(({ messages }) => messages.length > 0)
  const message = area?.messages.shift()
  if (area !== undefined && message !== undefined) area.used -= message.data.length
  return message
}

export function emptyQueueAreas({ areas }: MsgQueue): void {
  for (const area of areas) {
    area.messages = new MessageLine()
    area.used = 0
  }
}

/** Closes the queue, which starts its retention time. */
export function closeMsgQueue(queue: MsgQueue, clock: number): void {
  queue.opener = undefined
  queue.closeTime = clock
  queue.renewals++
  // Round up, so that the queue never expires early.
  queue.ttlMs = queue.isPersistent ? 0 : Number((queue.retention + NANOSECONDS_PER_MS - 1n) / NANOSECONDS_PER_MS)
}

export function openMsgQueue(queue: MsgQueue, opener: MsgOpener): void {
  queue.opener = opener
  queue.closeTime = 0
  queue.ttlMs = 0
  queue.arrivals = 0
}

/** Updates each area's `isReached`, and returns the priorities for which it has changed. */
export function reviewCapacity({ areas }: MsgQueue): readonly number[] {
  return areas.flatMap((area, priority) => {
    const { size, used, reached, available, isReached } = area
    const hasChanged = isReached ? used <= available && used < reached : size > 0 && used >= reached
    if (hasChanged) area.isReached = !isReached
    return hasChanged ? [priority] : []
  })
}
