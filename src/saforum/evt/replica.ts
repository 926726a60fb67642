// This process's replica of the event channels (spec: ais 5.3 to 5.6). In: opens, publications and closes. Out: every
// event, in total order, to the local users of its channel. After a partition, in which the cluster has closed this
// process's channels, it reopens them. Must not know: handles.

import { setTimeout as pause } from 'node:timers/promises'
import { FeatureKey } from '../../connection/core/context.js'
import { QueueFullError, ResultUnknownError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { ServiceReplica } from '../../coordination/service/service-replica.js'
import { clock } from '../../coordination/time/clock.js'
import { SA_AIS_ERR_TIMEOUT, SA_AIS_ERR_TRY_AGAIN } from '../common/ais.js'
import { RetentionWatch } from '../common/retention-watch.js'
import { SaError } from '../common/session.js'
import {
  type BatchedEvent,
  changeOpensCommand,
  clearEventCommand,
  type EventContent,
  expireEventsCommand,
  type OpenedChannel,
  openChannelCommand,
  publishBatchCommand,
  publishEventCommand,
  reserveIdsCommand,
  type ServiceEvent,
  unlinkChannelCommand,
} from './messages.js'
import { ChannelTable, type EvtAnswer } from './state.js'

const SA_EVENTS = new FeatureKey<EvtState>()

/** A channel that this process has open. */
export interface EvtChannelUser extends OpenedChannel {
  published(event: ServiceEvent): void
  /** Called when this process has skipped events, which may be of this channel. */
  missed(): void
  /** Called when an event is no longer retained. */
  forgotten(event: ServiceEvent): void
  /** Called when this process has lost its replica, and with it the channel. */
  ended(): void
}

/** The publisher expires its own events. Other processes wait this much longer, in case it is gone. */
const OWNER_FIRST_MS = 250
/** How long a call waits during a membership change before it fails with TRY_AGAIN. */
const INTERRUPTION_MS = 1000
const RETRY_MS = 100

export class EvtState {
  readonly replica: ServiceReplica<ChannelTable, EvtAnswer>
  readonly #overdue: RetentionWatch<ServiceEvent>
  readonly #users = new Map<number, EvtChannelUser>()
  readonly #byChannel = new Map<number, Set<EvtChannelUser>>()
  /** The numbers of locally closed channels that may still be open in the replicated state. */
  readonly #closed = new Set<number>()
  /** The open channels that the cluster may have closed, for example during a partition. */
  readonly #doubtful = new Set<EvtChannelUser>()
  #interruption: { readonly over: Promise<true>; readonly end: (isOver: true) => void } | undefined
  /** True while this node can commit commands. */
  #isActive = false
  #updating: Promise<void> | undefined
  #last = 0

  constructor(cluster: ClusterHandle) {
    const create = () =>
      new ChannelTable(
        {
          published: event => this.#published(event),
          hasUsers: channel => this.#byChannel.has(channel),
          missed: () => this.#missed(),
          forgotten: event => this.#forgotten(event),
          closed: open => {
            const user = this.replica.isOwn(open) ? this.#users.get(open.number) : undefined
            if (user !== undefined) this.#doubt([user])
          },
        },
        this.#overdue.background,
      )
    this.replica = new ServiceReplica(cluster, 'sa events', create, {
      replaced: () => this.#doubt(this.#users.values()),
      activeChanged: isActive => (isActive ? this.#resume() : this.#interrupt()),
      closed: () => this.#ended(),
    })
    this.#overdue = new RetentionWatch(this.replica, expireEventsCommand)
  }

  /**
   * Opens a channel, or resolves with undefined if it does not exist. The caller must call `use` or `close`
   * immediately.
   */
  async open(name: string, canCreate: boolean): Promise<OpenedChannel | undefined> {
    const number = ++this.#last
    try {
      const { isDone, channel } = await this.#submit(openChannelCommand(number, name, canCreate, clock()))
      return isDone ? { number, channel, name } : undefined
    } catch (error) {
      // The open may have been committed despite the error.
      this.close([number])
      throw error
    }
  }

  use(user: EvtChannelUser): void {
    this.#users.set(user.number, user)
    const users = this.#byChannel.get(user.channel)
    if (users === undefined) this.#byChannel.set(user.channel, new Set([user]))
    else users.add(user)
    if (!this.#isKnown(user)) this.#doubt([user])
  }

  /** Resolves when the close is committed, or has been deferred because it cannot be committed now. */
  async close(numbers: readonly number[]): Promise<void> {
    for (const number of numbers) {
      const user = this.#users.get(number)
      if (user !== undefined) this.#leave(user)
      this.#closed.add(number)
    }
    await this.#update()
  }

  /** Unlinks a channel. Resolves with false if it does not exist. */
  async unlink(name: string): Promise<boolean> {
    return (await this.#submit(unlinkChannelCommand(name))).isDone
  }

  /** Resolves with the id of the event when it is committed. */
  async publish(channel: number, content: EventContent): Promise<bigint> {
    const { isDone, event } = await this.#submit(publishEventCommand(channel, content))
    // The channel is unlinked and was deleted while this node was partitioned. It is about to be reopened.
    if (!isDone) throw new SaError(SA_AIS_ERR_TRY_AGAIN)
    return event
  }

  /** Resolves with the first of `count` ids for `publishBatch`, or with undefined if they cannot be reserved. */
  async reserve(count: number): Promise<bigint | undefined> {
    const { isDone, event } = await this.#submit(reserveIdsCommand(count))
    return isDone ? event : undefined
  }

  /** Like `publish`, for all of the events or none. */
  async publishBatch(events: readonly BatchedEvent[]): Promise<void> {
    if (!(await this.#submit(publishBatchCommand(events))).isDone) throw new SaError(SA_AIS_ERR_TRY_AGAIN)
  }

  /** Stops retaining an event. Resolves with false if no such event is retained. */
  async clear(channel: number, id: bigint): Promise<boolean> {
    return (await this.#submit(clearEventCommand(channel, id))).isDone
  }

  /** Resolves when this node has all events that were published anywhere before. */
  async sync(): Promise<void> {
    await this.#call(() => this.replica.sync())
  }

  /** The channel's retained events, in publication order. Check each with `isCurrent`. */
  retained(channel: number): Iterator<ServiceEvent, void> {
    return this.replica.machine.retained(channel)[Symbol.iterator]()
  }

  /** True if the event is still retained, and has not expired. */
  isCurrent(event: ServiceEvent): boolean {
    return this.replica.machine.isRetained(event) && !this.#overdue.hasExpired(event)
  }

  /** Waits briefly during a membership change. False if this node then still cannot commit commands. */
  isAvailable(): true | Promise<boolean> {
    if (this.#interruption === undefined) return true
    return Promise.race([this.#interruption.over, pause(INTERRUPTION_MS, false, { ref: false })])
  }

  #submit(command: Uint8Array): Promise<EvtAnswer> {
    return this.#call(() => this.replica.submit(command))
  }

  async #call<Result>(call: () => Promise<Result>): Promise<Result> {
    if (this.#interruption !== undefined && !(await this.isAvailable())) throw new SaError(SA_AIS_ERR_TRY_AGAIN)
    try {
      const result = await call()
      const { background } = this.#overdue
      // The local users must have been notified of everything before the call.
      if (!background.isIdle) await background.drained
      return result
    } catch (error) {
      throw saErrorOf(error)
    }
  }

  #published(event: ServiceEvent): void {
    if (event.ttlMs > 0) {
      const id = this.replica.machine.retentionIdOf(event)
      this.#overdue.add(event, id, this.replica.isOwn(event) ? 0 : OWNER_FIRST_MS)
    }
    for (const user of this.#byChannel.get(event.channel) ?? []) user.published(event)
  }

  #missed(): void {
    for (const user of this.#users.values()) user.missed()
  }

  #forgotten(event: ServiceEvent): void {
    this.#overdue.delete(event)
    for (const user of this.#byChannel.get(event.channel) ?? []) user.forgotten(event)
  }

  #leave(user: EvtChannelUser): void {
    this.#users.delete(user.number)
    this.#doubtful.delete(user)
    const users = this.#byChannel.get(user.channel)
    users?.delete(user)
    if (users?.size === 0) this.#byChannel.delete(user.channel)
  }

  #isKnown({ number }: OpenedChannel): boolean {
    return this.replica.machine.hasOpen(this.replica.self, number)
  }

  #interrupt(): void {
    this.#isActive = false
    if (this.#interruption !== undefined) return
    let end: ((isOver: true) => void) | undefined
    const over = new Promise<true>(resolve => {
      end = resolve
    })
    this.#interruption = { over, end: end! }
  }

  #resume(): void {
    this.#interruption?.end(true)
    this.#interruption = undefined
    this.#isActive = true
    this.#doubt(this.#users.values())
  }

  #ended(): void {
    this.#interruption?.end(true)
    this.#interruption = undefined
    this.#overdue.clear()
    this.#closed.clear()
    const users = [...this.#users.values()]
    for (const user of users) {
      this.#leave(user)
      user.ended()
    }
  }

  #doubt(users: Iterable<EvtChannelUser>): void {
    for (const user of users) this.#doubtful.add(user)
    this.#update()
  }

  /** Submits the local closes, and reopens channels that the cluster has closed but that are still in use here. */
  #update(): Promise<void> {
    this.#updating ??= this.#sendUpdate()
    return this.#updating
  }

  async #sendUpdate(): Promise<void> {
    // Batch the changes of the same tick.
    await Promise.resolve()
    this.#updating = undefined
    // `resume` retries the update when the replica is active again.
    if (!this.#isActive) return
    const closed = [...this.#closed]
    const lost = [...this.#doubtful].filter(user => !this.#isKnown(user))
    this.#closed.clear()
    this.#doubtful.clear()
    if (closed.length + lost.length === 0) return
    try {
      await this.replica.submitIfOpen(changeOpensCommand(closed, lost))
    } catch {
      for (const number of closed) this.#closed.add(number)
      for (const user of lost) if (this.#users.has(user.number)) this.#doubtful.add(user)
      if (this.#isActive) setTimeout(() => this.#update(), RETRY_MS).unref()
    }
  }
}

/** Returns the process's single EvtState for this cluster. */
export function evtStateOf(cluster: ClusterHandle): EvtState {
  return cluster.context.feature(SA_EVENTS, () => new EvtState(cluster))
}

/** In the SA Forum API, an unknown outcome is reported as a timeout (spec: ais 1.2). */
function saErrorOf(error: unknown): unknown {
  if (error instanceof ResultUnknownError) return new SaError(SA_AIS_ERR_TIMEOUT)
  if (error instanceof QueueFullError) return new SaError(SA_AIS_ERR_TRY_AGAIN)
  return error
}
