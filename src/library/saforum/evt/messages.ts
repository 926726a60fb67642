// The commands of the event service, and how its events are written (spec: ais 5.2, 5.4). In: what a program asks for.
// Out: bytes, and events back. Little-endian. A number of 64 bits has its higher half first. Must not know: which
// channels there are.

import { checkRead, FieldReader, FieldWriter } from '../../codecs/fields.js'
import { type Owner, readOwner, type Ticket, writeOwner } from '../../coordination/state/tickets.js'

export const EVT_PRIORITIES = 4
export const EVT_MAX_DATA_BYTES = 64 << 10
export const EVT_MAX_PATTERNS = 64
export const EVT_MAX_PATTERN_BYTES = 1024
/** An event with this retention time stays until it is cleared. */
const FOR_EVER = 2n ** 63n - 1n

const NANOSECONDS_PER_MS = 1_000_000n

export const EvtCommand = { OPEN: 1, CHANGE_OPENS: 2, UNLINK: 3, PUBLISH: 4, CLEAR: 5, EXPIRE: 6 } as const

/** What its publisher says of an event. */
export interface EventContent {
  /** 0 is the highest one. */
  readonly priority: number
  /** Nanoseconds; 0 for an event that is not kept. */
  readonly retentionTime: bigint
  /** The time of day at the publisher, in microseconds. */
  readonly publishTime: number
  readonly publisherName: string
  readonly patterns: readonly Uint8Array[]
  readonly data: Uint8Array
}

/** `number`: the lower half of its id. */
export interface ServiceEvent extends EventContent, Ticket {
  readonly id: bigint
  readonly channel: number
  /** How long it is retained; 0 for ever, or not at all. */
  readonly ttlMs: number
  readonly renewals: 0
}

/** An open channel as its owner knows it. */
export interface OpenedChannel {
  readonly number: number
  readonly channel: number
  readonly name: string
}

/** `clock`: the time of day at the owner, in microseconds. */
export function openChannelCommand(number: number, name: string, canCreate: boolean, clock: number): Uint8Array {
  const fields = begin(EvtCommand.OPEN)
  fields.u53(number)
  fields.u32(canCreate ? 1 : 0)
  fields.u53(clock)
  fields.text(name)
  return fields.finish()
}

/** By the owner: it has closed some, and still uses others. */
export function changeOpensCommand(closed: readonly number[], lost: readonly OpenedChannel[]): Uint8Array {
  const fields = begin(EvtCommand.CHANGE_OPENS)
  fields.list(closed, number => fields.u53(number))
  fields.list(lost, ({ number, channel, name }) => {
    fields.u53(number)
    fields.u53(channel)
    fields.text(name)
  })
  return fields.finish()
}

export function unlinkChannelCommand(name: string): Uint8Array {
  const fields = begin(EvtCommand.UNLINK)
  fields.text(name)
  return fields.finish()
}

export function publishEventCommand(channel: number, content: EventContent): Uint8Array {
  const fields = begin(EvtCommand.PUBLISH)
  fields.u53(channel)
  writeContent(fields, content)
  return fields.finish()
}

export function clearEventCommand(channel: number, id: bigint): Uint8Array {
  const fields = begin(EvtCommand.CLEAR)
  fields.u53(channel)
  writeLong(fields, id)
  return fields.finish()
}

/** By anyone: the time of these events has passed. */
export function expireEventsCommand(events: readonly ServiceEvent[]): Uint8Array {
  const fields = begin(EvtCommand.EXPIRE)
  fields.list(events, ({ id }) => writeLong(fields, id))
  return fields.finish()
}

function begin(kind: number): FieldWriter {
  const fields = new FieldWriter()
  fields.u32(kind)
  return fields
}

/** (spec: ais 5.4) */
export function eventIdOf({ nodeId }: Owner, number: number): bigint {
  return (BigInt(nodeId) << 32n) | BigInt(number)
}

export function eventOf(content: EventContent, channel: number, owner: Owner, number: number): ServiceEvent {
  const { retentionTime } = content
  // Never too short.
  const ms = (retentionTime + NANOSECONDS_PER_MS - 1n) / NANOSECONDS_PER_MS
  const ttlMs = retentionTime === FOR_EVER ? 0 : Number(ms)
  const { priority, publishTime, publisherName, patterns, data } = content
  // One by one: for every event, a spread would take too long.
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

/** For a snapshot. */
export function encodeServiceEvent(event: ServiceEvent): Uint8Array {
  const fields = new FieldWriter()
  fields.u53(event.channel)
  writeOwner(fields, event.owner)
  fields.u32(event.number)
  writeContent(fields, event)
  return fields.finish()
}

/** Patterns and data are views. */
export function decodeServiceEvent(bytes: Uint8Array): ServiceEvent {
  const fields = new FieldReader(bytes)
  const channel = fields.u53()
  const owner = readOwner(fields)
  const number = fields.u32()
  const content = readContent(fields)
  checkRead(fields)
  return eventOf(content, channel, owner, number)
}

function writeContent(fields: FieldWriter, content: EventContent): void {
  fields.u32(content.priority)
  writeLong(fields, content.retentionTime)
  fields.u53(content.publishTime)
  fields.text(content.publisherName)
  fields.list(content.patterns, pattern => fields.bytes(pattern))
  fields.bytes(content.data)
}

/** Patterns and data are views. Throws RangeError for a priority that does not exist: no queue has a place for it. */
export function readContent(fields: FieldReader): EventContent {
  const priority = fields.u32()
  if (priority >= EVT_PRIORITIES) throw new RangeError(`an event has priority ${priority}`)
  return {
    priority,
    retentionTime: readLong(fields),
    publishTime: fields.u53(),
    publisherName: fields.text(),
    patterns: fields.list(4, () => fields.bytes()),
    data: fields.bytes(),
  }
}

function writeLong(fields: FieldWriter, value: bigint): void {
  fields.u32(Number(value >> 32n))
  fields.u32(Number(value & 0xffff_ffffn))
}

export function readLong(fields: FieldReader): bigint {
  return (BigInt(fields.u32()) << 32n) | BigInt(fields.u32())
}
