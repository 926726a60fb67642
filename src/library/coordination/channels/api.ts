// Channels on which programs publish events. In: calls. Out: events, in one order at all subscribers. They travel in a
// process group of their own. Those that are retained are kept in a shared map, too, for subscribers that come later.

// biome-ignore-all lint/complexity/noArguments: a rest parameter would make surplus arguments valid in TypeScript.

import { randomInt } from 'node:crypto'
import { CHANNEL_GROUP_PREFIX } from '../../../engine/services/cpg/shared-groups.js'
import { checkBoolean, checkFunction, U32_MAX } from '../../core/arguments.js'
import type { ClusterContext } from '../../core/context.js'
import { ClosedError } from '../../core/errors.js'
import { EventStream, type Tracking } from '../../core/event-stream.js'
import type { Member, MessageEvent } from '../../core/events.js'
import type { Group, JoinOptions } from '../../core/group.js'
import type { ClusterHandle } from '../../core/handle.js'
import { checkOptions, type OptionChecks } from '../../core/options.js'
import { checkSurplusArguments } from '../../core/surplus-arguments.js'
import type { ValueFormat } from '../../core/values.js'
import { type ValueOptions, valueFormatOf } from '../../core/values.js'
import { checkTime } from '../../core/wait-options.js'
import { clock, dateOf } from '../backend/clock.js'
import { MapService } from '../maps/api.js'
import type { SharedEntry } from '../maps/state.js'
import { decodePublished, encodePublished, type PublishedEvent } from './message.js'

export interface PublishOptions {
  /** Programs that subscribe in this time get the event, too. `Infinity`: until `clear`. */
  readonly retainMs?: number
}

export interface SubscribeOptions<Value> {
  /** Only events for which it returns true. */
  readonly filter?: (value: Value, event: ReceivedEvent<Value>) => boolean
  /** First the events that are retained, in the order in which they were published. */
  readonly retained?: boolean
}

export interface ReceivedEvent<Value> extends Member {
  readonly value: Value
  /** By the clock of the publisher's node. */
  readonly publishedAt: Date
  /** It was published before this program subscribed. */
  readonly isRetained: boolean
}

const PUBLISH_CHECKS: OptionChecks<PublishOptions> = {
  retainMs: (name, time) => time === Number.POSITIVE_INFINITY || checkTime(name, time),
}
const SUBSCRIBE_CHECKS = { filter: checkFunction, retained: checkBoolean }

type Subscriber = (id: string, from: Member, event: PublishedEvent) => void

/** The membership of this program in a channel's group, shared by all that use the channel. */
class ChannelGroup {
  readonly group: Promise<Group>
  readonly subscribers = new Set<Subscriber>()
  readonly streams = new Set<EventStream<unknown>>()
  users = 0
  leaving: Promise<unknown> | undefined
  /** Why it brings no more events. */
  end: Error | undefined
  /** Called once it brings no more events. */
  ended: () => void = () => {}

  constructor(join: (options: JoinOptions) => Promise<Group>) {
    this.group = join({
      onEvent: event => {
        if (event.type === 'message') this.#received(event)
      },
      onEnd: error => {
        this.end = error ?? new ClosedError('the channel')
        this.ended()
        for (const stream of this.streams) stream.end(error)
      },
    })
  }

  #received({ nodeId, pid, data }: MessageEvent): void {
    const event = decodePublished(data)
    if (event === undefined) return
    const from = { nodeId, pid }
    for (const subscriber of this.subscribers) subscriber(idOf(from, event), from, event)
  }
}

/** The channels that this program uses. */
export function channelServiceOf(cluster: ClusterHandle): ChannelService {
  return cluster.context.feature('channels', () => new ChannelService(cluster))
}

export async function openChannel<Value>(
  cluster: ClusterHandle,
  name: string,
  options?: ValueOptions,
): Promise<EventChannel<Value>> {
  const format = valueFormatOf<Value>(name, options, 'channel', cluster.context)
  const service = channelServiceOf(cluster)
  return new EventChannel(service, name, format, await service.open(name))
}

export class ChannelService {
  readonly #cluster: ClusterHandle
  readonly retained: MapService
  readonly #incarnation = randomInt(U32_MAX)
  readonly #groups = new Map<string, ChannelGroup>()
  #last = 0

  constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
    this.retained = new MapService(cluster, 'events')
  }

  get context(): ClusterContext {
    return this.#cluster.context
  }

  get self(): Member {
    return { nodeId: this.#cluster.nodeId, pid: process.pid }
  }

  next(value: Uint8Array): PublishedEvent {
    return { incarnation: this.#incarnation, number: ++this.#last, time: clock(this.context.timers), value }
  }

  /** `channel`: has had an event that it cannot read. */
  warn(channel: string, { nodeId, pid }: Member, error: unknown): void {
    const { message } = error as Error
    this.#cluster.context.log(
      'warning',
      `An event of process ${pid} on node ${nodeId} on '${channel}' is lost: ${message}.`,
    )
  }

  async open(name: string): Promise<ChannelGroup> {
    // A process can be in a group once.
    for (let left = this.#groups.get(name)?.leaving; left !== undefined; left = this.#groups.get(name)?.leaving)
      await left.catch(() => {})
    const known = this.#groups.get(name) ?? this.#join(name)
    known.users++
    await known.group
    return known
  }

  #join(name: string): ChannelGroup {
    const joined = new ChannelGroup(options => this.#cluster.cpg.join(`${CHANNEL_GROUP_PREFIX}${name}`, options))
    this.#groups.set(name, joined)
    joined.ended = () => this.#forget(name, joined)
    joined.group.catch(joined.ended)
    return joined
  }

  /** Who opens the channel next joins again. */
  #forget(name: string, channel: ChannelGroup): void {
    if (this.#groups.get(name) === channel) this.#groups.delete(name)
  }

  async close(name: string, channel: ChannelGroup): Promise<void> {
    if (--channel.users > 0) return
    channel.leaving = channel.group.then(group => group.leave()).finally(() => this.#forget(name, channel))
    await channel.leaving
  }
}

export class EventChannel<Value> {
  readonly name: string
  readonly #channels: ChannelService
  readonly #format: ValueFormat<Value>
  readonly #group: ChannelGroup
  #isClosed = false

  /** Created by `channel` of a cluster. */
  constructor(channels: ChannelService, name: string, format: ValueFormat<Value>, group: ChannelGroup) {
    this.name = name
    this.#channels = channels
    this.#format = format
    this.#group = group
  }

  /**
   * Resolves when the ring has accepted the event: it reaches every subscriber that stays connected. One that is
   * retained is committed before.
   */
  async publish(value: Value, options: PublishOptions = {}): Promise<void> {
    checkSurplusArguments('channel.publish', arguments, ['value', 'options'], this.#channels.context)
    checkOptions(options, PUBLISH_CHECKS, 'channel.publish', this.#channels.context)
    // As it is now: the program may change it while this waits.
    const event = this.#channels.next(this.#format.encode(value))
    const group = await this.#open()
    const retainMs = options.retainMs ?? undefined
    const bytes = encodePublished(event)
    if (retainMs !== undefined) {
      const time = retainMs === Number.POSITIVE_INFINITY ? {} : { ttlMs: retainMs }
      await this.#channels.retained.change(this.name, idOf(this.#channels.self, event), bytes, 'any', time)
    }
    await group.send(bytes)
  }

  /** Events in the order that all subscribers see. The program's own are among them. */
  async subscribe(options: SubscribeOptions<Value> = {}): Promise<Tracking<ReceivedEvent<Value>>> {
    checkSurplusArguments('channel.subscribe', arguments, ['options'], this.#channels.context)
    checkOptions(options, SUBSCRIBE_CHECKS, 'channel.subscribe', this.#channels.context)
    await this.#open()
    const { subscribers, streams } = this.#group
    const stream = new EventStream<ReceivedEvent<Value>>(`the channel '${this.name}'`, async () => {
      subscribers.delete(subscriber)
      streams.delete(stream)
    })
    /** What comes while the retained ones are on their way. */
    let early: Parameters<Subscriber>[] | undefined = []
    const seen = new Set<string>()
    const subscriber: Subscriber = (id, from, event) => {
      if (early !== undefined) early.push([id, from, event])
      else if (!seen.delete(id)) {
        const received = this.#eventOf(from, event, false)
        if (received !== undefined && isWanted(stream, received, options.filter)) {
          stream.push(received, event.value.length)
        }
      }
    }
    subscribers.add(subscriber)
    streams.add(stream)
    if (options.retained === true) {
      const retained = await this.#channels.retained.entries(this.name).catch(async error => {
        await stream.stop()
        throw error
      })
      for (const { key } of retained) seen.add(key)
      stream.beginWith(this.#retained(stream, retained, options.filter))
    }
    const waiting = early
    early = undefined
    for (const [id, from, event] of waiting) subscriber(id, from, event)
    return stream
  }

  /** Nobody gets the events any more that are retained. */
  async clear(): Promise<void> {
    checkSurplusArguments('channel.clear', arguments, [], this.#channels.context, 'It deletes all retained events.')
    await this.#channels.retained.clear(this.name)
  }

  /** Ends the subscriptions of all that use the channel in this program, when the last one closes it. */
  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    await this.#channels.close(this.name, this.#group)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #open(): Promise<Group> {
    if (this.#isClosed) throw new ClosedError(`the channel '${this.name}'`)
    const group = await this.#group.group
    if (this.#group.end !== undefined) throw this.#group.end
    return group
  }

  /** In their order. Each is read when the program wants it, so that there may be any number. */
  *#retained(
    stream: EventStream<ReceivedEvent<Value>>,
    entries: readonly SharedEntry[],
    filter: SubscribeOptions<Value>['filter'],
  ): Generator<ReceivedEvent<Value>> {
    for (const { key, value } of entries) {
      const published = decodePublished(value)
      const event = published && this.#eventOf(memberOf(key), published, true)
      if (event === undefined) continue
      const answer = isWanted(stream, event, filter)
      if (answer === undefined) return
      if (answer) yield event
    }
  }

  /** Undefined for an event that is none for this program: it is lost. */
  #eventOf(from: Member, { time, value }: PublishedEvent, isRetained: boolean): ReceivedEvent<Value> | undefined {
    try {
      return { ...from, value: this.#format.decode(value), publishedAt: dateOf(time), isRetained }
    } catch (error) {
      this.#channels.warn(this.name, from, error)
      return undefined
    }
  }
}

/** Undefined: the filter has thrown, which ends its own subscription. */
function isWanted<Value>(
  stream: EventStream<ReceivedEvent<Value>>,
  event: ReceivedEvent<Value>,
  filter: SubscribeOptions<Value>['filter'],
): boolean | undefined {
  try {
    return filter?.(event.value, event) ?? true
  } catch (error) {
    stream.end(error as Error)
    stream.stop()
    return undefined
  }
}

/** The same for no two events. */
function idOf({ nodeId, pid }: Member, { incarnation, number }: PublishedEvent): string {
  return `${nodeId}:${pid}:${incarnation}:${number}`
}

function memberOf(id: string): Member {
  const [nodeId, pid] = id.split(':', 2).map(Number)
  return { nodeId: nodeId!, pid: pid! }
}
