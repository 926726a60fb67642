// The event channels that all nodes share, as one program sees them (spec: ais 5.3 to 5.7). In: what the program opens,
// publishes and closes. Out: every event, in the one order of all nodes, to those that have its channel open here. When
// the node has been cut off, the others have closed its channels, and they are opened again. Must not know: handles.

import { setTimeout as pause } from 'node:timers/promises'
import { clock } from '../../coordination/backend/clock.js'
import { ServiceReplica } from '../../coordination/backend/service-replica.js'
import { QueueFullError, ResultUnknownError } from '../../core/errors.js'
import type { ClusterHandle } from '../../core/handle.js'
import { includesMember } from '../../core/members.js'
import { SA_AIS_ERR_TIMEOUT, SA_AIS_ERR_TRY_AGAIN } from '../common/ais.js'
import { RetentionWatch } from '../common/retention-watch.js'
import { SaError } from '../common/session.js'
import {
  changeOpensCommand,
  clearEventCommand,
  type EventContent,
  expireEventsCommand,
  type OpenedChannel,
  openChannelCommand,
  publishEventCommand,
  type ServiceEvent,
  unlinkChannelCommand,
} from './messages.js'
import { ChannelTable, type EvtAnswer } from './state.js'

/** A channel that this program has open. */
export interface EvtChannelUser extends OpenedChannel {
  published(event: ServiceEvent): void
  /** It is no longer retained. */
  forgotten(event: ServiceEvent): void
  /** This program has lost the state, and the channel with it. */
  ended(): void
}

/** The publisher measures the time of its events. This is for one that is away. */
const OWNER_FIRST_MS = 250
/** How long a call waits while the nodes agree on who is there. */
const INTERRUPTION_MS = 1000
const RETRY_MS = 100

export class EvtState {
  readonly replica: ServiceReplica<ChannelTable, EvtAnswer>
  readonly #overdue: RetentionWatch<ServiceEvent>
  readonly #users = new Map<number, EvtChannelUser>()
  readonly #byChannel = new Map<number, Set<EvtChannelUser>>()
  /** Numbers that the state may still have. */
  readonly #closed = new Set<number>()
  /** The others may have closed these. */
  readonly #doubtful = new Set<EvtChannelUser>()
  #interruption: { readonly over: Promise<true>; readonly end: (isOver: true) => void } | undefined
  /** Commands are committed here. */
  #isActive = false
  #updating: Promise<void> | undefined
  #last = 0

  constructor(cluster: ClusterHandle) {
    const create = () =>
      new ChannelTable({
        published: event => this.#published(event),
        forgotten: event => this.#forgotten(event),
        restarted: replicas => {
          // rule: events-count-downtime
          if (includesMember(replicas, this.replica.self)) this.#overdue.countDowntime(event => event.publishTime)
        },
        closed: open => {
          const user = this.replica.isOwn(open) ? this.#users.get(open.number) : undefined
          if (user !== undefined) this.#doubt([user])
        },
      })
    this.replica = new ServiceReplica(cluster, 'sa events', create, {
      replaced: () => this.#doubt(this.#users.values()),
      activeChanged: isActive => (isActive ? this.#resume() : this.#interrupt()),
      closed: () => this.#ended(),
    })
    this.#overdue = new RetentionWatch(this.replica, expireEventsCommand)
  }

  /** Undefined if there is no such channel. To be followed by `use` at once, or by `close`. */
  async open(name: string, canCreate: boolean): Promise<OpenedChannel | undefined> {
    const number = ++this.#last
    try {
      const { isDone, channel } = await this.#submit(openChannelCommand(number, name, canCreate, clock()))
      return isDone ? { number, channel, name } : undefined
    } catch (error) {
      // It may be open all the same.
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

  /** Resolves when the others know, or cannot be told now. */
  async close(numbers: readonly number[]): Promise<void> {
    for (const number of numbers) {
      const user = this.#users.get(number)
      if (user !== undefined) this.#leave(user)
      this.#closed.add(number)
    }
    await this.#update()
  }

  /** False if there is no such channel. */
  async unlink(name: string): Promise<boolean> {
    return (await this.#submit(unlinkChannelCommand(name))).isDone
  }

  /** Resolves with the id of the event when it is committed. */
  async publish(channel: number, content: EventContent): Promise<bigint> {
    const { isDone, event } = await this.#submit(publishEventCommand(channel, content))
    // The channel has no name, and this node was cut off: it is about to be opened again.
    if (!isDone) throw new SaError(SA_AIS_ERR_TRY_AGAIN)
    return event
  }

  /** False if no such event is retained. */
  async clear(channel: number, id: bigint): Promise<boolean> {
    return (await this.#submit(clearEventCommand(channel, id))).isDone
  }

  /** Resolves when this node has all events that were published anywhere before. */
  async sync(): Promise<void> {
    await this.#call(() => this.replica.sync())
  }

  /** In the order in which they were published. */
  *retained(channel: number): Iterable<ServiceEvent> {
    for (const event of this.replica.machine.retained(channel)) if (!this.#overdue.hasExpired(event)) yield event
  }

  #submit(command: Uint8Array): Promise<EvtAnswer> {
    return this.#call(() => this.replica.submit(command))
  }

  async #call<Result>(call: () => Promise<Result>): Promise<Result> {
    if (this.#interruption !== undefined) {
      const isOver = await Promise.race([this.#interruption.over, pause(INTERRUPTION_MS, false, { ref: false })])
      if (!isOver) throw new SaError(SA_AIS_ERR_TRY_AGAIN)
    }
    try {
      return await call()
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

  /** Tells the others what has been closed here, and what is still open although they have closed it. */
  #update(): Promise<void> {
    this.#updating ??= this.#sendUpdate()
    return this.#updating
  }

  async #sendUpdate(): Promise<void> {
    // What changes in the same moment goes together.
    await Promise.resolve()
    this.#updating = undefined
    // `resume` comes back to it.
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

/** The only one of this program for a cluster. */
export function evtStateOf(cluster: ClusterHandle): EvtState {
  return cluster.context.feature('sa events', () => new EvtState(cluster))
}

/** What may or may not have happened is a timeout in the SA Forum's words (spec: ais 1.2). */
function saErrorOf(error: unknown): unknown {
  if (error instanceof ResultUnknownError) return new SaError(SA_AIS_ERR_TIMEOUT)
  if (error instanceof QueueFullError) return new SaError(SA_AIS_ERR_TRY_AGAIN)
  return error
}
