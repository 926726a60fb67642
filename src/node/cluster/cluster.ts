// The cluster as applications see it: the handle of ../../connection/core/handle.ts, and one entry point for each
// feature. The methods only delegate. Locks, maps, queues and channels each have a folder in coordination/.

import { lazyModule } from '../../base/sys/lazy-module.js'
import type { DisposableTracking } from '../../connection/core/event-stream.js'
import { ClusterHandle } from '../../connection/core/handle.js'
import type { CallOptions } from '../../connection/core/validation/call-options.js'
import type { ByteOptions, JsonOptions, ValueOptions } from '../../connection/core/validation/values.js'
import type { WaitOptions } from '../../connection/core/validation/wait-options.js'
import { OpenGroups } from '../../connection/evs/api.js'
import type { EventChannel } from '../../coordination/channels/api.js'
import { openChannel } from '../../coordination/channels/replica.js'
import {
  acquireLead,
  acquireLock,
  type ElectionOptions,
  type Lead,
  type Lock,
  type LockOptions,
  type WhileHeld,
} from '../../coordination/locks/api.js'
import { locksOf } from '../../coordination/locks/replica.js'
import type { Leader, LeaderEvent, LockInfo } from '../../coordination/locks/store.js'
import type { SharedMap } from '../../coordination/maps/api.js'
import { openMap } from '../../coordination/maps/replica.js'
import type { JobQueue } from '../../coordination/queues/api.js'
import { openQueue } from '../../coordination/queues/replica.js'
import { listenerSourceOf } from '../../coordination/server/listener-reading.js'
import type { UpgradeStatus } from '../../coordination/server-connection/server-requests.js'
import { logUncovered } from '../../coordination/service/application-replicas.js'
import type { ServiceStatus } from '../../coordination/service/service-status.js'
import type { Availability, AvailabilityOptions } from '../../failover/api.js'
import type { Health } from '../health/api.js'
import type { ClusterMember } from '../membership/node-list.js'
import type { BackupInfo, BackupOptions } from '../operations/backup.js'
import { ready, serviceStatus } from '../operations/readiness.js'
import { forceRecovery, keepReplica } from '../operations/services.js'
import { finalizeUpgrade, upgradeStatus } from '../operations/upgrade.js'
import { healthOf } from './cluster-health.js'
import { addNode, type MemberStatus, nodeList, removeNode, setNodeAddress } from './cluster-membership.js'

const loadAvailability = lazyModule(() => import('../../failover/api.js'))
const loadBackup = lazyModule(() => import('../operations/backup.js'))

/**
 * The handle of a cluster, from `startNode`, `joinCluster` or `connect`. It has distributed locks, leader election,
 * maps, queues, channels and process groups, and emits the events of `ClusterEvents`.
 *
 * Locks, elections, maps and queues need a majority of the voters by default. Without one, their calls reject with
 * `NoQuorumError`. A write that fails may have been applied, unless its error has `applied: 'no'`.
 */
export class Cluster extends ClusterHandle {
  #evs: OpenGroups | undefined

  /**
   * Resolves when this node has the state of all built-in services and of the replicas that this process has opened,
   * and another node may stop. Await it after `replicate`, and between the steps of a rolling restart.
   *
   * @throws `WaitTimeoutError` after `waitMs`. Its message names what is missing.
   * @example
   * ```ts
   * await cluster.ready({ waitMs: 60_000 })
   * ```
   */
  ready(options?: WaitOptions): Promise<void> {
    return ready(this, options)
  }

  /** Liveness, readiness, metrics and explanations of this node, as calls and as a request handler. */
  get health(): Health {
    return healthOf(this)
  }

  /** The `host:port` of the `listen` option, with the port that was bound. Undefined without an address. */
  get listenAddress(): string | undefined {
    return listenerSourceOf(this).read?.().address
  }

  /** Whether each built-in service of this node is ready, and whether its state is on disk. */
  serviceStatus(): Promise<readonly ServiceStatus[]> {
    return serviceStatus(this)
  }

  /**
   * The feature level of each built-in service whose state this node has, the version of each node, and what blocks
   * the next level. It is followed by the version of each replica of this process that has a `supportedVersion`.
   */
  upgradeStatus(): Promise<readonly UpgradeStatus[]> {
    return upgradeStatus(this)
  }

  /**
   * Switches all built-in services to the feature level of this release, and the replicas of this process to their
   * `supportedVersion`, in spite of holds. No node can return to older code afterwards. Resolves with the names of
   * those that have switched. Rejects with CS_ERR_TRY_AGAIN, and changes nothing, if a replica runs older code or a
   * voter is down.
   */
  finalizeUpgrade(): Promise<readonly string[]> {
    return finalizeUpgrade(this)
  }

  /** The node list of an embedded node, as this node knows it. */
  nodeList(): readonly MemberStatus[] {
    return nodeList(this)
  }

  /**
   * Adds a node to a cluster of embedded nodes, and resolves when that is committed. Start the node afterwards. It
   * becomes a voter when it has the state. Rejects if the running nodes would be no majority.
   *
   * @throws `ClusterError` with `CS_ERR_EXIST` if the id, address or name is in use, or with `CS_ERR_NOT_SUPPORTED` if
   *   a member has its list from a file.
   */
  addNode(node: ClusterMember): Promise<void> {
    return addNode(this, node)
  }

  // Figures: list-editor.ts: REMOVAL_WAIT_MS
  /**
   * Removes a node, which may be down or this one, and resolves when no replica counts it as a voter. A running node
   * closes with NotAMemberError. Rejects if the others would be no majority. After `waitMs` (default: 60 000), it
   * rejects with WaitTimeoutError, and the removal continues. It logs the replicas of `replicate` that do not run in
   * this process, whose majority it cannot check.
   */
  async removeNode(nodeId: number, options?: WaitOptions): Promise<void> {
    await removeNode(this, nodeId, options)
  }

  /**
   * Gives a node that is down a new address. Without a majority, this node uses it at once and commits it later.
   *
   * @throws `ClusterError` with `CS_ERR_BUSY` if the node is running elsewhere, or with `CS_ERR_NOT_EXIST` if its id is
   *   not listed.
   */
  setNodeAddress(nodeId: number, address: string): Promise<void> {
    return setNodeAddress(this, nodeId, address)
  }

  /**
   * Acquires a distributed lock, runs the callback, releases the lock, and resolves with the callback's result. The
   * lock has one holder at a time, in request order. A list of names is acquired as one lock: use that instead of
   * nested calls.
   *
   * A holder can lose its lock, for example in a network partition. `lock.signal` then aborts, but the callback keeps
   * running. A paused holder is notified too late, so write through `lock.map()`, or pass the fencing token
   * `lock.fence` to an outside resource.
   *
   * @throws `OwnershipLostError` if the callback returns after the lock was lost. Its earlier writes may have
   *   succeeded.
   * @throws `NoQuorumError` or `ResultUnknownError` if there is no majority.
   * @example
   * ```ts
   * await cluster.lock('account/ada', async lock => {
   *   const accounts = lock.map<number>('accounts')
   *   const balance = (await accounts.get('ada')) ?? 0
   *   await accounts.set('ada', balance + 50) // refused once a later holder has used its lock.map()
   * })
   * ```
   */
  lock<Result>(name: string | readonly string[], callback: WhileHeld<Lock, Result>): Promise<Result>
  /**
   * Acquires a distributed lock with these options, runs the callback, releases the lock, and resolves with the
   * callback's result. The lock has one holder at a time unless it is `shared`. If the lock is lost, `lock.signal`
   * aborts, but the callback keeps running: write through `lock.map()`, or use the fencing token `lock.fence`.
   *
   * @throws `WaitTimeoutError` if the lock is not granted within `waitMs`.
   * @throws `OwnershipLostError` if the callback returns after the lock was lost. Its earlier writes may have
   *   succeeded.
   * @throws `NoQuorumError` or `ResultUnknownError` if there is no majority.
   * @example
   * ```ts
   * await cluster.lock('report', { waitMs: 3000, ttlMs: 60_000 }, async lock => {
   *   await lock.map<number>('reports').increment('runs')
   * })
   * ```
   */
  lock<Result>(
    name: string | readonly string[],
    options: LockOptions | undefined,
    callback: WhileHeld<Lock, Result>,
  ): Promise<Result>
  /**
   * Acquires a distributed lock, which you must release. It has one holder at a time unless it is `shared`, in request
   * order. A list of names is acquired as one lock, which is lost when any of them is lost.
   *
   * If the lock is lost, `lock.signal` aborts. A paused holder is notified too late, so write through `lock.map()`, or
   * pass the fencing token `lock.fence` to an outside resource.
   *
   * @throws `WaitTimeoutError` if the lock is not granted within `waitMs`.
   * @throws `NoQuorumError` or `ResultUnknownError` if there is no majority.
   * @example
   * ```ts
   * const lock = await cluster.lock('printer', { waitMs: 3000 })
   * try {
   *   console.log('printing with fencing token', lock.fence)
   * } finally {
   *   await lock.release()
   * }
   * ```
   */
  lock(name: string | readonly string[], options?: LockOptions): Promise<Lock>
  lock(name: string | readonly string[], ...rest: unknown[]): Promise<unknown> {
    return acquireLock(locksOf(this).service, name, ...rest)
  }

  /** Lists all locks that are held, with their waiters. */
  locks(options?: CallOptions): Promise<readonly LockInfo[]>
  /** Lists all locks that are held, with their waiters. */
  locks(): Promise<readonly LockInfo[]>
  locks(options?: CallOptions): Promise<readonly LockInfo[]> {
    return locksOf(this).service.list(undefined, options)
  }

  /**
   * Waits until this process is the leader, runs the callback, resigns, and resolves with the callback's result. There
   * is one leader at a time, under the same conditions as for `lock`.
   *
   * If the leadership is lost, `lead.signal` aborts and `lead.isHeld` becomes false. Unlike `lock`, the call still
   * resolves. Call `elect` again to become a candidate again.
   *
   * @throws `NoQuorumError` or `ResultUnknownError` if there is no majority.
   * @example
   * ```ts
   * await cluster.elect('scheduler', async lead => {
   *   while (lead.isHeld) {
   *     await lead.queue<string>('tasks').put('tick')
   *     await new Promise(resolve => setTimeout(resolve, 1000))
   *   }
   * })
   * ```
   */
  elect<Result>(name: string, callback: WhileHeld<Lead, Result>): Promise<Result>
  /**
   * Waits with these options until this process is the leader, runs the callback, resigns, and resolves with the
   * callback's result, even if the leadership was lost. The callback should end when `lead.signal` aborts.
   *
   * @throws `WaitTimeoutError` if this process is not elected within `waitMs`.
   * @throws `NoQuorumError` or `ResultUnknownError` if there is no majority.
   */
  elect<Result>(name: string, options: ElectionOptions | undefined, callback: WhileHeld<Lead, Result>): Promise<Result>
  /**
   * Joins a leader election, and resolves when this process is the leader. There is one leader at a time, under the
   * same conditions as for `lock`. The leadership lasts until `lead.resign()`, or until it is lost and `lead.signal`
   * aborts. `lead.term` is its fencing token.
   *
   * @throws `WaitTimeoutError` if this process is not elected within `waitMs`.
   * @throws `NoQuorumError` or `ResultUnknownError` if there is no majority.
   * @example
   * ```ts
   * const lead = await cluster.elect('scheduler', { value: { url: 'http://10.0.0.1:8080' } })
   * lead.signal.addEventListener('abort', () => console.log('no longer the leader'))
   * ```
   */
  elect(name: string, options?: ElectionOptions): Promise<Lead>
  elect(name: string, ...rest: unknown[]): Promise<unknown> {
    return acquireLead(locksOf(this).service, name, ...rest)
  }

  /** Returns the current leader of the election with this name, or undefined if there is none. */
  leader<Value = unknown>(name: string, options?: CallOptions): Promise<Leader<Value> | undefined>
  /** Returns the current leader of the election with this name, or undefined if there is none. */
  leader<Value = unknown>(name: string): Promise<Leader<Value> | undefined>
  leader<Value = unknown>(name: string, options?: CallOptions): Promise<Leader<Value> | undefined> {
    return locksOf(this).service.leader(name, options)
  }

  /**
   * Watches an election: yields the current leader, and then every change of the leader or its value. It may skip a
   * short-lived value. `leader` is also undefined while this node has no majority.
   *
   * @example
   * ```ts
   * for await (const { leader } of await cluster.followLeader('scheduler')) console.log(leader?.nodeId)
   * ```
   */
  followLeader<Value = unknown>(name: string, options?: CallOptions): Promise<DisposableTracking<LeaderEvent<Value>>>
  /** Watches an election: yields the current leader, and then every change of the leader or its value. */
  followLeader<Value = unknown>(name: string): Promise<DisposableTracking<LeaderEvent<Value>>>
  followLeader<Value = unknown>(name: string, options?: CallOptions): Promise<DisposableTracking<LeaderEvent<Value>>> {
    return locksOf(this).service.followLeader(name, options)
  }

  /** Returns the replicated map of that name, with byte arrays as values instead of JSON. */
  map(name: string, options: ByteOptions): SharedMap<Uint8Array>
  /**
   * Returns the replicated map of that name, with JSON values. Reads, writes and transactions are linearizable, except
   * for reads with `local: true`. Without a majority, the map's calls reject with `NoQuorumError`, or with
   * `ResultUnknownError` if a write may still be applied.
   *
   * @example
   * ```ts
   * const stock = cluster.map<number>('stock')
   * await stock.set('nails', 100)
   * await stock.update('nails', count => (count ?? 0) - 1)
   * console.log(await stock.get('nails')) // 99
   * ```
   */
  map<Value>(name: string, options?: JsonOptions): SharedMap<Value>
  map(name: string, options?: ValueOptions): SharedMap<unknown> {
    return openMap(this, name, options)
  }

  /** Returns the job queue of that name, with byte arrays as values instead of JSON. */
  queue(name: string, options: ByteOptions): JobQueue<Uint8Array>
  /**
   * Returns the job queue of that name, with JSON values. Delivery is at-least-once: a job is redelivered until a
   * worker acknowledges it, so make it idempotent. Without a majority, the queue's calls reject with `NoQuorumError`,
   * or with `ResultUnknownError` if a write may still be applied.
   *
   * @example
   * ```ts
   * const mail = cluster.queue<{ to: string }>('mail')
   * await mail.put({ to: 'ada@example.com' }, { maxAttempts: 5 })
   * const worker = mail.work(job => console.log(job.value.to), { concurrency: 10 })
   * process.once('SIGTERM', () => worker.stop().then(() => cluster.close()))
   * ```
   */
  queue<Value>(name: string, options?: JsonOptions): JobQueue<Value>
  queue(name: string, options?: ValueOptions): JobQueue<unknown> {
    return openQueue(this, name, options)
  }

  /** Opens the publish/subscribe channel of that name, with byte arrays as values instead of JSON. */
  channel(name: string, options: ByteOptions & CallOptions): Promise<EventChannel<Uint8Array>>
  /**
   * Opens the publish/subscribe channel of that name, with JSON values. Subscribers that stay connected receive the
   * events in the same order, at most once. In a partition, each side continues without the other's events.
   *
   * @example
   * ```ts
   * const news = await cluster.channel<string>('news')
   * const events = await news.subscribe()
   * await news.publish('rain')
   * for await (const { value, nodeId } of events) console.log(nodeId, value)
   * ```
   */
  channel<Value>(name: string, options?: JsonOptions & CallOptions): Promise<EventChannel<Value>>
  channel(name: string, options?: ValueOptions & CallOptions): Promise<EventChannel<unknown>> {
    return openChannel(this, name, options)
  }

  /**
   * Opens the availability manager. With the option `node`, this process starts and stops the components of that node
   * of the model, and the call waits until the nodes of the cluster have joined.
   */
  async availability(options: AvailabilityOptions = {}): Promise<Availability> {
    const { Availability } = await loadAvailability()
    return Availability.open(this, options, service => keepReplica(this, service))
  }

  // Figures: force-quorum.ts: TIMEOUT_MS
  /**
   * Forced recovery of locks, maps, queues and other coordination services that wait for nodes which will not return.
   * They continue with the available state, and the present nodes become the voters. Writes that only the missing nodes
   * have are lost, even if these nodes return. Resolves with the names of the services that needed it, when a majority
   * has confirmed a write of every running service. Rejects with CS_ERR_TRY_AGAIN if that takes more than 30 s.
   *
   * It includes a replica of `replicate` in this process, as `replica:NAME`, if a running replica has its state, and
   * every voter in the ring runs it. It logs the others, and leaves them alone.
   */
  async forceRecovery(): Promise<readonly string[]> {
    const { services, uncovered } = await forceRecovery(this)
    logUncovered(this, 'the forced recovery', uncovered)
    return services
  }

  /**
   * Writes the state of all coordination services to one file, while they keep running. The file has every write that
   * was acknowledged before the call, and is consistent across services. After an error, an existing file is unchanged.
   * Use `restoreBackup` to restore it.
   *
   * The file also has the majority replicas of `replicate` that are open on this handle, each as of a moment of its
   * own. `uncovered` of the result names all other replicas.
   *
   * @throws `BackupError` if the file cannot be written.
   * @throws The same errors as a read if there is no majority.
   * @example
   * ```ts
   * const { bytes, services } = await cluster.backup('/var/backups/cluster.backup')
   * console.log(`${bytes} bytes of ${services.join(', ')}`)
   * ```
   */
  async backup(path: string, options?: BackupOptions): Promise<BackupInfo> {
    const { takeBackup } = await loadBackup()
    return takeBackup(this, path, options)
  }

  /** Open groups, to which a process can send without being a member. */
  get evs(): OpenGroups {
    this.#evs ??= new OpenGroups(this)
    return this.#evs
  }
}
