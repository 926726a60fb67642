// The API of publish/subscribe channels. In: calls. Out: events, in the same order at all subscribers. Each channel
// uses its own process group. Retained events are also stored in a replicated map, for later subscribers.

// biome-ignore-all lint/complexity/noArguments: a rest parameter would make surplus arguments valid in TypeScript.

import { randomInt } from 'node:crypto'
import { abortableWrite } from '../../connection/core/abortable.js'
import type { ClusterContext } from '../../connection/core/context.js'
import { ClosedError, ConnectionError, withFate } from '../../connection/core/errors.js'
import {
  abortableStream,
  type DisposableTracking,
  EventStream,
  stoppedIfUnreachable,
} from '../../connection/core/event-stream.js'
import type { Member, MessageEvent } from '../../connection/core/events.js'
import type { Group, JoinOptions } from '../../connection/core/group.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { U32_MAX } from '../../connection/core/validation/arguments.js'
import { type CallOptions, trailingSignal } from '../../connection/core/validation/call-options.js'
import { checkOptions } from '../../connection/core/validation/options.js'
import { checkSurplusArguments } from '../../connection/core/validation/surplus-arguments.js'
import type { ValueFormat } from '../../connection/core/validation/values.js'
import { CHANNEL_GROUP_PREFIX } from '../../engine/services/cpg/shared-groups.js'
import type { CreateSink, EventSink, ScanTurn } from '../calls/event-sink.js'
import { finiteTtlOf } from '../maps/options.js'
import type { KeyedValue } from '../maps/watchers.js'
import { clock, dateOf } from '../time/clock.js'
import { allAccepted } from './batches.js'
import { decodePublished, encodePublished, type PublishedEvent } from './message.js'
import {
  PUBLISH_CHECKS,
  type PublishOptions,
  type ReceivedEvent,
  SUBSCRIBE_CHECKS,
  type SubscribeOptions,
} from './options.js'
import type { RetainedAccess } from './store.js'

/** A C daemon may drop a message, and so does a daemon that restarts. */
const DELIVERY_MS = 5000

type Subscriber = (from: Member, event: PublishedEvent) => void
type IsOwnEvent = (from: Member, event: PublishedEvent) => boolean

/** This process's membership in a channel's process group, shared by all local handles of the channel. */
class ChannelGroup {
  readonly group: Promise<Group>
  readonly subscribers = new Set<Subscriber>()
  readonly streams = new Set<EventSink<never>>()
  /** By event number: the callbacks that wait for the delivery of this process's events. */
  readonly awaited = new Map<number, () => void>()
  users = 0
  leaving: Promise<unknown> | undefined
  /** Why the group no longer delivers events. */
  end: Error | undefined
  /** Called when the group stops delivering events. */
  ended: () => void = () => {}

  constructor(join: (options: JoinOptions) => Promise<Group>, isOwn: IsOwnEvent) {
    this.group = join({
      onEvent: event => {
        if (event.type === 'message') this.#received(event, isOwn)
      },
      onEnd: error => {
        this.end = error ?? new ClosedError('the channel')
        this.ended()
        for (const done of this.awaited.values()) done()
        for (const stream of this.streams) stream.end(error)
      },
    })
  }

  #received({ nodeId, pid, data }: MessageEvent, isOwn: IsOwnEvent): void {
    const event = decodePublished(data)
    if (event === undefined) return
    const from = { nodeId, pid }
    if (isOwn(from, event)) this.awaited.get(event.number)?.()
    for (const subscriber of this.subscribers) subscriber(from, event)
  }
}

export class ChannelService {
  readonly #cluster: ClusterHandle
  readonly retained: RetainedAccess
  readonly #incarnation = randomInt(U32_MAX)
  readonly #groups = new Map<string, ChannelGroup>()
  #last = 0

  constructor(retained: RetainedAccess & { readonly cluster: ClusterHandle }) {
    this.#cluster = retained.cluster
    this.retained = retained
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

  /** Resolves when the next `count` events of this process have been delivered to it, or after DELIVERY_MS. */
  nextDelivery({ awaited }: ChannelGroup, count: number): Promise<void> {
    const number = this.#last + count
    return new Promise(resolve => {
      const done = (): void => {
        timer.cancel()
        awaited.delete(number)
        resolve()
      }
      const timer = this.context.timers.after(DELIVERY_MS, done)
      timer.unref()
      awaited.set(number, done)
    })
  }

  /** Logs that an event on the channel could not be decoded. */
  warn(channel: string, { nodeId, pid }: Member, error: unknown): void {
    const { message } = error as Error
    this.#cluster.context.log(
      'warning',
      `An event of process ${pid} on node ${nodeId} on '${channel}' is lost: ${message}.`,
    )
  }

  async open(name: string): Promise<ChannelGroup> {
    // A process can join a group only once, so wait for a pending leave.
    for (let left = this.#groups.get(name)?.leaving; left !== undefined; left = this.#groups.get(name)?.leaving)
      await left.catch(() => {})
    const known = this.#groups.get(name) ?? this.#join(name)
    known.users++
    await known.group
    return known
  }

  readonly #isOwn: IsOwnEvent = ({ nodeId, pid }, { incarnation }) =>
    incarnation === this.#incarnation && nodeId === this.#cluster.nodeId && pid === process.pid

  #join(name: string): ChannelGroup {
    const joined = new ChannelGroup(
      options => this.#cluster.cpg.join(`${CHANNEL_GROUP_PREFIX}${name}`, options),
      this.#isOwn,
    )
    this.#groups.set(name, joined)
    joined.ended = () => this.#forget(name, joined)
    joined.group.catch(joined.ended)
    return joined
  }

  /** Forgets the group, so that the next `open` of the channel joins it again. */
  #forget(name: string, channel: ChannelGroup): void {
    if (this.#groups.get(name) === channel) this.#groups.delete(name)
  }

  async close(name: string, channel: ChannelGroup): Promise<void> {
    if (--channel.users > 0) return
    channel.leaving = channel.group.then(group => group.leave()).finally(() => this.#forget(name, channel))
    await channel.leaving
  }
}

/**
 * A publish/subscribe channel, from `cluster.channel()`. Subscribers that stay connected receive the same events in the
 * same order, at most once. In a partition, each side continues, and never gets the other's events.
 */
export class EventChannel<Value> {
  /** The name of the channel. */
  readonly name: string
  readonly #channels: ChannelService
  readonly #format: ValueFormat<Value>
  readonly #group: ChannelGroup
  #isClosed = false

  /** Use `cluster.channel()` to create an instance. */
  constructor(channels: ChannelService, name: string, format: ValueFormat<Value>, group: ChannelGroup) {
    this.name = name
    this.#channels = channels
    this.#format = format
    this.#group = group
  }

  /**
   * Publishes an event. Resolves when the ring has accepted it; it then reaches every subscriber that stays connected.
   * A retained event is committed before it is sent.
   *
   * @throws {@link ClosedError} if the channel is closed.
   * @throws {@link NoQuorumError} or {@link ResultUnknownError} if an event with `retainMs` finds no majority.
   * @example
   * ```ts
   * const news = await cluster.channel<string>('news')
   * await news.publish('rain', { retainMs: 60_000 })
   * ```
   */
  async publish(value: Value, options: PublishOptions = {}): Promise<void> {
    checkSurplusArguments('channel.publish', arguments, ['value', 'options'], this.#channels.context)
    checkOptions(options, PUBLISH_CHECKS, 'channel.publish', this.#channels.context)
    // Encode the value now, because the caller may modify it while this call waits.
    const event = this.#channels.next(this.#format.encode(value))
    await abortableWrite(options.signal ?? undefined, sending =>
      this.#send(event, options.retainMs ?? undefined, sending),
    )
  }

  /**
   * Publishes the events in order, and wakes the node once for all of them.
   * @internal
   */
  async publishAll(values: readonly Value[]): Promise<void> {
    const events = values.map(value => encodePublished(this.#channels.next(this.#format.encode(value))))
    const group = await this.#open()
    let sends: Promise<void>[] = []
    group.together(() => {
      sends = events.map(bytes => group.send(bytes))
    })
    await allAccepted(sends)
  }

  async #send(event: PublishedEvent, retainMs: number | undefined, sending: () => void): Promise<void> {
    const group = await this.#open()
    sending()
    const bytes = encodePublished(event)
    if (retainMs !== undefined) {
      const id = idOf(this.#channels.self, event)
      await this.#channels.retained.write('retained.add', {
        channel: this.name,
        id,
        value: bytes,
        ttlMs: finiteTtlOf(retainMs),
      })
    }
    await group.send(bytes).catch(error => {
      // Later subscribers get a retained event although it was not sent.
      throw retainMs !== undefined && error instanceof ConnectionError ? withFate(error, 'unknown') : error
    })
  }

  /**
   * Subscribes to the channel. All subscribers see events in the same order, including those they publish. Leaving the
   * loop does not stop the subscription: call `stop()`, or declare it with `await using`.
   *
   * @throws {@link ClosedError} if the channel is closed.
   * @example
   * ```ts
   * const news = await cluster.channel<string>('news')
   * await using events = await news.subscribe({ retained: true })
   * for await (const { value, nodeId } of events) console.log(nodeId, value)
   * ```
   */
  async subscribe(options: SubscribeOptions<Value> = {}): Promise<DisposableTracking<ReceivedEvent<Value>>> {
    checkSurplusArguments('channel.subscribe', arguments, ['options'], this.#channels.context)
    checkOptions(options, SUBSCRIBE_CHECKS, 'channel.subscribe', this.#channels.context)
    const stream = await abortableStream(options.signal ?? undefined, () =>
      this.subscribeWith((what, onStop) => new EventStream<ReceivedEvent<Value>>(what, onStop), options),
    )
    // The application still sees the events in its filter.
    return options.filter ? stream : stoppedIfUnreachable(stream)
  }

  /** @internal */
  async subscribeWith<Sink extends EventSink<ReceivedEvent<Value>>>(
    createSink: CreateSink<Sink>,
    options: SubscribeOptions<Value>,
    turn?: ScanTurn,
  ): Promise<Sink> {
    await this.#open()
    const { subscribers, streams } = this.#group
    /** Buffers live events while the retained events are being read. */
    let early: Parameters<Subscriber>[] | undefined = []
    const stream: Sink = createSink(`the channel '${this.name}'`, async () => {
      subscribers.delete(subscriber)
      streams.delete(stream)
      early?.splice(0)
    })
    const seen = new Set<string>()
    const subscriber: Subscriber = (from, event) => {
      if (early !== undefined) {
        early.push([from, event])
        stream.reserve?.(event)
      } else if (seen.size === 0 || !seen.delete(idOf(from, event))) {
        const received = this.#eventOf(from, event, false)
        if (received !== undefined && isWanted(stream, received, options.filter)) {
          stream.push(received, event.value.length)
        }
      }
    }
    subscribers.add(subscriber)
    streams.add(stream)
    if (options.retained === true) {
      const retained = await this.#channels.retained
        .read(store => store.events(this.name, turn))
        .catch(async error => {
          await stream.stop()
          throw error
        })
      for (const { key } of retained) seen.add(key)
      stream.beginWith(this.#retained(stream, retained, options.filter), retained)
    }
    const waiting = early
    early = undefined
    for (const [from, event] of waiting) subscriber(from, event)
    return stream
  }

  /** Deletes all retained events of the channel. */
  clear(options?: CallOptions): Promise<void>
  /** The same without options, so that the method can be passed as a callback. */
  clear(): Promise<void>
  async clear(): Promise<void> {
    const signal = trailingSignal(
      'channel.clear',
      arguments,
      [],
      this.#channels.context,
      'It deletes all retained events.',
    )
    await this.#channels.retained.write('retained.clear', { channel: this.name }, { signal })
  }

  /** Closes this handle. Closing the process's last handle of the channel ends all its subscriptions. */
  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    await this.#channels.close(this.name, this.#group)
  }

  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #open(): Promise<Group> {
    if (this.#isClosed) throw new ClosedError(`the channel '${this.name}'`)
    const group = await this.#group.group
    if (this.#group.end !== undefined) throw this.#group.end
    return group
  }

  /** Yields the retained events in order. They are decoded lazily, so their number is not limited. */
  *#retained(
    stream: EventSink<ReceivedEvent<Value>>,
    entries: readonly KeyedValue[],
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

  /** Decodes an event. If that fails, logs a warning and returns undefined, and the event is dropped. */
  #eventOf(from: Member, { time, value }: PublishedEvent, isRetained: boolean): ReceivedEvent<Value> | undefined {
    try {
      return {
        nodeId: from.nodeId,
        pid: from.pid,
        value: this.#format.decode(value),
        publishedAt: dateOf(time),
        isRetained,
      }
    } catch (error) {
      this.#channels.warn(this.name, from, error)
      return undefined
    }
  }
}

/** Applies the filter. If it throws, ends its subscription and returns undefined. */
function isWanted<Value>(
  stream: EventSink<ReceivedEvent<Value>>,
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

/** Returns a cluster-wide unique id for an event. */
function idOf(
  { nodeId, pid }: Member,
  { incarnation, number }: Pick<PublishedEvent, 'incarnation' | 'number'>,
): string {
  return `${nodeId}:${pid}:${incarnation}:${number}`
}

function memberOf(id: string): Member {
  const [nodeId, pid] = id.split(':', 2).map(Number)
  return { nodeId: nodeId!, pid: pid! }
}
