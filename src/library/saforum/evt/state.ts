// The channels of the event service as a state machine: who has them open, and which events are retained (spec: ais
// 5.3 to 5.5). In: commands in their order, owners that have left. Out: answers, and every event that is published, in
// the one order of all nodes. Must not know: subscriptions, clocks of this host.

import { checkRead, FieldReader, FieldWriter } from '../../codecs/fields.js'
import { type Owner, readOwner, type Ticket, TicketBook, writeOwner } from '../../coordination/state/tickets.js'
import {
  decodeServiceEvent,
  EvtCommand,
  encodeServiceEvent,
  eventIdOf,
  eventOf,
  type OpenedChannel,
  readContent,
  readLong,
  type ServiceEvent,
} from './messages.js'

/** `channel` and `event`: what was opened or published; 0 if there is no such channel. */
export interface EvtAnswer {
  readonly isDone: boolean
  readonly channel: number
  readonly event: bigint
}

export interface ChannelOutput {
  /** Also of a retained event that this node has missed. */
  published(event: ServiceEvent): void
  /** A retained event is no longer kept. */
  forgotten(event: ServiceEvent): void
  /** Its owner has closed it, or has left. */
  closed(open: Ticket): void
}

interface Channel {
  readonly id: number
  readonly name: string
  readonly opens: Set<ChannelOpen>
  /** In the order in which they were published. */
  readonly retained: Set<ServiceEvent>
}

interface ChannelOpen extends Ticket {
  readonly channel: Channel
}

const VERSION = 1
/** Lower ids are reserved. */
const LAST_RESERVED_ID = 1000
const MAX_EVENT_NUMBER = 2 ** 32 - 1
/** In a snapshot: id, name, whether the name leads to it, opens. */
const CHANNEL_LEAST_BYTES = 8 + 4 + 4 + 4
const OPEN_BYTES = 8 + 8
/** Length, channel, owner, number, priority, times, publisher, patterns, data. */
const EVENT_LEAST_BYTES = 4 + 8 + 8 + 4 + 4 + 8 + 8 + 4 + 4 + 4
const LOST_OPEN_LEAST_BYTES = 8 + 8 + 4

const NOTHING: EvtAnswer = { isDone: false, channel: 0, event: 0n }

export class ChannelTable {
  readonly #output: ChannelOutput
  readonly #channels = new Map<number, Channel>()
  /** Those that were not unlinked. */
  readonly #byName = new Map<string, Channel>()
  readonly #opens = new TicketBook<ChannelOpen>()
  readonly #retained = new Map<bigint, ServiceEvent>()
  /** The last number of an event, by node. It outlives the node's programs, so that no id is used again. */
  readonly #numbers = new Map<number, number>()
  #lastChannel = 0

  constructor(output: ChannelOutput) {
    this.#output = output
  }

  hasOpen(owner: Owner, number: number): boolean {
    return this.#opens.find(owner, number) !== undefined
  }

  /** Those that can be opened by their names. `openings`: how often each is open. `retained`: how many events. */
  *named(): Generator<{ readonly name: string; readonly openings: number; readonly retained: number }> {
    for (const { name, opens, retained } of this.#byName.values()) {
      yield { name, openings: opens.size, retained: retained.size }
    }
  }

  /** In the order in which they were published. */
  retained(channel: number): Iterable<ServiceEvent> {
    return this.#channels.get(channel)?.retained ?? []
  }

  /** Throws for what is no command. All replicas do, so nothing changes. */
  apply(command: Uint8Array, owner: Owner): EvtAnswer {
    const fields = new FieldReader(command)
    const kind = fields.u32()
    switch (kind) {
      case EvtCommand.OPEN:
        return this.#open(fields, owner)
      case EvtCommand.CHANGE_OPENS:
        return this.#changeOpens(fields, owner)
      case EvtCommand.UNLINK:
        return this.#unlink(fields)
      case EvtCommand.PUBLISH:
        return this.#publish(fields, owner)
      case EvtCommand.CLEAR:
        return this.#clear(fields)
      case EvtCommand.EXPIRE:
        return this.#expire(fields)
      default:
        throw new RangeError(`unknown command: ${kind}`)
    }
  }

  /** These owners have gone, with their open channels. What they have published stays. */
  left(owners: readonly Owner[]): void {
    for (const open of this.#opens.of(owners)) this.#close(open)
  }

  #open(fields: FieldReader, owner: Owner): EvtAnswer {
    const number = fields.u53()
    const canCreate = fields.u32() === 1
    const clock = fields.u53()
    const name = fields.text()
    checkRead(fields)
    if (this.hasOpen(owner, number)) throw new RangeError(`number ${number} is used twice`)
    const known = this.#byName.get(name)
    if (known === undefined && !canCreate) return NOTHING
    const channel = known ?? this.#create(name, clock)
    this.#attach(channel, owner, number)
    return { isDone: true, channel: channel.id, event: 0n }
  }

  #create(name: string, clock: number): Channel {
    // Ids follow the time of day, so that none is used again even after all nodes have lost their memory.
    this.#lastChannel = Math.max(this.#lastChannel + 1, clock)
    const channel = this.#add(this.#lastChannel, name)
    this.#byName.set(name, channel)
    return channel
  }

  #add(id: number, name: string): Channel {
    const channel = { id, name, opens: new Set<ChannelOpen>(), retained: new Set<ServiceEvent>() }
    this.#channels.set(id, channel)
    return channel
  }

  #attach(channel: Channel, owner: Owner, number: number): void {
    if (this.hasOpen(owner, number)) return
    const open = { owner, number, channel }
    this.#opens.add(open)
    channel.opens.add(open)
  }

  #changeOpens(fields: FieldReader, owner: Owner): EvtAnswer {
    const closed = fields.list(8, () => fields.u53())
    const lost = fields.list(LOST_OPEN_LEAST_BYTES, (): OpenedChannel => {
      return { number: fields.u53(), channel: fields.u53(), name: fields.text() }
    })
    checkRead(fields)
    for (const number of closed) {
      const open = this.#opens.find(owner, number)
      if (open !== undefined) this.#close(open)
    }
    // A channel that has gone was unlinked. Those that still use it meet in it again, and nobody else does.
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

  #unlink(fields: FieldReader): EvtAnswer {
    const name = fields.text()
    checkRead(fields)
    const channel = this.#byName.get(name)
    if (channel === undefined) return NOTHING
    this.#byName.delete(name)
    for (const event of channel.retained) this.#forget(event)
    this.#reap(channel)
    return { isDone: true, channel: channel.id, event: 0n }
  }

  /** A channel stays while it has a name, or is open. */
  #reap(channel: Channel): void {
    if (channel.opens.size > 0 || this.#byName.get(channel.name) === channel) return
    this.#channels.delete(channel.id)
    for (const event of channel.retained) this.#forget(event)
  }

  #publish(command: FieldReader, owner: Owner): EvtAnswer {
    // A copy: the command may be a part of something larger.
    const fields = new FieldReader(command.rest().slice())
    const channel = this.#channels.get(fields.u53())
    const content = readContent(fields)
    checkRead(fields)
    if (channel === undefined) return NOTHING
    const event = eventOf(content, channel.id, owner, this.#nextNumber(owner))
    if (event.retentionTime > 0n) this.#retain(channel, event)
    this.#output.published(event)
    return { isDone: true, channel: channel.id, event: event.id }
  }

  #nextNumber(owner: Owner): number {
    let number = this.#numbers.get(owner.nodeId) ?? LAST_RESERVED_ID
    // After four thousand million events, numbers begin again; an old event may still have one.
    do number = number === MAX_EVENT_NUMBER ? LAST_RESERVED_ID + 1 : number + 1
    while (this.#retained.has(eventIdOf(owner, number)))
    this.#numbers.set(owner.nodeId, number)
    return number
  }

  #retain(channel: Channel, event: ServiceEvent): void {
    channel.retained.add(event)
    this.#retained.set(event.id, event)
  }

  #clear(fields: FieldReader): EvtAnswer {
    const channel = fields.u53()
    const event = this.#retained.get(readLong(fields))
    checkRead(fields)
    if (event?.channel !== channel) return NOTHING
    this.#forget(event)
    return { isDone: true, channel, event: event.id }
  }

  #expire(fields: FieldReader): EvtAnswer {
    const ids = fields.list(8, () => readLong(fields))
    checkRead(fields)
    for (const id of ids) {
      const event = this.#retained.get(id)
      if (event !== undefined) this.#forget(event)
    }
    return { isDone: true, channel: 0, event: 0n }
  }

  #forget(event: ServiceEvent): void {
    this.#retained.delete(event.id)
    this.#channels.get(event.channel)?.retained.delete(event)
    this.#output.forgotten(event)
  }

  snapshot(): Uint8Array {
    const fields = new FieldWriter()
    fields.u32(VERSION)
    fields.u53(this.#lastChannel)
    fields.list([...this.#numbers], ([nodeId, number]) => {
      fields.u32(nodeId)
      fields.u32(number)
    })
    fields.list([...this.#channels.values()], channel => {
      fields.u53(channel.id)
      fields.text(channel.name)
      fields.u32(this.#byName.get(channel.name) === channel ? 1 : 0)
      fields.list([...channel.opens], ({ owner, number }) => {
        writeOwner(fields, owner)
        fields.u53(number)
      })
    })
    fields.list([...this.#retained.values()], event => fields.bytes(encodeServiceEvent(event)))
    return fields.finish()
  }

  /** Replaces everything, and tells which retained events are new here, and which have gone. */
  restore(snapshot: Uint8Array): void {
    const fields = new FieldReader(snapshot)
    const version = fields.u32()
    if (version !== VERSION) throw new RangeError(`the event channels are of version ${version}, not ${VERSION}`)
    const lastChannel = fields.u53()
    const numbers = fields.list(8, () => [fields.u32(), fields.u32()] as const)
    const channels = fields.list(CHANNEL_LEAST_BYTES, () => ({
      id: fields.u53(),
      name: fields.text(),
      isLinked: fields.u32() === 1,
      opens: fields.list(OPEN_BYTES, () => ({ owner: readOwner(fields), number: fields.u53() })),
    }))
    const events = fields.list(EVENT_LEAST_BYTES, () => decodeServiceEvent(fields.bytes().slice()))
    checkRead(fields)
    const before = new Map(this.#retained)
    for (const kept of [this.#channels, this.#byName, this.#opens, this.#retained, this.#numbers]) kept.clear()
    this.#lastChannel = lastChannel
    for (const [nodeId, number] of numbers) this.#numbers.set(nodeId, number)
    for (const { id, name, isLinked, opens } of channels) {
      const channel = this.#add(id, name)
      if (isLinked) this.#byName.set(name, channel)
      for (const { owner, number } of opens) this.#attach(channel, owner, number)
    }
    for (const event of events) {
      const channel = this.#channels.get(event.channel)
      const known = before.get(event.id)
      // The same object: whoever measures its time goes on.
      if (channel !== undefined) this.#retain(channel, known?.channel === event.channel ? known : event)
    }
    for (const event of before.values()) if (this.#retained.get(event.id) !== event) this.#output.forgotten(event)
    for (const event of this.#retained.values()) if (before.get(event.id) !== event) this.#output.published(event)
  }
}
