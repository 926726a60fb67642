// The replicated state machine of the event service: channels, their open handles and their retained events (spec: ais
// 5.3 to 5.5). Inputs are commands in log order and departed owners; outputs are results and every published event, in
// the same order on all nodes. It reads no local clock and does not know subscriptions.

import { encodeWith, listOf, recordOf, STRICT_FLAG, TEXT, U32, U53, versioned } from '../../connection/codecs/codecs.js'
import { type RestoreSteps, restoreAtOnce, type SnapshotInput } from '../../connection/codecs/snapshot-input.js'
import { bytesOf, type SnapshotView } from '../../connection/codecs/snapshot-view.js'
import { type Owner, type Stake, TICKET_FIELDS, type Ticket, TicketBook } from '../../coordination/claims/tickets.js'
import { ITEM_BYTES, utf8Length } from '../../coordination/quota/size-limit.js'
import { type HeapView, HeapViews, ViewedMap, ViewedSet } from '../../coordination/state-machine/heap-views.js'
import { AT_ONCE, type Background, eachOf, encodedView, type Work } from '../../coordination/state-machine/steps.js'
import { RetentionStarts } from '../../coordination/time/retention-starts.js'
import { BASE_LEVEL, hasRule, RULE_LEVELS } from '../../replication/consensus/feature-rules.js'
import { EventGap } from './gap.js'
import {
  decodeEvtCommand,
  EVT_RESERVED_IDS_MAX,
  type EventContent,
  type EvtCommand,
  eventIdOf,
  eventOf,
  isEvtBookkeeping,
  isEvtPipelining,
  LAST_RESERVED_ID,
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
  /** If false, the events of a batch are not reported. Defaults to true. */
  hasUsers?(channel: number): boolean
  /** A snapshot has skipped events that it does not retain. Their channels are unknown. */
  missed?(): void
  /** A retained event was deleted. */
  forgotten(event: ServiceEvent): void
  /** The owner closed the handle or left. */
  closed(open: Ticket): void
}

interface Channel {
  readonly id: number
  readonly name: string
  isLinked: boolean
  readonly opens: ViewedSet<ChannelOpen>
  retained: EventList
}

/** The retained events of a channel, in publication order. They can be dropped together, in constant time. */
interface EventList {
  readonly events: ViewedSet<ServiceEvent>
  bytes: number
  isDropped: boolean
}

type RetainedEvents = ViewedMap<bigint, { readonly event: ServiceEvent; readonly list: EventList }>

interface ChannelOpen extends Ticket {
  readonly channel: Channel
}

type CommandOf<Kind extends EvtCommand['kind']> = Extract<EvtCommand, { readonly kind: Kind }>

const MAX_EVENT_NUMBER = 2 ** 32 - 1

const OPEN = recordOf(TICKET_FIELDS)
/** That many `opens` follow. */
const CHANNEL = recordOf({ id: U53, name: TEXT, isLinked: STRICT_FLAG, opens: U32 })
/** A snapshot starts with this record. That many `channels` follow, and then the list of retained events. */
const HEAD = versioned(
  1,
  'the event channels',
  recordOf({
    lastChannel: U53,
    numbers: listOf(recordOf({ nodeId: U32, number: U32 })),
    channels: U32,
  }),
)

const NOT_FOUND: EvtAnswer = { isDone: false, channel: 0, event: 0n }

export class ChannelTable {
  readonly isBookkeeping = isEvtBookkeeping
  readonly stored = { bytes: 0, growthOf: (command: Uint8Array): number => this.#growthOf(command) }
  /** The start of each event's retention time, keyed by `retentionIdOf`. */
  readonly starts = new RetentionStarts()
  #level = BASE_LEVEL
  readonly #output: ChannelOutput
  readonly #background: Background
  #views = new HeapViews()
  #channels = new ViewedMap<number, Channel>(this.#views)
  /** Channels that have not been unlinked. */
  #byName = new ViewedMap<string, Channel>(this.#views)
  #opens = new TicketBook<ChannelOpen>()
  /** Includes the events of dropped lists, until they are removed in the background. */
  #retained: RetainedEvents = new ViewedMap(this.#views)
  #eventCount = 0
  /** The last event number of each node. It outlives the node's clients, so that ids are not reused. */
  #numbers = new Map<number, number>()
  /** The position of each node in `#numbers`, which is the same on all replicas. */
  #positions = new Map<number, number>()
  #lastChannel = 0

  constructor(output: ChannelOutput, background = AT_ONCE) {
    this.#output = output
    this.#background = background
  }

  /** The number of retained events. */
  get size(): number {
    return this.#eventCount
  }

  hasOpen(owner: Owner, number: number): boolean {
    return this.#opens.find(owner, number) !== undefined
  }

  /** The channels that can be opened by name, with their numbers of open handles and retained events. */
  *named(): Generator<{ readonly name: string; readonly openings: number; readonly retained: number }> {
    for (const { name, opens, retained } of this.#byName.existing()) {
      yield { name, openings: opens.size, retained: retained.events.size }
    }
  }

  /** The channel's retained events, in publication order. */
  retained(channel: number): Iterable<ServiceEvent> {
    return this.#channels.get(channel)?.retained.events ?? []
  }

  isRetained(event: ServiceEvent): boolean {
    return findEvent(this.#retained, event.id) === event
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
      case 'reserve':
      case 'batch':
        return this.#pipeline(command, owner)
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
    this.#level = level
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
    if (isEvtPipelining(bytes)) return 0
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
    return this.#add(this.#lastChannel, name, true)
  }

  #add(id: number, name: string, isLinked: boolean): Channel {
    const channel = { id, name, isLinked, opens: new ViewedSet<ChannelOpen>(this.#views), retained: this.#emptyList() }
    if (isLinked) this.#byName.set(name, channel)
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
      this.#attach(this.#channels.get(channel) ?? this.#add(channel, name, false), owner, number)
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
    this.#views.change(channel).isLinked = false
    this.#forgetAll(channel)
    this.#reap(channel)
    return { isDone: true, channel: channel.id, event: 0n }
  }

  /** Deletes a channel that is unlinked and has no open handle. */
  #reap(channel: Channel): void {
    if (channel.opens.size > 0 || channel.isLinked) return
    this.#channels.delete(channel.id)
    this.stored.bytes -= channelSizeOf(channel)
    this.#forgetAll(channel)
  }

  #publish({ channel: id, content }: CommandOf<'publish'>, owner: Owner): EvtAnswer {
    const channel = this.#channels.get(id)
    if (channel === undefined) return NOT_FOUND
    const event = eventOf(content, channel.id, owner, this.#nextNumber(owner))
    if (event.retentionTime > 0n) this.#retain(channel, event, this.starts)
    this.#report('published', event)
    return { isDone: true, channel: channel.id, event: event.id }
  }

  #pipeline(command: CommandOf<'reserve' | 'batch'>, owner: Owner): EvtAnswer {
    if (!hasRule(this.#level, 'pipelinedEvents'))
      throw new RangeError(`the command '${command.kind}' needs feature level ${RULE_LEVELS.pipelinedEvents}`)
    if (command.kind === 'batch' && command.events.some(({ channel }) => !this.#channels.has(channel))) return NOT_FOUND
    return command.kind === 'batch' ? this.#publishBatch(command, owner) : this.#reserve(command, owner)
  }

  /** Fails if the numbers are not consecutive, which is possible once they wrap. */
  #reserve({ count }: CommandOf<'reserve'>, owner: Owner): EvtAnswer {
    if (count < 1 || count > EVT_RESERVED_IDS_MAX) throw new RangeError(`cannot reserve ${count} event ids`)
    const first = this.#nextNumber(owner)
    let last = first
    for (let i = 1; i < count; i++) last = this.#nextNumber(owner)
    return { isDone: last === first + count - 1, channel: 0, event: eventIdOf(owner, first) }
  }

  #publishBatch({ events }: CommandOf<'batch'>, owner: Owner): EvtAnswer {
    if (events.some(({ content }) => content.retentionTime > 0n)) throw new RangeError('a batch has a retained event')
    for (const { channel, number, content } of events) {
      // EventGap detects skipped events by this counter.
      this.#nextNumber(owner)
      if (this.#output.hasUsers?.(channel) === false) continue
      const copy = {
        ...content,
        patterns: content.patterns.map(pattern => pattern.slice()),
        data: content.data.slice(),
      }
      this.#report('published', eventOf(copy, channel, owner, number))
    }
    return { isDone: true, channel: 0, event: 0n }
  }

  #nextNumber(owner: Owner): number {
    let number = this.#numbers.get(owner.nodeId) ?? LAST_RESERVED_ID
    // Numbers wrap at 32 bits. Skip those that retained events still use.
    do number = number === MAX_EVENT_NUMBER ? LAST_RESERVED_ID + 1 : number + 1
    while (findEvent(this.#retained, eventIdOf(owner, number)) !== undefined)
    this.#setNumber(owner.nodeId, number)
    return number
  }

  #setNumber(nodeId: number, number: number): void {
    if (!this.#numbers.has(nodeId)) this.#positions.set(nodeId, this.#numbers.size)
    this.#numbers.set(nodeId, number)
  }

  #emptyList(): EventList {
    return { events: new ViewedSet(this.#views), bytes: 0, isDropped: false }
  }

  #count(list: EventList, events: number, bytes: number): void {
    list.bytes += bytes
    this.stored.bytes += bytes
    this.#eventCount += events
  }

  #retain({ retained: list }: Channel, event: ServiceEvent, starts: RetentionStarts): void {
    // After the numbers have wrapped, a dropped event may still have this id.
    if (this.#retained.has(event.id)) this.#unindex(event)
    list.events.add(event)
    this.#retained.set(event.id, { event, list })
    this.#count(list, 1, eventSizeOf(event))
    if (event.ttlMs > 0) starts.begin(this.retentionIdOf(event), event.publishTime)
  }

  #clear({ channel, id }: CommandOf<'clear'>): EvtAnswer {
    const event = findEvent(this.#retained, id)
    if (event?.channel !== channel) return NOT_FOUND
    this.#forget(event)
    return { isDone: true, channel, event: event.id }
  }

  #expire(ids: readonly bigint[]): EvtAnswer {
    for (const id of ids) {
      const event = findEvent(this.#retained, id)
      if (event !== undefined) this.#forget(event)
    }
    return { isDone: true, channel: 0, event: 0n }
  }

  #forget(event: ServiceEvent): void {
    const { list } = this.#retained.get(event.id)!
    list.events.delete(event)
    this.#count(list, -1, -eventSizeOf(event))
    this.#unindex(event)
    this.#report('forgotten', event)
  }

  #forgetAll(channel: Channel): void {
    const list = this.#views.change(channel.retained)
    list.isDropped = true
    channel.retained = this.#emptyList()
    this.#count(list, -list.events.size, -list.bytes)
    this.#background.add(
      eachOf(list.events, event => {
        if (this.#retained.get(event.id)?.list === list) this.#unindex(event)
        this.#output.forgotten(event)
      }),
    )
  }

  #unindex(event: ServiceEvent): void {
    this.#retained.delete(event.id)
    this.starts.end(this.retentionIdOf(event))
  }

  /** Notifications keep their order, even while earlier ones are delivered in the background. */
  #report(change: 'published' | 'forgotten', event: ServiceEvent): void {
    if (this.#background.isIdle) this.#output[change](event)
    else this.#background.add(eachOf([event], () => this.#output[change](event)))
  }

  snapshot(): Uint8Array {
    return bytesOf(this.openSnapshot())
  }

  restore(snapshot: Uint8Array): void {
    restoreAtOnce(snapshot, input => this.restoreInSteps(input))
  }

  openSnapshot(): SnapshotView {
    const view = this.#views.open()
    const [channels, retained, eventCount] = [this.#channels, this.#retained, this.#eventCount]
    const numbers = Array.from(this.#numbers, ([nodeId, number]) => ({ nodeId, number }))
    const head = encodeWith(HEAD, { lastChannel: this.#lastChannel, numbers, channels: channels.size })
    // The stored size counts ITEM_BYTES in place of the fixed fields of each channel and event.
    const variableBytes = this.stored.bytes - (channels.size + eventCount) * ITEM_BYTES
    const fixedBytes =
      channels.size * CHANNEL.minBytes + this.#opens.size * OPEN.minBytes + eventCount * RETAINED_EVENT.minBytes
    return encodedView(head.length + U32.minBytes + fixedBytes + variableBytes, view, function* (fields) {
      yield head
      for (const channel of channels.values(view)) {
        CHANNEL.write(fields, { ...view.of(channel), opens: channel.opens.sizeIn(view) })
        yield
        yield* eachOf(channel.opens.values(view), open => OPEN.write(fields, open))
      }
      fields.u32(eventCount)
      yield* eachOf(retained.values(view), ({ event, list }) => {
        if (!view.of(list).isDropped) RETAINED_EVENT.write(fields, event)
      })
    })
  }

  /** Replaces the whole state, and reports in the background the retained events that were added or deleted. */
  *restoreInSteps(input: SnapshotInput, starts = new RetentionStarts()): RestoreSteps {
    const { lastChannel, numbers, channels } = yield* input.one(HEAD.read)
    const next = new ChannelTable(this.#output)
    const gap = new EventGap(this.#numbers, numbers)
    for (const { nodeId, number } of numbers) next.#setNumber(nodeId, number)
    for (let i = 0; i < channels; i++) {
      const { id, name, isLinked, opens } = yield* input.one(CHANNEL.read)
      const channel = next.#add(id, name, isLinked)
      yield* input.each(opens, OPEN.read, ({ owner, number }) => next.#attach(channel, owner, number))
    }
    yield* input.list(RETAINED_EVENT.read, event => {
      const channel = next.#channels.get(event.channel)
      const known = findEvent(this.#retained, event.id)
      gap.recover(event)
      // Keep the existing object, so that its expiry timer keeps running.
      if (channel !== undefined) next.#retain(channel, known?.channel === event.channel ? known : event, starts)
    })
    yield* starts.keepOnly(id => {
      const nodeId = numbers[Math.floor(id / (MAX_EVENT_NUMBER + 1))]?.nodeId ?? 0
      return next.#retained.has(eventIdOf({ nodeId, pid: 0 }, id % (MAX_EVENT_NUMBER + 1)))
    })
    return () => {
      const before = this.#retained
      this.#views = next.#views
      this.#channels = next.#channels
      this.#byName = next.#byName
      this.#opens = next.#opens
      this.#retained = next.#retained
      this.#eventCount = next.#eventCount
      this.#numbers = next.#numbers
      this.#positions = next.#positions
      this.#lastChannel = lastChannel
      this.stored.bytes = next.stored.bytes
      this.starts.reset(starts)
      if (gap.hasLoss) this.#background.add(eachOf([this.#output], output => output.missed?.()))
      this.#background.add(this.#reportDifference(before, this.#retained, this.#views.open()))
    }
  }

  *#reportDifference(before: RetainedEvents, after: RetainedEvents, view: HeapView): Work {
    yield* eachOf(before.values(), ({ event, list }) => {
      if (!list.isDropped && findEvent(after, event.id) !== event) this.#output.forgotten(event)
    })
    yield* eachOf(after.values(view), ({ event }) => {
      if (findEvent(before, event.id) !== event) this.#output.published(event)
    })
    view.close()
  }
}

function findEvent(retained: RetainedEvents, id: bigint): ServiceEvent | undefined {
  const entry = retained.get(id)
  return entry === undefined || entry.list.isDropped ? undefined : entry.event
}

function channelSizeOf({ name }: { readonly name: string }): number {
  return ITEM_BYTES + utf8Length(name)
}

function eventSizeOf({ publisherName, patterns, data }: EventContent): number {
  const patternBytes = patterns.reduce((sum, { length }) => sum + U32.minBytes + length, 0)
  return ITEM_BYTES + utf8Length(publisherName) + patternBytes + data.length
}
