// The client as applications see it: the coordination features of ../cluster/cluster.ts, on a session with the
// cluster. The methods only delegate.

import { EventEmitter } from 'node:events'
import {
  acquireLead,
  acquireLock,
  type ElectionOptions,
  type Lead,
  type Lock,
  type LockOptions,
  type WhileHeld,
} from '../coordination/locks/api.js'
import { RemoteLockStore } from '../coordination/locks/remote.js'
import { LockService } from '../coordination/locks/service.js'
import type { Leader, LeaderEvent, LockInfo, LockStore } from '../coordination/locks/store.js'
import type { LOCK_WRITES } from '../coordination/locks/writes.js'
import { SharedMap } from '../coordination/maps/api.js'
import { RemoteMapStore } from '../coordination/maps/remote.js'
import { MapService } from '../coordination/maps/service.js'
import type { MapStore } from '../coordination/maps/store.js'
import type { MAP_WRITES } from '../coordination/maps/writes.js'
import { JobQueue } from '../coordination/queues/api.js'
import { RemoteQueueStore } from '../coordination/queues/remote.js'
import { type DataServices, Jobs } from '../coordination/queues/service.js'
import type { QueueStore } from '../coordination/queues/store.js'
import type { QUEUE_WRITES } from '../coordination/queues/writes.js'
import { abortableOpen } from '../core/abortable.js'
import type { DisposableTracking } from '../core/event-stream.js'
import { CALL_CHECKS, type CallOptions } from '../core/validation/call-options.js'
import { type ByteOptions, type JsonOptions, type ValueOptions, valueFormatOf } from '../core/validation/values.js'
import { type ChannelAccess, ClientChannel } from './channel.js'
import { ClientConnection, type ClientEvents } from './client-connection.js'
import { SYSTEM_ENVIRONMENT } from './connector.js'
import { startLeaseThread } from './lease-thread.js'
import { type ClientOptions, clientSettingsOf } from './settings.js'

/**
 * Connects to a cluster through any of its servers. Rejects at once if they refuse the credential or cannot be
 * verified, and with WaitTimeoutError if none replies within `timeoutMs`.
 */
export async function connectClient(options: ClientOptions = {}): Promise<ClusterClient> {
  const connection = new ClientConnection(await clientSettingsOf(options), SYSTEM_ENVIRONMENT)
  if (options.maxBlockedMs) connection.renewFrom(await startLeaseThread(connection.threadListener))
  await connection.open(options.signal ?? undefined)
  return new ClusterClient(connection)
}

export class ClusterClient extends EventEmitter<ClientEvents> {
  readonly #connection: ClientConnection
  #locks: LockService | undefined
  #maps: MapService | undefined
  #jobs: Jobs | undefined
  #channels: ChannelAccess | undefined

  /** @internal */
  constructor(connection: ClientConnection) {
    super()
    this.#connection = connection
    connection.emit = (name, ...args) => {
      queueMicrotask(() => (this as EventEmitter).emit(name, ...args))
      return (this as EventEmitter).listenerCount(name) > 0
    }
  }

  /** The address of the current server. Undefined while the client reconnects. */
  get server(): string | undefined {
    return this.#connection.server
  }

  /** Runs the callback under the lock, releases it when the callback ends, and resolves with its result. */
  lock<Result>(name: string | readonly string[], callback: WhileHeld<Lock, Result>): Promise<Result>
  lock<Result>(
    name: string | readonly string[],
    options: LockOptions | undefined,
    callback: WhileHeld<Lock, Result>,
  ): Promise<Result>
  /**
   * Acquires the lock with this name. Rejects with WaitTimeoutError if others hold it for longer than `waitMs`. With a
   * list of names, it acquires all of them as one lock, which is lost when any is lost.
   */
  lock(name: string | readonly string[], options?: LockOptions): Promise<Lock>
  lock(name: string | readonly string[], ...rest: unknown[]): Promise<unknown> {
    return acquireLock(this.lockService, name, ...rest)
  }

  /** Lists the locks that are held, with their waiters. */
  locks(options?: CallOptions): Promise<readonly LockInfo[]>
  locks(): Promise<readonly LockInfo[]>
  locks(options?: CallOptions): Promise<readonly LockInfo[]> {
    return this.lockService.list(undefined, options)
  }

  /** Runs the callback as the leader, resigns when it ends, and resolves with its result. */
  elect<Result>(name: string, callback: WhileHeld<Lead, Result>): Promise<Result>
  elect<Result>(name: string, options: ElectionOptions | undefined, callback: WhileHeld<Lead, Result>): Promise<Result>
  /** Joins the leader election with this name, and resolves when this client is the leader. */
  elect(name: string, options?: ElectionOptions): Promise<Lead>
  elect(name: string, ...rest: unknown[]): Promise<unknown> {
    return acquireLead(this.lockService, name, ...rest)
  }

  /** Returns the current leader of the election with this name, or undefined if there is none. */
  leader<Value = unknown>(name: string, options?: CallOptions): Promise<Leader<Value> | undefined>
  leader<Value = unknown>(name: string): Promise<Leader<Value> | undefined>
  leader<Value = unknown>(name: string, options?: CallOptions): Promise<Leader<Value> | undefined> {
    return this.lockService.leader(name, options)
  }

  /** Watches an election: yields the current leader, and then every change of the leader or its value. */
  followLeader<Value = unknown>(name: string, options?: CallOptions): Promise<DisposableTracking<LeaderEvent<Value>>>
  followLeader<Value = unknown>(name: string): Promise<DisposableTracking<LeaderEvent<Value>>>
  followLeader<Value = unknown>(name: string, options?: CallOptions): Promise<DisposableTracking<LeaderEvent<Value>>> {
    return this.lockService.followLeader(name, options)
  }

  /** The replicated map of that name. Values are JSON, or byte arrays with the option `bytes`. */
  map(name: string, options: ByteOptions): SharedMap<Uint8Array>
  map<Value>(name: string, options?: JsonOptions): SharedMap<Value>
  map(name: string, options?: ValueOptions): SharedMap<unknown> {
    const format = valueFormatOf(name, options, 'map', this.#connection.context)
    return new SharedMap(this.#mapService, name, format)
  }

  /** The job queue of that name. A job is delivered to one worker at a time, until a worker marks it as done. */
  queue(name: string, options: ByteOptions): JobQueue<Uint8Array>
  queue<Value>(name: string, options?: JsonOptions): JobQueue<Value>
  queue(name: string, options?: ValueOptions): JobQueue<unknown> {
    const format = valueFormatOf(name, options, 'queue', this.#connection.context)
    return new JobQueue(this.jobService, name, format)
  }

  /** The event channel of that name. All subscribers receive the published events in the same order. */
  channel(name: string, options: ByteOptions & CallOptions): Promise<ClientChannel<Uint8Array>>
  channel<Value>(name: string, options?: JsonOptions & CallOptions): Promise<ClientChannel<Value>>
  async channel(name: string, options?: ValueOptions & CallOptions): Promise<ClientChannel<unknown>> {
    const format = valueFormatOf(name, options, 'channel', this.#connection.context, CALL_CHECKS)
    this.#channels ??= channelAccessOn(this.#connection)
    return abortableOpen(options?.signal, () => new ClientChannel(this.#channels!, name, format).open())
  }

  /**
   * Completes the pending writes, releases this client's locks, jobs and ephemeral entries, and disconnects. An
   * `update` that has not written yet rejects with ClosedError. If no server confirms the release within 8 s, the call
   * resolves, and the cluster releases them when the lease ends.
   */
  close(): Promise<void> {
    return this.#connection.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** @internal */
  get lockService(): LockService {
    this.#locks ??= lockServiceOn(this.#connection, {
      context: this.#connection.context,
      maps: () => this.#mapService,
      jobs: () => this.jobService,
    })
    return this.#locks
  }

  /** @internal */
  get jobService(): Jobs {
    this.#jobs ??= jobServiceOn(this.#connection, () => this.#mapService)
    return this.#jobs
  }

  get #mapService(): MapService {
    this.#maps ??= mapServiceOn(this.#connection)
    return this.#maps
  }
}

function lockServiceOn(connection: ClientConnection, data: DataServices): LockService {
  const access = connection.use<LockStore, typeof LOCK_WRITES>(
    'locks',
    server => new RemoteLockStore(server, connection.context.timers, number => service.ticketChanged(number)),
  )
  const service: LockService = new LockService(access, data)
  access.listener = service
  return service
}

function jobServiceOn(connection: ClientConnection, maps: () => MapService): Jobs {
  const access = connection.use<QueueStore, typeof QUEUE_WRITES>(
    'queues',
    server => new RemoteQueueStore(server, number => service.ticketChanged(number)),
  )
  const service: Jobs = new Jobs(access, maps)
  access.listener = service
  return service
}

function mapServiceOn(connection: ClientConnection): MapService {
  const access = connection.use<MapStore, typeof MAP_WRITES>(
    'maps',
    ({ server }) => new RemoteMapStore(server, service.watchers),
  )
  const service: MapService = new MapService(access)
  access.listener = {
    activeChanged: (isActive, reason, keepsOwnership) => service.activeChanged(isActive, reason, keepsOwnership),
    closed: error => service.watchers.end(error),
  }
  return service
}

function channelAccessOn(connection: ClientConnection): ChannelAccess {
  return {
    access: connection.use('events', ({ server }) => server),
    unrepeatable: connection.unrepeatable,
    handles: new Map(),
  }
}
