// The replicated state machine of the event service: channels, their open handles and their retained events (spec: ais
// 5.3 to 5.5). Inputs are commands in log order and departed owners; outputs are results and every published event, in
// the same order on all nodes. It reads no local clock and does not know subscriptions.

import {
  decodeWith,
  encodeWith,
  listOf,
  recordOf,
  STRICT_FLAG,
  TEXT,
  U32,
  U53,
  versioned,
} from '../../codecs/codecs.js'
import { RetentionStarts } from '../../coordination/state/retention-starts.js'
import { ITEM_BYTES, utf8Length } from '../../coordination/state/size-limit.js'
import { type Owner, type Stake, TICKET_FIELDS, type Ticket, TicketBook } from '../../coordination/state/tickets.js'
import {
  decodeEvtCommand,
  type EventContent,
  type EvtCommand,
  eventIdOf,
  eventOf,
  isEvtBookkeeping,
  RETAINED_EVENT,
  type ServiceEvent,
} from './messages.js'

/** `channel` and `event` are the ids that the command opened or published; 0 if the channel does not exist. */
export interface EvtAnswer {
  readonly isDone: boolean
  readonly channel: number
  readonly event: bigint
}

export interface ChannelOutput {
  /** Called for each published event, including a retained one that this node missed and learns from a snapshot. */
  published(event: ServiceEvent): void
  /** A retained event was deleted. */
  forgotten(event: ServiceEvent): void
  /** The owner closed the handle or left. */
  closed(open: Ticket): void
}

interface Channel {
  readonly id: number
  readonly name: string
  readonly opens: Set<ChannelOpen>
  /** The retained events, in publication order. */
  readonly retained: Set<ServiceEvent>
}

interface ChannelOpen extends Ticket {
  readonly channel: Channel
}

type CommandOf<Kind extends EvtCommand['kind']> = Extract<EvtCommand, { readonly kind: Kind }>

/** Event ids up to this value are reserved, and are never assigned to published events. */
const LAST_RESERVED_ID = 1000
const MAX_EVENT_NUMBER = 2 ** 32 - 1

const CHANNEL = recordOf({ id: U53, name: TEXT, isLinked: STRICT_FLAG, opens: listOf(recordOf(TICKET_FIELDS)) })
const SNAPSHOT = versioned(
  1,
  'the event channels',
  recordOf({
    lastChannel: U53,
    numbers: listOf(recordOf({ nodeId: U32, number: U32 })),
    channels: listOf(CHANNEL),
    events: listOf(RETAINED_EVENT),
  }),
)

const NOT_FOUND: EvtAnswer = { isDone: false, channel: 0, event: 0n }

export class ChannelTable {
  readonly isBookkeeping = isEvtBookkeeping
  readonly stored = { bytes: 0, growthOf: (command: Uint8Array): number => this.#growthOf(command) }
  /** The start of each event's retention time, keyed by `retentionIdOf`. */
  readonly starts = new RetentionStarts()
  readonly retainedSince = this.starts.since
  readonly #output: ChannelOutput
  readonly #channels = new Map<number, Channel>()
  /** Channels that have not been unlinked. */
  readonly #byName = new Map<string, Channel>()
  readonly #opens = new TicketBook<ChannelOpen>()
  readonly #retained = new Map<bigint, ServiceEvent>()
  /** The last event number of each node. It outlives the node's clients, so that ids are not reused. */
  readonly #numbers = new Map<number, number>()
  /** The position of each node in `#numbers`, which is the same on all replicas. */
  readonly #positions = new Map<number, number>()
  #lastChannel = 0

  constructor(output: ChannelOutput) {
    this.#output = output
  }

  hasOpen(owner: Owner, number: number): boolean {
    return this.#opens.find(owner, number) !== undefined
  }

  /** The channels that can be opened by name, with their numbers of open handles and retained events. */
  *named(): Generator<{ readonly name: string; readonly openings: number; readonly retained: number }> {
    for (const { name, opens, retained } of this.#byName.values()) {
      yield { name, openings: opens.size, retained: retained.size }
    }
  }

  /** The channel's retained events, in publication order. */
  retained(channel: number): Iterable<ServiceEvent> {
    return this.#channels.get(channel)?.retained ?? []
  }

  /** A unique key like the event's id, but small enough for a JavaScript number. */
  retentionIdOf({ owner, number }: ServiceEvent): number {
    return (this.#positions.get(owner.nodeId) ?? 0) * (MAX_EVENT_NUMBER + 1) + number
  }

  /** Throws a RangeError for a malformed command, on every replica alike and without changing the state. */
  apply(bytes: Uint8Array, owner: Owner): EvtAnswer {
    const command = decodeEvtCommand(bytes)
    switch (command.kind) {
      case 'open':
        return this.#open(command, owner)
      case 'changeOpens':
        return this.#changeOpens(command, owner)
      case 'unlink':
        return this.#unlink(command.name)
      case 'publish':
        return this.#publish(command, owner)
      case 'clear':
        return this.#clear(command)
      case 'expire':
        return this.#expire(command.ids)
    }
  }

  /** Closes the handles of owners that have left. Their retained events stay. */
  left(owners: readonly Owner[]): void {
    for (const open of this.#opens.of(owners)) this.#close(open)
  }

  prepareRestore(floorMicros: number): void {
    this.starts.prepareRestore()
    this.left(this.#opens.owners)
    this.#lastChannel = Math.max(this.#lastChannel, floorMicros)
  }

  featureLevelChanged(level: number): void {
    this.starts.featureLevelChanged(level)
  }

  advance(timeMicros: number): void {
    this.starts.advance(timeMicros)
  }

  stakeOf(owner: Owner): Stake {
    // rule: absent-owner-keeps-sa-channels
    return this.#opens.stakeOf(owner)
  }

  #growthOf(bytes: Uint8Array): number {
    const command = decodeEvtCommand(bytes)
    if (command.kind === 'publish') return command.content.retentionTime > 0n ? eventSizeOf(command.content) : 0
    return command.kind === 'open' && command.canCreate && !this.#byName.has(command.name) ? channelSizeOf(command) : 0
  }

  #open({ number, canCreate, clock, name }: CommandOf<'open'>, owner: Owner): EvtAnswer {
    if (this.hasOpen(owner, number)) throw new RangeError(`number ${number} is used twice`)
    const known = this.#byName.get(name)
    if (known === undefined && !canCreate) return NOT_FOUND
    const channel = known ?? this.#create(name, clock)
    this.#attach(channel, owner, number)
    return { isDone: true, channel: channel.id, event: 0n }
  }

  #create(name: string, clock: number): Channel {
    // Ids follow the wall clock, so they are not reused even after all nodes have lost their state.
    this.#lastChannel = Math.max(this.#lastChannel + 1, clock)
    const channel = this.#add(this.#lastChannel, name)
    this.#byName.set(name, channel)
    return channel
  }

  #add(id: number, name: string): Channel {
    const channel = { id, name, opens: new Set<ChannelOpen>(), retained: new Set<ServiceEvent>() }
    this.#channels.set(id, channel)
    this.stored.bytes += channelSizeOf(channel)
    return channel
  }

  #attach(channel: Channel, owner: Owner, number: number): void {
    if (this.hasOpen(owner, number)) return
    const open = { owner, number, channel }
    this.#opens.add(open)
    channel.opens.add(open)
  }

  #changeOpens({ closed, lost }: CommandOf<'changeOpens'>, owner: Owner): EvtAnswer {
    for (const number of closed) {
      const open = this.#opens.find(owner, number)
      if (open !== undefined) this.#close(open)
    }
    // A missing channel was unlinked. Recreate it for its remaining users, without making its name visible.
    for (const { number, channel, name } of lost) {
      this.#attach(this.#channels.get(channel) ?? this.#add(channel, name), owner, number)
    }
    return { isDone: true, channel: 0, event: 0n }
  }

  #close(open: ChannelOpen): void {
    this.#opens.delete(open)
    open.channel.opens.delete(open)
    this.#reap(open.channel)
    this.#output.closed(open)
  }

  #unlink(name: string): EvtAnswer {
    const channel = this.#byName.get(name)
    if (channel === undefined) return NOT_FOUND
    this.#byName.delete(name)
    for (const event of channel.retained) this.#forget(event)
    this.#reap(channel)
    return { isDone: true, channel: channel.id, event: 0n }
  }

  /** Deletes a channel that is unlinked and has no open handle. */
  #reap(channel: Channel): void {
    if (channel.opens.size > 0 || this.#byName.get(channel.name) === channel) return
    this.#channels.delete(channel.id)
    this.stored.bytes -= channelSizeOf(channel)
    for (const event of channel.retained) this.#forget(event)
  }

  #publish({ channel: id, content }: CommandOf<'publish'>, owner: Owner): EvtAnswer {
    const channel = this.#channels.get(id)
    if (channel === undefined) return NOT_FOUND
    const event = eventOf(content, channel.id, owner, this.#nextNumber(owner))
    if (event.retentionTime > 0n) this.#retain(channel, event)
    this.#output.published(event)
    return { isDone: true, channel: channel.id, event: event.id }
  }

  #nextNumber(owner: Owner): number {
    let number = this.#numbers.get(owner.nodeId) ?? LAST_RESERVED_ID
    // Numbers wrap at 32 bits. Skip those that retained events still use.
    do number = number === MAX_EVENT_NUMBER ? LAST_RESERVED_ID + 1 : number + 1
    while (this.#retained.has(eventIdOf(owner, number)))
    this.#setNumber(owner.nodeId, number)
    return number
  }

  #setNumber(nodeId: number, number: number): void {
    if (!this.#numbers.has(nodeId)) this.#positions.set(nodeId, this.#numbers.size)
    this.#numbers.set(nodeId, number)
  }

  #retain(channel: Channel, event: ServiceEvent): void {
    channel.retained.add(event)
    this.#retained.set(event.id, event)
    this.stored.bytes += eventSizeOf(event)
    if (event.ttlMs > 0) this.starts.begin(this.retentionIdOf(event), event.publishTime)
  }

  #clear({ channel, id }: CommandOf<'clear'>): EvtAnswer {
    const event = this.#retained.get(id)
    if (event?.channel !== channel) return NOT_FOUND
    this.#forget(event)
    return { isDone: true, channel, event: event.id }
  }

  #expire(ids: readonly bigint[]): EvtAnswer {
    for (const id of ids) {
      const event = this.#retained.get(id)
      if (event !== undefined) this.#forget(event)
    }
    return { isDone: true, channel: 0, event: 0n }
  }

  #forget(event: ServiceEvent): void {
    this.#retained.delete(event.id)
    this.starts.end(this.retentionIdOf(event))
    this.stored.bytes -= eventSizeOf(event)
    this.#channels.get(event.channel)?.retained.delete(event)
    this.#output.forgotten(event)
  }

  snapshot(): Uint8Array {
    return encodeWith(SNAPSHOT, {
      lastChannel: this.#lastChannel,
      numbers: [...this.#numbers].map(([nodeId, number]) => ({ nodeId, number })),
      channels: [...this.#channels.values()].map(channel => ({
        id: channel.id,
        name: channel.name,
        isLinked: this.#byName.get(channel.name) === channel,
        opens: [...channel.opens],
      })),
      events: [...this.#retained.values()],
    })
  }

  /** Replaces the whole state and reports the retained events that were added or deleted. */
  restore(snapshot: Uint8Array): void {
    const { lastChannel, numbers, channels, events } = decodeWith(SNAPSHOT, snapshot)
    const before = new Map(this.#retained)
    for (const kept of [this.#channels, this.#byName, this.#opens, this.#retained, this.#numbers]) kept.clear()
    this.#positions.clear()
    this.starts.reset()
    this.stored.bytes = 0
    this.#lastChannel = lastChannel
    for (const { nodeId, number } of numbers) this.#setNumber(nodeId, number)
    for (const { id, name, isLinked, opens } of channels) {
      const channel = this.#add(id, name)
      if (isLinked) this.#byName.set(name, channel)
      for (const { owner, number } of opens) this.#attach(channel, owner, number)
    }
    for (const event of events) {
      const channel = this.#channels.get(event.channel)
      const known = before.get(event.id)
      // Keep the existing object, so that its expiry timer keeps running.
      if (channel !== undefined) this.#retain(channel, known?.channel === event.channel ? known : event)
    }
    for (const event of before.values()) if (this.#retained.get(event.id) !== event) this.#output.forgotten(event)
    for (const event of this.#retained.values()) if (before.get(event.id) !== event) this.#output.published(event)
  }
}

function channelSizeOf({ name }: { readonly name: string }): number {
  return ITEM_BYTES + utf8Length(name)
}

function eventSizeOf({ publisherName, patterns, data }: EventContent): number {
  const patternBytes = patterns.reduce((sum, { length }) => sum + U32.minBytes + length, 0)
  return ITEM_BYTES + utf8Length(publisherName) + patternBytes + data.length
}
