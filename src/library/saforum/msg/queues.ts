// One queue of the message service: its priority areas and what is in them (spec: ais 6.3, 6.5, 6.6). In: messages.
// Out: the most urgent one first, within a priority in their order; how full each area is. What is done with a queue
// costs the same however many messages it has. Must not know: who asks, groups.

import { FLAG, listOf, optional, recordOf, TEXT, U32, U53, U64 } from '../../codecs/codecs.js'
import { ITEM_BYTES } from '../../coordination/state/size-limit.js'
import type { Owner } from '../../coordination/state/tickets.js'
import { OWNER } from '../../coordination/state/tickets.js'
import { MSG_MESSAGE, type MsgAttributes, type MsgMessage } from './commands.js'

/** Messages in their order. Two stacks: an array would move all messages when it loses the first one. */
export class MessageLine {
  /** The first one is at the end. */
  #front: MsgMessage[] = []
  #back: MsgMessage[] = []

  get length(): number {
    return this.#front.length + this.#back.length
  }

  get first(): MsgMessage | undefined {
    return this.#front.at(-1) ?? this.#back[0]
  }

  push(message: MsgMessage): void {
    this.#back.push(message)
  }

  shift(): MsgMessage | undefined {
    if (this.#front.length === 0) {
      this.#front = this.#back.reverse()
      this.#back = []
    }
    return this.#front.pop()
  }

  /** Before all others. */
  unshift(message: MsgMessage): void {
    this.#front.push(message)
  }

  all(): readonly MsgMessage[] {
    return [...this.#front.toReversed(), ...this.#back]
  }
}

export interface MsgArea {
  /** 0: it accepts nothing. */
  readonly size: number
  used: number
  readonly messages: MessageLine
  /** From there on it counts as full. */
  reached: number
  /** From there on it no longer does. */
  available: number
  isReached: boolean
}

export interface MsgOpener {
  readonly owner: Owner
  readonly connection: number
  /** Of the request that has opened the queue. */
  readonly open: number
}

export interface MsgQueue {
  /** Another queue of that name has another one. */
  readonly id: number
  readonly name: string
  readonly isPersistent: boolean
  /** Nanoseconds. */
  retention: bigint
  readonly areas: readonly MsgArea[]
  opener: MsgOpener | undefined
  /** The time of day in microseconds; 0 while it is open. */
  closeTime: number
  /** Its name may belong to another queue. */
  isUnlinked: boolean
  /** How long it stays in milliseconds; 0 for ever, and while it is open. */
  ttlMs: number
  /** How often it was closed: each time, its retention begins again. */
  renewals: number
  /** Messages that have come since it was opened while nobody waited for one. */
  arrivals: number
}

const NANOSECONDS_PER_MS = 1_000_000n

/** Counted for each message: its fixed fields, and a sender name of the greatest length. */
export const MESSAGE_OVERHEAD_BYTES = ITEM_BYTES + 256

const AREA = recordOf({
  size: U53,
  messages: listOf(MSG_MESSAGE),
  reached: U53,
  available: U53,
  isReached: FLAG,
})
export const MSG_QUEUE = recordOf({
  id: U53,
  name: TEXT,
  isPersistent: FLAG,
  retention: U64,
  areas: listOf(AREA),
  opener: optional(recordOf({ owner: OWNER, connection: U53, open: U53 })),
  closeTime: U53,
  isUnlinked: FLAG,
  ttlMs: U53,
  renewals: U32,
  arrivals: U53,
})
type WrittenQueue = ReturnType<typeof MSG_QUEUE.read>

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
  // Empty messages take room, too: no area has more messages than bytes.
  return messages.length < size && used + data.length <= size
}

/** The bytes that its messages count against the size limit of the service. */
export function storedBytesOf({ areas }: MsgQueue): number {
  return areas.reduce((sum, { used, messages }) => sum + used + messages.length * MESSAGE_OVERHEAD_BYTES, 0)
}

export function putMessage({ areas }: MsgQueue, message: MsgMessage): void {
  const area = areas[message.priority]!
  area.messages.push(message)
  area.used += message.data.length
}

/** It was taken and not used: it comes before all others of its priority. */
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
    while (area.messages.shift() !== undefined);
    area.used = 0
  }
}

/** From now on its retention time runs. */
export function closeMsgQueue(queue: MsgQueue, clock: number): void {
  queue.opener = undefined
  queue.closeTime = clock
  queue.renewals++
  // Rounded up: never early.
  queue.ttlMs = queue.isPersistent ? 0 : Number((queue.retention + NANOSECONDS_PER_MS - 1n) / NANOSECONDS_PER_MS)
}

export function openMsgQueue(queue: MsgQueue, opener: MsgOpener): void {
  queue.opener = opener
  queue.closeTime = 0
  queue.ttlMs = 0
  queue.arrivals = 0
}

/** The priorities whose areas have become full, or no longer count as full. */
export function reviewCapacity({ areas }: MsgQueue): readonly number[] {
  return areas.flatMap((area, priority) => {
    const { size, used, reached, available, isReached } = area
    const hasChanged = isReached ? used <= available && used < reached : size > 0 && used >= reached
    if (hasChanged) area.isReached = !isReached
    return hasChanged ? [priority] : []
  })
}

export function writtenQueue(queue: MsgQueue): WrittenQueue {
  return { ...queue, areas: queue.areas.map(area => ({ ...area, messages: area.messages.all() })) }
}

export function restoredQueue(written: WrittenQueue): MsgQueue {
  const areas = written.areas.map(area => {
    const messages = new MessageLine()
    for (const message of area.messages) messages.push(message)
    return { ...area, messages, used: area.messages.reduce((sum, { data }) => sum + data.length, 0) }
  })
  return { ...written, areas }
}
