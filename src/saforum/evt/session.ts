// One session of the event service: its open channels, their subscriptions, and the unread events (spec: ais 5.2, 5.3,
// 5.6). In: validated calls, ordered events. Out: callbacks, with each event once per open channel. Must not know: how
// nodes agree.

import { clock } from '../../coordination/time/clock.js'
import {
  SA_AIS_ERR_ACCESS,
  SA_AIS_ERR_BAD_HANDLE,
  SA_AIS_ERR_EXIST,
  SA_AIS_ERR_INIT,
  SA_AIS_ERR_LIBRARY,
  SA_AIS_ERR_NOT_EXIST,
  SA_TIME_ONE_MICROSECOND,
  SA_TIME_UNKNOWN,
} from '../common/ais.js'
import { Handles, type SaCallback, SaError, SaSession } from '../common/session.js'
import type { SaEvtEventFilterT } from './filters.js'
import type { UnreadEventLimits } from './limits.js'
import { type EventContent, FRESH_EVENT, type OpenedChannel, type ServiceEvent } from './messages.js'
import { DeliveryQueue } from './queue.js'
import type { EvtChannelUser, EvtState } from './replica.js'
import { SubscriptionIndex } from './subscription-index.js'
import {
  SA_EVT_CHANNEL_CREATE,
  SA_EVT_CHANNEL_PUBLISHER,
  SA_EVT_CHANNEL_SUBSCRIBER,
  SA_EVT_EVENTID_LOST,
  SA_EVT_EVENTID_NONE,
  SA_EVT_HIGHEST_PRIORITY,
  SA_EVT_LOST_EVENT,
  SA_EVT_LOST_EVENT_PATTERN,
  type SaEvtCallbacksT,
  type SaEvtChannelHandleT,
  type SaEvtChannelOpenFlagsT,
  type SaEvtEventAttributes,
  type SaEvtEventIdT,
} from './types.js'

const LOST_PUBLISHER = 'EVENT_SERVICE'
/** An estimate of the memory of an empty pattern or filter. */
const PATTERN_BYTES = 256

/** The object behind an event handle: an event that the client is preparing, or one that it has received. */
export interface EvtEvent {
  readonly channel: Pick<EvtChannel, 'handle' | 'publish' | 'freeEvent'>
  /** The id of a received event. Undefined for one that is being prepared. */
  readonly id: bigint | undefined
  content: EventContent
  /** An unsubscribe has left it without a subscription. If it was pushed, its callback must not run. */
  isCancelled?: boolean
}

interface Delivery {
  readonly channel: EvtChannel
  readonly subscriptionId: number
  readonly id: bigint
  readonly content: EventContent
}

/** After skipping this many retained events, a scan continues in the next turn of the event loop. */
const SKIPPED_EVENTS_MAX = 20_000

export const EVT_CHANNELS = new Handles<EvtChannel>()
export const EVT_EVENTS = new Handles<EvtEvent>()

export class EvtSession extends SaSession {
  readonly state: EvtState
  readonly callbacks: SaEvtCallbacksT
  readonly #channels = new Set<EvtChannel>()
  /** The channels whose retained events may still be undelivered, for example because the queue was full. */
  readonly unscanned = new Map<EvtChannel, Iterator<ServiceEvent, void>>()
  /** The subscription ids in use, each with its channel: an id must be unique across all handles of a channel. */
  readonly subscriptionIds = new Set<string>()
  readonly #queue: DeliveryQueue<Delivery>
  /** Retained events are queued only while the queue is shorter than this, which leaves room for new events. */
  readonly #retainedMax: number
  /** The scheduled callbacks, each of which delivers one event from the queue. */
  readonly #scheduled: SaCallback[] = []
  #isFinalized = false
  readonly bursts = new BurstAllowance()
  /** Whether the client may pipeline events (spec: sa-calls 10), and whether one of those has failed. */
  isPipelined = false
  hasLostEvents = false

  /** `release` is called after all channels are closed. */
  constructor(
    state: EvtState,
    callbacks: SaEvtCallbacksT,
    { size, resume }: UnreadEventLimits,
    release: () => Promise<void>,
  ) {
    super()
    this.#queue = new DeliveryQueue(size, resume)
    this.#retainedMax = resume
    this.state = state
    this.callbacks = callbacks
    this.onFinalize(release)
    this.onFinalize(() => {
      this.#isFinalized = true
      return this.close([...this.#channels])
    })
  }

  /** Opens a channel, or throws NOT_EXIST. If `isWanted` returns false once it is open, it is closed again. */
  async open(name: string, flags: SaEvtChannelOpenFlagsT, isWanted = () => true): Promise<SaEvtChannelHandleT> {
    const open = await this.state.open(name, (flags & SA_EVT_CHANNEL_CREATE) !== 0)
    if (open === undefined) throw new SaError(SA_AIS_ERR_NOT_EXIST)
    if (this.#isFinalized || !isWanted()) {
      await this.state.close([open.number])
      throw new SaError(SA_AIS_ERR_BAD_HANDLE)
    }
    const channel = new EvtChannel(this, open, flags)
    this.#channels.add(channel)
    this.state.use(channel)
    return channel.handle
  }

  async close(channels: readonly EvtChannel[]): Promise<void> {
    for (const channel of channels) {
      channel.release()
      this.#channels.delete(channel)
    }
    this.#review(delivery => (this.#channels.has(delivery.channel) ? delivery : undefined))
    if (channels.length > 0) await this.state.close(channels.map(({ number }) => number))
  }

  get hasRoomForRetained(): boolean {
    return this.#queue.length < this.#retainedMax
  }

  deliver(delivery: Delivery): void {
    const { priority, patterns, data } = delivery.content
    const bytes = patterns.reduce((sum, { length }) => sum + length, data.length)
    const extra = this.bursts.admit(bytes, this.#queue.length)
    const dropped = this.#queue.push(delivery, priority, () => noticeFor(delivery), extra)
    dropped?.channel.notDelivered(dropped.id)
    this.#schedule()
  }

  /** Queues a loss notice for events that never reached this process. */
  reportLoss(channel: EvtChannel, subscriptionId: number): void {
    const notice = noticeFor({ channel, subscriptionId })
    this.#queue.pushNotice(notice, queued => queued.id === notice.id && queued.channel === channel)
    this.#schedule()
  }

  #schedule(): void {
    while (this.#scheduled.length < this.#queue.length) this.#scheduled.push(this.later(() => this.#deliverNext()))
  }

  /** Rematches the channel's queued events after an unsubscribe, because other subscriptions may still match them. */
  reviewQueue(channel: EvtChannel): void {
    this.#review(delivery => {
      if (delivery.channel !== channel || delivery.id === SA_EVT_EVENTID_LOST) return delivery
      const subscriptionId = channel.subscriptionFor(delivery.content)
      if (subscriptionId !== undefined) return { ...delivery, subscriptionId }
      channel.notDelivered(delivery.id)
      return undefined
    })
  }

  /** Replaces or removes queued deliveries, and withdraws the surplus callbacks. */
  #review(change: (delivery: Delivery) => Delivery | undefined): void {
    this.#queue.review(change)
    for (const callback of this.#scheduled.splice(this.#queue.length)) this.withdraw(callback)
  }

  #deliverNext(): void {
    this.#scheduled.shift()
    const { channel, subscriptionId, id, content } = this.#queue.take()!
    // Catch up only when the queue has drained, because a dropped event restarts the scan.
    if (this.#queue.length <= this.#retainedMax / 2) for (const each of this.unscanned.keys()) each.catchUp()
    const { saEvtEventDeliverCallback: delivered } = this.callbacks
    delivered?.(subscriptionId, channel.addEvent({ channel, id, content }), content.data.length)
  }
}

export class EvtChannel implements EvtChannelUser {
  readonly session: EvtSession
  readonly handle: bigint
  readonly number: number
  readonly channel: number
  readonly name: string
  /** The filters of each subscription, oldest subscription first. */
  readonly subscriptions = new Map<number, readonly SaEvtEventFilterT[]>()
  readonly #index = new SubscriptionIndex()
  readonly #flags: SaEvtChannelOpenFlagsT
  readonly #events = new Set<bigint>()
  /** The ids of the retained events that this handle has already received. */
  readonly #seen = new Set<bigint>()
  #nextScan: NodeJS.Immediate | undefined
  #isLost = false

  constructor(session: EvtSession, { number, channel, name }: OpenedChannel, flags: SaEvtChannelOpenFlagsT) {
    this.session = session
    this.number = number
    this.channel = channel
    this.name = name
    this.#flags = flags
    this.handle = EVT_CHANNELS.add(this, session.client)
  }

  get isLost(): boolean {
    return this.#isLost || this.session.hasLostEvents
  }

  addEvent(event: EvtEvent): bigint {
    const handle = EVT_EVENTS.add(event, this.session.client, eventBytesOf(event.content))
    this.#events.add(handle)
    return handle
  }

  freeEvent(handle: bigint): void {
    EVT_EVENTS.delete(handle)
    this.#events.delete(handle)
  }

  /** Invalidates the channel handle and all its event handles. */
  release(): void {
    EVT_CHANNELS.delete(this.handle)
    this.session.unscanned.delete(this)
    for (const handle of this.#events) EVT_EVENTS.delete(handle)
    for (const id of this.subscriptions.keys()) this.#removeSubscription(id)
  }

  async publish(content: EventContent): Promise<bigint> {
    return this.session.state.publish(this.channel, this.prepare(content, content.data))
  }

  /** Checks that this handle may publish, and adds the time. */
  prepare({ priority, retentionTime, publisherName, patterns }: EventContent, data: Uint8Array): EventContent {
    this.#check()
    this.#checkRight(SA_EVT_CHANNEL_PUBLISHER)
    return { priority, retentionTime, publishTime: clock(), publisherName, patterns, data }
  }

  /** Throws NOT_EXIST if no such event is retained. */
  async clear(event: SaEvtEventIdT): Promise<void> {
    this.#check()
    if (!(await this.session.state.clear(this.channel, event))) throw new SaError(SA_AIS_ERR_NOT_EXIST)
  }

  async subscribe(id: number, filters: readonly SaEvtEventFilterT[]): Promise<void> {
    const { session } = this
    this.#check()
    if (typeof session.callbacks.saEvtEventDeliverCallback !== 'function') throw new SaError(SA_AIS_ERR_INIT)
    this.#checkRight(SA_EVT_CHANNEL_SUBSCRIBER)
    const bytes = filterBytesOf(filters)
    // The filters count during the sync too, or concurrent calls would all pass the limit.
    session.client?.handles.add(bytes)
    try {
      await session.state.sync()
    } finally {
      session.client?.handles.remove(bytes)
    }
    // The channel may have been closed or lost during the sync.
    EVT_CHANNELS.get(this.handle).#check()
    if (session.subscriptionIds.has(this.#nameOf(id))) throw new SaError(SA_AIS_ERR_EXIST)
    session.subscriptionIds.add(this.#nameOf(id))
    session.client?.handles.add(bytes)
    this.subscriptions.set(id, filters)
    this.#index.add(id, filters)
    this.#restartScan()
    this.catchUp()
  }

  /** Queues the retained events that this handle has not received, while there is room. */
  catchUp(): void {
    const { state, unscanned } = this.session
    if (this.#isLost || this.subscriptions.size === 0) unscanned.delete(this)
    if (this.#nextScan !== undefined) return
    for (let skipped = 0; skipped < SKIPPED_EVENTS_MAX; ) {
      const events = unscanned.get(this)
      if (events === undefined || !this.session.hasRoomForRetained) return
      const { value: event, done } = events.next()
      if (done) unscanned.delete(this)
      else if (this.#seen.has(event.id) || this.subscriptionFor(event) === undefined || !state.isCurrent(event))
        skipped++
      else this.published(event)
    }
    this.#nextScan = setImmediate(() => {
      this.#nextScan = undefined
      this.catchUp()
    })
  }

  unsubscribe(id: number): void {
    this.#check()
    if (!this.subscriptions.has(id)) throw new SaError(SA_AIS_ERR_NOT_EXIST)
    this.#removeSubscription(id)
    this.session.reviewQueue(this)
    if (this.session.isPipelined) this.#cancelPushed()
  }

  /** A later subscription may still receive the retained events. */
  #cancelPushed(): void {
    for (const handle of this.#events) {
      const event = EVT_EVENTS.get(handle)
      event.isCancelled ||= event.content.retentionTime === 0n && this.subscriptionFor(event.content) === undefined
    }
  }

  #removeSubscription(id: number): void {
    this.session.subscriptionIds.delete(this.#nameOf(id))
    const filters = this.subscriptions.get(id)!
    this.session.client?.handles.remove(filterBytesOf(filters))
    this.#index.delete(id, filters)
    this.subscriptions.delete(id)
  }

  #nameOf(id: number): string {
    return `${id} ${this.channel}`
  }

  subscriptionFor({ patterns }: EventContent): number | undefined {
    return this.#index.find(patterns)
  }

  published(event: ServiceEvent): void {
    if (this.#seen.has(event.id)) return
    const subscriptionId = this.subscriptionFor(event)
    if (subscriptionId === undefined) return
    if (event.retentionTime > 0n) this.#seen.add(event.id)
    this.session.deliver({ channel: this, subscriptionId, id: event.id, content: event })
  }

  missed(): void {
    const [oldest] = this.subscriptions.keys()
    if (oldest !== undefined) this.session.reportLoss(this, oldest)
  }

  forgotten({ id }: ServiceEvent): void {
    this.#seen.delete(id)
  }

  /** Marks an event as dropped, so that it is delivered later if it is still retained. */
  notDelivered(id: bigint): void {
    this.#seen.delete(id)
    this.#restartScan()
  }

  #restartScan(): void {
    this.session.unscanned.set(this, this.session.state.retained(this.channel))
  }

  ended(): void {
    this.#isLost = true
    this.session.lose()
  }

  /** Throws LIBRARY if the channel is lost, for example because the daemon has stopped. */
  #check(): void {
    if (this.isLost) throw new SaError(SA_AIS_ERR_LIBRARY)
  }

  #checkRight(flag: SaEvtChannelOpenFlagsT): void {
    if ((this.#flags & flag) === 0) throw new SaError(SA_AIS_ERR_ACCESS)
  }
}

/** The patterns are not copied. */
export function eventAttributesOf({ id, content }: EvtEvent): SaEvtEventAttributes {
  return {
    patternArray: content.patterns,
    priority: content.priority,
    retentionTime: content.retentionTime,
    publisherName: content.publisherName,
    publishTime: id === undefined ? SA_TIME_UNKNOWN : BigInt(content.publishTime) * SA_TIME_ONE_MICROSECOND,
    eventId: id ?? SA_EVT_EVENTID_NONE,
  }
}

/** The memory behind an event handle. */
export function eventBytesOf({ patterns, data }: EventContent): number {
  return patterns.reduce((sum, { length }) => sum + PATTERN_BYTES + length, data.length)
}

function filterBytesOf(filters: readonly SaEvtEventFilterT[]): number {
  return filters.reduce((sum, { filter }) => sum + PATTERN_BYTES + filter.length, 0)
}

/** Creates the notice that events were lost. If no filter matches it, it goes to the given subscription. */
function noticeFor({ channel, subscriptionId: lost }: Pick<Delivery, 'channel' | 'subscriptionId'>): Delivery {
  const content = {
    ...FRESH_EVENT,
    priority: SA_EVT_HIGHEST_PRIORITY,
    publishTime: clock(),
    publisherName: LOST_PUBLISHER,
    patterns: [SA_EVT_LOST_EVENT_PATTERN],
  }
  // Clients written for openais filter for the text with its terminating NUL.
  const terminated = { ...content, patterns: [new TextEncoder().encode(`${SA_EVT_LOST_EVENT}\0`)] }
  const subscriptionId = channel.subscriptionFor(content) ?? channel.subscriptionFor(terminated) ?? lost
  return { channel, subscriptionId, id: SA_EVT_EVENTID_LOST, content }
}

// Extra room in the backlog of a subscriber that the coordination server serves (spec: sa-calls 3). One commit can
// deliver more than a full backlog before even an idle subscriber can take any of it. In: the sizes of arriving events.
// Out: by how many events the backlog may exceed its limit.

const BURST_BYTES = 16 << 20
/** An estimate of the memory of a queued event without patterns and data. */
const DELIVERY_BYTES = 512

class BurstAllowance {
  /** Counts events that arrive together as one, for a subscriber that cannot report when it waits in `select`. */
  absorbsBursts = false
  #blockingBytesLeft = 0
  #absorbed = { count: 0, bytes: 0 }
  #isInBurst = false

  /** Called when a blocking dispatch has emptied the backlog. */
  caughtUp(): void {
    this.#blockingBytesLeft = BURST_BYTES
  }

  /** Counts an event that finds `queued` others in the backlog, and returns the extra room. */
  admit(bytes: number, queued: number): number {
    if (this.absorbsBursts) this.#absorb(DELIVERY_BYTES + bytes, queued)
    if (this.#blockingBytesLeft > 0) this.#blockingBytesLeft -= DELIVERY_BYTES + bytes
    return this.#blockingBytesLeft > 0 ? Number.POSITIVE_INFINITY : this.#absorbed.count
  }

  #absorb(bytes: number, queued: number): void {
    if (queued === 0) this.#absorbed = { count: 0, bytes: 0 }
    this.#absorbed.bytes += bytes
    if (this.#absorbed.bytes > BURST_BYTES) this.#absorbed.count = 0
    else if (this.#isInBurst) this.#absorbed.count++
    else {
      this.#isInBurst = true
      setImmediate(() => {
        this.#isInBurst = false
      })
    }
  }
}
