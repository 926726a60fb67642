// The client as applications see it: the coordination features of ../node/cluster/cluster.ts, on a session with the
// cluster. The methods only delegate.

import { EventEmitter } from 'node:events'
import { abortableOpen } from '../connection/core/abortable.js'
import type { DisposableTracking } from '../connection/core/event-stream.js'
import { CALL_CHECKS, type CallOptions } from '../connection/core/validation/call-options.js'
import {
  type ByteOptions,
  type JsonOptions,
  type ValueOptions,
  valueFormatOf,
} from '../connection/core/validation/values.js'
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
import { type ChannelAccess, ClientChannel } from './channel.js'
import { ClientConnection, type ClientEvents } from './client-connection.js'
import { SYSTEM_ENVIRONMENT } from './connector.js'
import { LEASE_THREAD } from './lease-worker.js'
import { PublishBatcher } from './publish-batcher.js'
import { type ClientOptions, clientSettingsOf } from './settings.js'

/**
 * Connects to a cluster through any of its servers, and resolves with a client for locks, elections, maps, queues and
 * channels. Without options, it uses the environment variables, or else this user's standalone `corosync-node`.
 *
 * If its server fails, the client moves to another. It keeps its locks if that succeeds within its lease, and a write
 * that it repeats there is applied only once. Use one client for each process, and call `close()` on SIGTERM.
 *
 * @throws {@link WaitTimeoutError} if no server accepts the client within `timeoutMs`.
 * @throws {@link ClusterError} with the code `CS_ERR_ACCESS` if the servers refuse the credential, or `CS_ERR_SECURITY`
 * if they cannot be verified.
 * @throws TypeError if an option or the credential file is invalid.
 * @example
 * ```ts
 * import { connect } from 'corosync-ts/client'
 *
 * const client = await connect({ servers: ['n1:5410', 'n2:5410', 'n3:5410'], credentialFile: 'app.json' })
 * await client.map<number>('visits').increment('home')
 * await client.close()
 * ```
 */
export async function connectClient(options: ClientOptions = {}): Promise<ClusterClient> {
  const connection = new ClientConnection(await clientSettingsOf(options), SYSTEM_ENVIRONMENT, LEASE_THREAD)
  // The option also covers a client that takes no lock, such as one with only ephemeral entries.
  const thread = options.maxBlockedMs ? connection.useThread() : undefined
  await Promise.all([thread, connection.open(options.signal ?? undefined)]).catch(async error => {
    await connection.close()
    throw error
  })
  return new ClusterClient(connection)
}

/**
 * A client of a cluster, which `connect` creates. Start with `lock`, `elect`, `map`, `queue` or `channel`. It emits the
 * {@link ClientEvents}, and keeps the process running until `close()`.
 *
 * Calls wait up to `timeoutMs` for a server with a majority. {@link ClusterError} explains which failed calls are safe
 * to repeat.
 */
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

  /**
   * Waits for a distributed lock, runs the callback, releases the lock, and resolves with the callback's result. With a
   * list of names, it acquires all of them as one lock. Use that instead of nested calls, which can deadlock.
   *
   * The lock has one holder at a time, in request order. **It can be lost while the callback runs**, as in a network
   * partition, and that does not interrupt the callback. So write through `lock.map()` or `lock.queue()`, and pass
   * `lock.signal` and `lock.fence` to outside work.
   *
   * @throws {@link OwnershipLostError} if the lock was lost before the callback returned. Earlier writes of the
   * callback are not rolled back: lock again, and read before you repeat them.
   * @throws {@link ResultUnknownError} if the request, or a write of the callback, was interrupted.
   * @throws {@link NoQuorumError} if no majority was available in time.
   * @example
   * ```ts
   * import { connect, OwnershipLostError, ResultUnknownError } from 'corosync-ts/client'
   *
   * const client = await connect()
   * for (;;) {
   *   try {
   *     await client.lock('bank', async lock => {
   *       const bank = lock.map<number>('bank') // not client.map(), which the lock does not protect
   *       if (await bank.has('deposit/17')) return // an earlier attempt was applied
   *       const balance = (await bank.get('ada')) ?? 0
   *       await bank.transaction({ writes: [{ key: 'ada', value: balance + 5 }, { key: 'deposit/17', value: 5 }] })
   *     })
   *     break
   *   } catch (error) {
   *     if (!(error instanceof OwnershipLostError || error instanceof ResultUnknownError)) throw error
   *   }
   * }
   * ```
   */
  lock<Result>(name: string | readonly string[], callback: WhileHeld<Lock, Result>): Promise<Result>
  /**
   * Waits for a distributed lock, runs the callback, releases the lock, and resolves with the callback's result. With a
   * list of names, it acquires all of them as one lock.
   *
   * The lock has one holder at a time unless it is `shared`, in request order. **It can be lost while the callback
   * runs**, and that does not interrupt the callback. So write through `lock.map()` or `lock.queue()`, and pass
   * `lock.signal` and `lock.fence` to outside work.
   *
   * @throws {@link WaitTimeoutError} if the lock was not granted within `waitMs`. The callback has not run.
   * @throws {@link OwnershipLostError} if the lock was lost before the callback returned. Earlier writes of the
   * callback are not rolled back: lock again, and read before you repeat them.
   * @throws {@link ResultUnknownError} if the request, or a write of the callback, was interrupted.
   * @throws {@link NoQuorumError} if no majority was available in time.
   * @example
   * ```ts
   * await client.lock('printer', { waitMs: 3000, ttlMs: 10_000 }, async lock => {
   *   const headers = { 'Fencing-Token': `${lock.fence}` }
   *   await fetch('http://printer.example/jobs', { method: 'POST', headers, signal: lock.signal })
   * })
   * ```
   */
  lock<Result>(
    name: string | readonly string[],
    options: LockOptions | undefined,
    callback: WhileHeld<Lock, Result>,
  ): Promise<Result>
  /**
   * Waits for a distributed lock, and resolves with it. Call `lock.release()`, or declare it with `await using`. With a
   * list of names, it acquires all of them as one lock, which is lost when any is lost.
   *
   * The lock has one holder at a time unless it is `shared`, in request order. **It can be lost before you release
   * it**, so write through `lock.map()` or `lock.queue()`, and pass `lock.signal` and `lock.fence` to outside work.
   *
   * @throws {@link WaitTimeoutError} if the lock was not granted within `waitMs`.
   * @throws {@link NoQuorumError} or {@link ResultUnknownError} if no majority was available in time. Request it again.
   * @example
   * ```ts
   * await using lock = await client.lock('report', { waitMs: 0 }) // tries once
   * await lock.map<string>('reports').set('today', 'done')
   * ```
   */
  lock(name: string | readonly string[], options?: LockOptions): Promise<Lock>
  lock(name: string | readonly string[], ...rest: unknown[]): Promise<unknown> {
    return acquireLock(this.lockService, name, ...rest)
  }

  /** Lists the locks that are held, with their waiters. */
  locks(options?: CallOptions): Promise<readonly LockInfo[]>
  /** The same without options, so that the method can be passed as a callback. */
  locks(): Promise<readonly LockInfo[]>
  locks(options?: CallOptions): Promise<readonly LockInfo[]> {
    return this.lockService.list(undefined, options)
  }

  /**
   * Waits until this process is the leader, runs the callback, resigns, and resolves with the callback's result.
   *
   * An election has one leader at a time. **The leadership can be lost while the callback runs**, so loop on
   * `lead.isHeld`, and write through `lead.map()` or `lead.queue()`. Unlike with `lock`, a callback that returns after
   * a loss is no error. Call `elect` again to become a candidate again.
   *
   * @throws {@link OwnershipLostError} if the callback throws it, as its calls through `lead` do after a loss.
   * @throws {@link NoQuorumError} or {@link ResultUnknownError} if no majority was available in time.
   * @example
   * ```ts
   * import { setTimeout as sleep } from 'node:timers/promises'
   * import { ClusterError, connect } from 'corosync-ts/client'
   *
   * const client = await connect()
   * const transient = ['CS_ERR_INTERRUPT', 'CS_ERR_TRY_AGAIN'] // a loss, an unknown result, or no majority
   * for (;;) {
   *   try {
   *     await client.elect('scheduler', async lead => {
   *       while (lead.isHeld) {
   *         const minute = Math.floor(Date.now() / 60_000)
   *         await lead.queue<number>('ticks').put(minute, { deduplicationId: `${minute}` }) // safe to repeat
   *         await sleep(1000)
   *       }
   *     })
   *   } catch (error) {
   *     if (!(error instanceof ClusterError && transient.includes(error.code))) throw error // such as ClosedError
   *     await sleep(1000)
   *   }
   * }
   * ```
   */
  elect<Result>(name: string, callback: WhileHeld<Lead, Result>): Promise<Result>
  /**
   * Waits until this process is the leader, runs the callback, resigns, and resolves with the callback's result.
   *
   * An election has one leader at a time. **The leadership can be lost while the callback runs**, so loop on
   * `lead.isHeld`, and write through `lead.map()` or `lead.queue()`. Call `elect` again to become a candidate again.
   *
   * @throws {@link WaitTimeoutError} if this process was not elected within `waitMs`.
   * @throws {@link OwnershipLostError} if the callback throws it, as its calls through `lead` do after a loss.
   * @throws {@link NoQuorumError} or {@link ResultUnknownError} if no majority was available in time.
   * @example
   * ```ts
   * await client.elect('primary', { value: { url: 'http://10.0.0.1:8080' } }, async lead => {
   *   if (lead.isHeld) await new Promise(resolve => lead.signal.addEventListener('abort', resolve))
   * })
   * ```
   */
  elect<Result>(name: string, options: ElectionOptions | undefined, callback: WhileHeld<Lead, Result>): Promise<Result>
  /**
   * Waits until this process is the leader. Call `lead.resign()`, or declare the result with `await using`. An election
   * has one leader at a time, but **the leadership can be lost**: see {@link Lead}.
   *
   * @throws {@link WaitTimeoutError} if this process was not elected within `waitMs`.
   * @throws {@link NoQuorumError} or {@link ResultUnknownError} if no majority was available in time.
   * @example
   * ```ts
   * await using lead = await client.elect('scheduler')
   * await lead.map<number>('scheduler').set('term', lead.term)
   * ```
   */
  elect(name: string, options?: ElectionOptions): Promise<Lead>
  elect(name: string, ...rest: unknown[]): Promise<unknown> {
    return acquireLead(this.lockService, name, ...rest)
  }

  /** Returns the current leader of the election with this name, or undefined if there is none. */
  leader<Value = unknown>(name: string, options?: CallOptions): Promise<Leader<Value> | undefined>
  /** The same without options, so that the method can be passed as a callback. */
  leader<Value = unknown>(name: string): Promise<Leader<Value> | undefined>
  leader<Value = unknown>(name: string, options?: CallOptions): Promise<Leader<Value> | undefined> {
    return this.lockService.leader(name, options)
  }

  /**
   * Watches an election: yields the current leader, and then the changes of the leader or its value. It may skip a
   * short-lived value. Leaving the loop does not stop it: call `stop()`, or declare it with `await using`.
   *
   * @throws {@link NoQuorumError} if no majority was available in time.
   * @example
   * ```ts
   * await using leaders = await client.followLeader<{ url: string }>('primary')
   * for await (const { leader } of leaders) console.log(leader?.value?.url)
   * ```
   */
  followLeader<Value = unknown>(name: string, options?: CallOptions): Promise<DisposableTracking<LeaderEvent<Value>>>
  /** The same without options, so that the method can be passed as a callback. */
  followLeader<Value = unknown>(name: string): Promise<DisposableTracking<LeaderEvent<Value>>>
  followLeader<Value = unknown>(name: string, options?: CallOptions): Promise<DisposableTracking<LeaderEvent<Value>>> {
    return this.lockService.followLeader(name, options)
  }

  /** The replicated map of that name, with byte arrays as values instead of JSON. */
  map(name: string, options: ByteOptions): SharedMap<Uint8Array>
  /**
   * The replicated key-value map of that name, with JSON values. It needs no creation. Reads, writes and transactions
   * are linearizable. No lock protects these writes, even inside its callback: use `lock.map()` there.
   *
   * @example
   * ```ts
   * const orders = client.map<{ item: string; count: number }>('orders')
   * await orders.set('4711', { item: 'nail', count: 100 })
   * console.log(await orders.get('4711'))
   * ```
   */
  map<Value>(name: string, options?: JsonOptions): SharedMap<Value>
  map(name: string, options?: ValueOptions): SharedMap<unknown> {
    const format = valueFormatOf(name, options, 'map', this.#connection.context)
    return new SharedMap(this.#mapService, name, format)
  }

  /** The job queue of that name, with byte arrays as values instead of JSON. */
  queue(name: string, options: ByteOptions): JobQueue<Uint8Array>
  /**
   * The job queue of that name, with JSON values. It needs no creation. Delivery is at-least-once: a job is redelivered
   * until a worker acknowledges it, so it may run twice.
   *
   * @example
   * ```ts
   * const mail = client.queue<string>('mail')
   * await mail.put('hello', { maxAttempts: 5 })
   * mail.work(job => console.log(job.value)) // usually in another process
   * ```
   */
  queue<Value>(name: string, options?: JsonOptions): JobQueue<Value>
  queue(name: string, options?: ValueOptions): JobQueue<unknown> {
    const format = valueFormatOf(name, options, 'queue', this.#connection.context)
    return new JobQueue(this.jobService, name, format)
  }

  /** Opens the publish/subscribe channel of that name, with byte arrays as values instead of JSON. */
  channel(name: string, options: ByteOptions & CallOptions): Promise<ClientChannel<Uint8Array>>
  /**
   * Opens the publish/subscribe channel of that name, with JSON values. Subscribers that stay connected receive the
   * same events in the same order, at most once. Use a queue for events that must not be lost.
   *
   * @throws {@link NoQuorumError} if no majority was available in time.
   * @example
   * ```ts
   * await using news = await client.channel<string>('news')
   * const events = await news.subscribe()
   * await news.publish('rain')
   * for await (const { value } of events) console.log(value)
   * ```
   */
  channel<Value>(name: string, options?: JsonOptions & CallOptions): Promise<ClientChannel<Value>>
  async channel(name: string, options?: ValueOptions & CallOptions): Promise<ClientChannel<unknown>> {
    const format = valueFormatOf(name, options, 'channel', this.#connection.context, CALL_CHECKS)
    this.#channels ??= channelAccessOn(this.#connection)
    return abortableOpen(options?.signal, () => new ClientChannel(this.#channels!, name, format).open())
  }

  // Figures: client-connection.ts: CLOSE_MS
  /**
   * Completes the pending writes, releases this process's locks, jobs and ephemeral entries, and disconnects. Call it
   * on SIGTERM: a network client that just exits keeps them until its lease ends. It does not wait for running jobs, so
   * stop the workers first.
   *
   * Later calls reject with {@link ClosedError}, as does an `update` that has not written yet. If no server confirms
   * the release within 8 s, a network client resolves anyway, and the cluster releases them when the lease ends.
   *
   * @example
   * ```ts
   * process.once('SIGTERM', () => client.close())
   * ```
   */
  close(): Promise<void> {
    return this.#connection.close()
  }

  /** Calls `close` at the end of an `await using` block. */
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
  const batcher = new PublishBatcher()
  connection.context.departure.requesters.add(batcher)
  return {
    batcher,
    access: connection.use('events', ({ server }) => server),
    unrepeatable: connection.unrepeatable,
    handles: new Map(),
  }
}
