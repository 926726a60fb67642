// The wire format of the event service's commands and events (spec: ais 5.2, 5.4). It does not know the channels that
// exist; state.ts applies the commands.

import {
  type Decoded,
  decodeWith,
  encodeWith,
  type FieldCodec,
  listOf,
  mapped,
  recordOf,
  STRICT_FLAG,
  sized,
  TEXT,
  U32,
  U53,
  unknownCommand,
  VIEW,
  variantOf,
} from '../../connection/codecs/codecs.js'
import { OWNER, type Owner, type Ticket } from '../../coordination/claims/tickets.js'

export const EVT_PRIORITIES = 4
export const EVT_MAX_DATA_BYTES = 64 << 10
export const EVT_MAX_PATTERNS = 64
export const EVT_MAX_PATTERN_BYTES = 1024
/** Event ids up to this value are reserved, and are never assigned to published events. */
export const LAST_RESERVED_ID = 1000
/** The ids that one command can reserve for pipelined events. */
export const EVT_RESERVED_IDS_MAX = 256
/** An event with this retention time stays until it is cleared. */
const FOREVER = 2n ** 63n - 1n

const NANOSECONDS_PER_MS = 1_000_000n

/** The attributes and data that the publisher supplies. */
export interface EventContent {
  /** 0 is the highest priority. */
  readonly priority: number
  /** The retention time in nanoseconds; 0 for an event that is not retained. */
  readonly retentionTime: bigint
  /** The publisher's wall-clock time in microseconds. */
  readonly publishTime: number
  readonly publisherName: string
  readonly patterns: readonly Uint8Array[]
  readonly data: Uint8Array
}

export const FRESH_EVENT: EventContent = {
  priority: EVT_PRIORITIES - 1,
  retentionTime: 0n,
  publishTime: 0,
  publisherName: '',
  patterns: [],
  data: new Uint8Array(),
}

/** A published event. Its `number` is the lower 32 bits of `id`. */
export interface ServiceEvent extends EventContent, Ticket {
  readonly id: bigint
  readonly channel: number
  /** The retention time; 0 if the event never expires or is not retained. */
  readonly ttlMs: number
  readonly renewals: 0
}

/** An open channel as its owner knows it. */
export interface OpenedChannel {
  readonly number: number
  readonly channel: number
  readonly name: string
}

/** A 64-bit integer with the high 32 bits first, unlike U64. */
const LONG = mapped(recordOf({ high: U32, low: U32 }), {
  encode: (value: bigint) => ({ high: Number(value >> 32n), low: Number(value & 0xffff_ffffn) }),
  decode: ({ high, low }) => (BigInt(high) << 32n) | BigInt(low),
})
/** Rejects priorities for which subscribers have no queue. */
const PRIORITY = mapped(U32, {
  encode: (priority: number) => priority,
  decode: priority => {
    if (priority >= EVT_PRIORITIES) throw new RangeError(`an event has priority ${priority}`)
    return priority
  },
})
const CONTENT_FIELDS = {
  priority: PRIORITY,
  retentionTime: LONG,
  publishTime: U53,
  publisherName: TEXT,
  patterns: listOf(VIEW),
  data: VIEW,
}
const PUBLISH = recordOf({ channel: U53, content: recordOf(CONTENT_FIELDS) })
/**
 * Decodes a publish command from a copy, because the event outlives the command. Patterns and data are views of that
 * copy.
 */
const COPIED_PUBLISH: typeof PUBLISH = { ...PUBLISH, read: fields => decodeWith(PUBLISH, fields.rest().slice()) }
/** An event without retention, whose `number` is reserved. Its patterns and data are views of the command. */
const BATCHED_EVENT = recordOf({ channel: U53, number: U32, content: recordOf(CONTENT_FIELDS) })
export type BatchedEvent = Decoded<typeof BATCHED_EVENT>
const OPENED_CHANNEL = recordOf({ number: U53, channel: U53, name: TEXT })

const COMMAND = variantOf(
  {
    open: [1, recordOf({ number: U53, canCreate: STRICT_FLAG, clock: U53, name: TEXT })],
    changeOpens: [2, recordOf({ closed: listOf(U53), lost: listOf(OPENED_CHANNEL) })],
    unlink: [3, recordOf({ name: TEXT })],
    publish: [4, COPIED_PUBLISH],
    clear: [5, recordOf({ channel: U53, id: LONG })],
    expire: [6, recordOf({ ids: listOf(LONG) })],
    reserve: [7, recordOf({ count: U32 })],
    batch: [8, recordOf({ events: listOf(BATCHED_EVENT) })],
  },
  unknownCommand,
)
export type EvtCommand = Decoded<typeof COMMAND>
export const isEvtBookkeeping = COMMAND.hasKind('open', 'changeOpens', 'expire')
export const isEvtPipelining = COMMAND.hasKind('reserve', 'batch')

/** An event in a snapshot. */
export const RETAINED_EVENT: FieldCodec<ServiceEvent> = mapped(
  sized(recordOf({ channel: U53, owner: OWNER, number: U32, ...CONTENT_FIELDS })),
  {
    encode: (event: ServiceEvent) => event,
    decode: saved => eventOf(saved, saved.channel, saved.owner, saved.number),
  },
)

/** Encodes a command that opens a channel. `clock` is the sender's wall-clock time in microseconds. */
export function openChannelCommand(number: number, name: string, canCreate: boolean, clock: number): Uint8Array {
  return encodeWith(COMMAND, { kind: 'open', number, canCreate, clock, name })
}

/** Sent by the owner. Closes the `closed` handles and restores the `lost` ones, which it still uses. */
export function changeOpensCommand(closed: readonly number[], lost: readonly OpenedChannel[]): Uint8Array {
  return encodeWith(COMMAND, { kind: 'changeOpens', closed, lost })
}

export function unlinkChannelCommand(name: string): Uint8Array {
  return encodeWith(COMMAND, { kind: 'unlink', name })
}

export function publishEventCommand(channel: number, content: EventContent): Uint8Array {
  return encodeWith(COMMAND, { kind: 'publish', channel, content })
}

/** Reserves consecutive event ids of the sender's node. */
export function reserveIdsCommand(count: number): Uint8Array {
  return encodeWith(COMMAND, { kind: 'reserve', count })
}

export function publishBatchCommand(events: readonly BatchedEvent[]): Uint8Array {
  return encodeWith(COMMAND, { kind: 'batch', events })
}

export function clearEventCommand(channel: number, id: bigint): Uint8Array {
  return encodeWith(COMMAND, { kind: 'clear', channel, id })
}

/** Sent by any replica. Deletes events whose retention time has elapsed. */
export function expireEventsCommand(events: readonly ServiceEvent[]): Uint8Array {
  return encodeWith(COMMAND, { kind: 'expire', ids: events.map(({ id }) => id) })
}

/** Throws a RangeError for a malformed command. */
export function decodeEvtCommand(bytes: Uint8Array): EvtCommand {
  return decodeWith(COMMAND, bytes)
}

/** An event id is the publisher's node id and a per-node number (spec: ais 5.4). */
export function eventIdOf({ nodeId }: Owner, number: number): bigint {
  return (BigInt(nodeId) << 32n) | BigInt(number)
}

export function eventOf(content: EventContent, channel: number, owner: Owner, number: number): ServiceEvent {
  const { retentionTime } = content
  // Round up, so that an event never expires early.
  const ms = (retentionTime + NANOSECONDS_PER_MS - 1n) / NANOSECONDS_PER_MS
  const ttlMs = retentionTime === FOREVER ? 0 : Number(ms)
  const { priority, publishTime, publisherName, patterns, data } = content
  // No object spread: this runs for every event.
  return {
    id: eventIdOf(owner, number),
    channel,
    owner,
    number,
    priority,
    retentionTime,
    publishTime,
    publisherName,
    patterns,
    data,
    ttlMs,
    renewals: 0,
  }
}
