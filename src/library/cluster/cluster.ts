// The cluster as applications see it: the handle of ../core/handle.ts, and one entry point for each feature. The
// methods only delegate. Locks, maps, queues and channels each have a folder in coordination/.

import { lazyModule } from '../../base/sys/lazy-module.js'
import type { Availability, AvailabilityOptions } from '../availability/api.js'
import type { EventChannel } from '../coordination/channels/api.js'
import { openChannel } from '../coordination/channels/replica.js'
import {
  acquireLead,
  acquireLock,
  type ElectionOptions,
  type Lead,
  type Lock,
  type LockOptions,
  type WhileHeld,
} from '../coordination/locks/api.js'
import { locksOf } from '../coordination/locks/replica.js'
import type { Leader, LeaderEvent, LockInfo } from '../coordination/locks/store.js'
import type { SharedMap } from '../coordination/maps/api.js'
import { openMap } from '../coordination/maps/replica.js'
import type { JobQueue } from '../coordination/queues/api.js'
import { openQueue } from '../coordination/queues/replica.js'
import type { ServiceStatus } from '../coordination/replica/service-status.js'
import { listenerSourceOf } from '../coordination/server/listener-reading.js'
import type { UpgradeStatus } from '../coordination/server-connection/server-requests.js'
import type { DisposableTracking } from '../core/event-stream.js'
import { ClusterHandle } from '../core/handle.js'
import type { CallOptions } from '../core/validation/call-options.js'
import type { ByteOptions, JsonOptions, ValueOptions } from '../core/validation/values.js'
import type { WaitOptions } from '../core/validation/wait-options.js'
import { OpenGroups } from '../evs/api.js'
import type { Health } from '../health/api.js'
import type { ClusterMember } from '../membership/node-list.js'
import type { BackupInfo, BackupOptions } from '../operations/backup.js'
import { ready, serviceStatus } from '../operations/readiness.js'
import { forceQuorum, keepReplica } from '../operations/services.js'
import { finalizeUpgrade, upgradeStatus } from '../operations/upgrade.js'
import { healthOf } from './cluster-health.js'
import { addNode, type MemberStatus, nodeList, removeNode, setNodeAddress } from './cluster-membership.js'

const loadAvailability = lazyModule(() => import('../availability/api.js'))
const loadBackup = lazyModule(() => import('../operations/backup.js'))

export class Cluster extends ClusterHandle {
  #evs: OpenGroups | undefined

  /**
   * Resolves when this node has the state of all built-in services, and another node may stop. Rejects with
   * WaitTimeoutError after `waitMs`; its message names what is missing.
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
   * the next level. Empty if the coordination server of this host is of version 0.1.0.
   */
  upgradeStatus(): Promise<readonly UpgradeStatus[]> {
    return upgradeStatus(this)
  }

  /**
   * Switches all built-in services to the feature level of this release, in spite of a hold. No node can return to an
   * older release afterwards. Resolves with the names of the services that have switched. Rejects with
   * CS_ERR_TRY_AGAIN, and changes nothing, if a replica runs an older release or a voter is down.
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
   */
  addNode(node: ClusterMember): Promise<void> {
    return addNode(this, node)
  }

  /**
   * Removes a node, which may be down or this one, and resolves when no replica counts it as a voter. A running node
   * closes with NotAMemberError. Rejects if the others would be no majority. After `waitMs` (default: 60 000), it
   * rejects with WaitTimeoutError, and the removal continues.
   */
  removeNode(nodeId: number, options?: WaitOptions): Promise<void> {
    return removeNode(this, nodeId, options)
  }

  /** Gives a node that is down a new address. Without a majority, this node uses it at once and commits it later. */
  setNodeAddress(nodeId: number, address: string): Promise<void> {
    return setNodeAddress(this, nodeId, address)
  }

  /** Holds the lock until the callback ends, and resolves with its result. Rejects if the lock was lost meanwhile. */
  lock<Result>(name: string | readonly string[], callback: WhileHeld<Lock, Result>): Promise<Result>
  lock<Result>(
    name: string | readonly string[],
    options: LockOptions | undefined,
    callback: WhileHeld<Lock, Result>,
  ): Promise<Result>
  /**
   * Acquires the distributed lock with this name. Rejects with WaitTimeoutError if other clients hold it for longer
   * than `waitMs`. Without a majority, it rejects with the same errors as `Replica.submit`. With a list of names, it
   * acquires all of them as one lock, which is lost when any is lost.
   */
  lock(name: string | readonly string[], options?: LockOptions): Promise<Lock>
  lock(name: string | readonly string[], ...rest: unknown[]): Promise<unknown> {
    return acquireLock(locksOf(this).service, name, ...rest)
  }

  /** Lists all locks that are held, with their waiters. */
  locks(options?: CallOptions): Promise<readonly LockInfo[]>
  locks(): Promise<readonly LockInfo[]>
  locks(options?: CallOptions): Promise<readonly LockInfo[]> {
    return locksOf(this).service.list(undefined, options)
  }

  /** Runs the callback as the leader, resigns when it ends, and resolves with its result. */
  elect<Result>(name: string, callback: WhileHeld<Lead, Result>): Promise<Result>
  elect<Result>(name: string, options: ElectionOptions | undefined, callback: WhileHeld<Lead, Result>): Promise<Result>
  /**
   * Joins the leader election with this name, and resolves when this process is the leader. There is one leader at a
   * time.
   */
  elect(name: string, options?: ElectionOptions): Promise<Lead>
  elect(name: string, ...rest: unknown[]): Promise<unknown> {
    return acquireLead(locksOf(this).service, name, ...rest)
  }

  /** Returns the current leader of the election with this name, or undefined if there is none. */
  leader<Value = unknown>(name: string, options?: CallOptions): Promise<Leader<Value> | undefined>
  leader<Value = unknown>(name: string): Promise<Leader<Value> | undefined>
  leader<Value = unknown>(name: string, options?: CallOptions): Promise<Leader<Value> | undefined> {
    return locksOf(this).service.leader(name, options)
  }

  /** Watches an election: yields the current leader, and then every change of the leader or its value. */
  followLeader<Value = unknown>(name: string, options?: CallOptions): Promise<DisposableTracking<LeaderEvent<Value>>>
  followLeader<Value = unknown>(name: string): Promise<DisposableTracking<LeaderEvent<Value>>>
  followLeader<Value = unknown>(name: string, options?: CallOptions): Promise<DisposableTracking<LeaderEvent<Value>>> {
    return locksOf(this).service.followLeader(name, options)
  }

  /** The replicated map of that name. Values are JSON, or byte arrays with the option `bytes`. */
  map(name: string, options: ByteOptions): SharedMap<Uint8Array>
  map<Value>(name: string, options?: JsonOptions): SharedMap<Value>
  map(name: string, options?: ValueOptions): SharedMap<unknown> {
    return openMap(this, name, options)
  }

  /** The job queue of that name. A job is delivered to one worker at a time, until a worker marks it as done. */
  queue(name: string, options: ByteOptions): JobQueue<Uint8Array>
  queue<Value>(name: string, options?: JsonOptions): JobQueue<Value>
  queue(name: string, options?: ValueOptions): JobQueue<unknown> {
    return openQueue(this, name, options)
  }

  /** The event channel of that name. All subscribers receive the published events in the same order. */
  channel(name: string, options: ByteOptions & CallOptions): Promise<EventChannel<Uint8Array>>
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

  /**
   * Forced recovery of locks, maps, queues and other coordination services that wait for nodes which will not return.
   * They continue with the available state, and the present nodes become the voters. Writes that only the missing nodes
   * have are lost, even if these nodes return. Resolves with the names of the services that needed it, when a majority
   * has confirmed a write of every running service. Rejects with CS_ERR_TRY_AGAIN if that takes more than 30 s.
   */
  forceRecovery(): Promise<readonly string[]> {
    return forceQuorum(this)
  }

  /** @deprecated Use `forceRecovery`. */
  beginShared(): Promise<readonly string[]> {
    return this.forceRecovery()
  }

  /**
   * Writes the state of all coordination services to one file, while they keep running. The file has every write that
   * was acknowledged before the call, and is consistent across services. Rejects with BackupError if the file cannot be
   * written, and with the same errors as a read if there is no majority; an existing file is then left unchanged. Use
   * `restoreBackup` to restore it.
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
