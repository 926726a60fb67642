// The replicated state of one coordination service, such as locks or maps. It starts with the node or at the first use,
// and again after it has closed. It connects to the coordination server if this host has one, and otherwise runs a
// replica in this process. In: a state machine (NAME/state.ts), commands. Out: results, and changes of the status.

import { CsError } from '../../../base/cs-errors.js'
import { SHARED_GROUP_PREFIX } from '../../../engine/services/cpg/shared-groups.js'
import { invokeCallback } from '../../core/callbacks.js'
import { FeatureKey } from '../../core/context.js'
import type { Leaver } from '../../core/departure.js'
import { ClosedError, ClusterError } from '../../core/errors.js'
import type { ClusterHandle } from '../../core/handle.js'
import { Restarter } from '../../core/restarter.js'
import type { Timer, Timers } from '../../core/timers.js'
import { BASE_LEVEL, isBaseLevel } from '../../replication/consensus/features.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import type { ReplicaState } from '../../replication/machine/types.js'
import { isOtherClusterError } from '../../replication/majority/halt-errors.js'
import type { ThinConnection } from '../client/connection.js'
import type { ServerCaller } from '../client/server-caller.js'
import type { CommandSource, ServiceBackend, StateIdentity } from '../common/service-backend.js'
import { isLockService, LocalReplica } from '../replica/local-replica.js'
import { ServedClients } from '../replica/served-clients.js'
import { clientStatus, replicaStatus, type ServiceStatus, unavailableStatus } from '../replica/service-status.js'
import { storageOf } from '../replica/service-storage.js'
import { ConnectedMachine, type MachineFollower, type OwnedMachine } from '../state/connections.js'
import type { Owner, Ticket } from '../state/tickets.js'
import { forceQuorumOnServer, forceReplicaQuorum } from './force-quorum.js'
import { connectToServer } from './server-choice.js'
import { StartDeadline } from './start-deadline.js'

const SERVICE_REPLICAS = new FeatureKey<Map<string, AnyServiceReplica>>()
const HALT_LISTENER = new FeatureKey<{ onOtherCluster?: (error: Error) => void }>()

const RESTART_MS = 1000
/**
 * The restart delay after a replica was refused. It will be refused again, and each attempt may cost a state transfer.
 */
const REFUSED_RESTART_MS = 60_000
const PARTITIONED = 'this node is partitioned from the majority'

/** The backend has restarted without a copy of the state, so `query` must ask the server instead. */
class NoCopyError extends Error {}

export interface StateListener {
  /** A later state has replaced the current one, without a notification of each change. */
  replaced(): void
  /** For a thin client: one of its tickets was added, changed or removed. */
  ticketChanged?(number: number): void
  /**
   * Whether commands are committed on this node. If not, the other nodes may decide without it; `reason` says why.
   * With `keepsOwnership`, this process keeps what it owns until its lease ends, as while the replica catches up.
   * A second call without it may follow. It is never true for a state machine without `stakeOf`.
   */
  activeChanged(isActive: boolean, reason: string, keepsOwnership: boolean): void
  /**
   * The local state is gone. The next use starts the service again. With `willRestart`, it starts by itself when the
   * outage is over; if that fails, a second call follows.
   */
  closed(error: Error, willRestart: boolean): void
}

// biome-ignore lint/suspicious/noExplicitAny: code that relays commands does not know their results.
export type AnyServiceReplica = ServiceReplica<any, any>

/** True if the error means that the replica has diverged, or belongs to another cluster or release. */
function isRefusal(error: unknown): boolean {
  return error instanceof ClusterError && error.number === CsError.BAD_OPERATION
}

/** The services that this process has loaded, by name. */
export function loadedReplicas(cluster: ClusterHandle): Map<string, AnyServiceReplica> {
  return cluster.context.feature(SERVICE_REPLICAS, () => new Map())
}

/** `onOtherCluster` is called when a service has stopped, because its data is that of another cluster. */
export function haltListenerOf(cluster: ClusterHandle): { onOtherCluster?: (error: Error) => void } {
  return cluster.context.feature(HALT_LISTENER, () => ({}))
}

/** The groups of services that this process runs, and that no node has used. */
export function unusedGroups(cluster: ClusterHandle): readonly string[] {
  return [...loadedReplicas(cluster)].flatMap(([service, replica]) => {
    const group = `${SHARED_GROUP_PREFIX}${service}`
    return replica.isInUse ? [] : [group, `replicas of ${group}`]
  })
}

/** The status of the services that this process runs. */
export function runningStatus(cluster: ClusterHandle): readonly ServiceStatus[] {
  const services = [...loadedReplicas(cluster).values()].flatMap(replica => replica.status ?? [])
  return services.sort((a, b) => a.service.localeCompare(b.service))
}

export class ServiceReplica<Machine extends OwnedMachine<Result>, Result> implements Leaver {
  /** The clients served from this replica, if this process is a coordination server. */
  readonly clients: ServedClients
  readonly cluster: ClusterHandle
  /** The latest backend, if it is one without a copy of the state. `machine` is then empty. */
  thin: ThinConnection<unknown> | undefined
  readonly #service: string
  readonly #create: () => Machine
  readonly #listener: StateListener
  #machine: Machine | undefined
  #self: Owner
  #backend: Promise<ServiceBackend<Result>> | undefined
  /** The backend, once it has started. It may have closed since. */
  #ready: ServiceBackend<Result> | undefined
  /** The number of commands that wait for the backend to start. */
  #waiting = 0
  #isActive = false
  #keepsOwnership = false
  #level = BASE_LEVEL
  /** The last reason that the coordination server gave for not committing commands. */
  #serverReason: string | undefined
  #keepsRunning = false
  #restartTimer: Timer | undefined
  #isClosing = false
  #awaitingClose: (() => void)[] = []
  /** True once the application or a client has used the service. An unused replica logs no warnings. */
  #isUsed = false
  /** Why the replica closed or could not start. Cleared when it is active again. */
  #failure: Error | undefined
  /** True once the application has closed the cluster, or another process has taken over. */
  #isStopped = false
  /** The state that the last backend had, until it is compared with that of the next one. */
  #previous: StateIdentity | undefined
  /** Resolves when the previous replica has closed its directory. */
  #released: Promise<unknown> = Promise.resolve()
  readonly #deadline: StartDeadline
  #connected: ConnectedMachine<Result> | undefined
  /** Set with the `reconnect` option of `connect`. */
  readonly restarter: Restarter | undefined

  constructor(cluster: ClusterHandle, service: string, create: () => Machine, listener: StateListener) {
    this.clients = new ServedClients(service, this)
    this.#self = { nodeId: cluster.nodeId, pid: process.pid }
    this.cluster = cluster
    this.#deadline = new StartDeadline(cluster)
    this.#service = service
    this.#create = create
    this.#listener = listener
    const { reconnector } = cluster.context
    this.restarter =
      reconnector &&
      new Restarter(reconnector, {
        start: async () => {
          while (this.#isClosing) await new Promise<void>(resolve => this.#awaitingClose.push(resolve))
          if (this.#isStopped) return
          this.#backend ??= this.#start()
          await this.#backend
        },
        failed: error => {
          this.#notifyClosed(error)
          this.#restartLater(error)
        },
      })
    reconnector?.beforeDisconnect.add(cause => this.#setActive(false, cause.message))
    loadedReplicas(cluster).set(service, this)
    cluster.context.departure.add(this)
  }

  /** The local state, which may be stale. */
  get machine(): Machine {
    this.#machine ??= this.#create()
    return this.#machine
  }

  /** This process as an owner of locks, jobs and entries. */
  get self(): Owner {
    return this.#self
  }

  /** True while commands are committed on this node. */
  get isActive(): boolean {
    return this.#isActive
  }

  /** True if this process keeps its locks and jobs while the replica is inactive. See `StateListener`. */
  get keepsOwnership(): boolean {
    return this.#keepsOwnership
  }

  /** Why no command is committed. Undefined while the replica is active. */
  get blockingReason(): string | undefined {
    if (this.#isActive) return undefined
    const reason = this.driver?.algorithm.obstacle?.text ?? this.#serverReason ?? this.#failure?.message
    return reason ?? 'this node does not have the state yet'
  }

  get timers(): Timers {
    return this.cluster.context.timers
  }

  /** The feature level of the local state. */
  get level(): number {
    return this.#level
  }

  /** The service time in microseconds. Undefined at level 1, and until a command has had a time. */
  now(): number | undefined {
    return this.#ready?.now()
  }

  /** The error for an operation that needs a higher feature level. */
  unsupported(operation: string): ClusterError {
    const older = this.driver === undefined ? 'a replica or the coordination server of this node' : 'a replica'
    const reason =
      this.driver?.algorithm.control?.upgrade?.blockedReason ??
      `${older} runs an older release, or a voter has no replica; see corosync-services --versions`
    const error = new ClusterError(
      CsError.NOT_SUPPORTED,
      `${operation} is not available until the service '${this.#service}' is upgraded: ${reason}`,
    )
    error.applied = 'no'
    return error
  }

  /** The replica's driver. Undefined unless the replica runs in this process. */
  get driver(): ReplicaDriver<unknown> | undefined {
    return this.clients.replica?.driver
  }

  get identity(): StateIdentity | undefined {
    return this.#ready?.identity
  }

  /** The status of the service. Undefined if this process does not run it. */
  get status(): ServiceStatus | undefined {
    const service = this.#service
    const { driver } = this
    if (driver !== undefined) {
      const storage = storageOf(this.cluster)
      const facts = { isExpected: storage.isResponsibleFor(service), failure: storage.failureOf(service) }
      return replicaStatus(service, driver, facts)
    }
    if (this.#ready !== undefined) return clientStatus(service, this.#ready)
    if (this.#backend === undefined && !this.#keepsRunning && !this.restarter?.isRestarting) return undefined
    return unavailableStatus(service, this.#failure?.message ?? 'the service is starting')
  }

  /** The state of the replica in this process, with the connections of all servers. */
  snapshot(): Uint8Array {
    if (this.#connected === undefined) throw new ClosedError(`the service of ${this.#service}`)
    return this.#connected.snapshot()
  }

  /** The service time of the last command, as the state machine has it. */
  get stateTime(): number {
    return this.#connected?.time.micros ?? 0
  }

  isOwn({ owner: { nodeId, pid } }: Ticket): boolean {
    return nodeId === this.#self.nodeId && pid === this.#self.pid
  }

  /** True if this process acts first when the ticket is due: it is its own, or that of a client without the state. */
  isInCharge(ticket: Ticket): boolean {
    return this.isOwn(ticket) || (ticket.owner.nodeId === this.#self.nodeId && this.clients.thin.has(ticket.owner.pid))
  }

  /** Resolves when the command is committed and applied locally. Rejects like `submit` of `Replica`. */
  submit(command: CommandSource, placed?: () => void, connection?: number): Promise<Result> {
    const ready = this.cluster.context.reconnector?.cause === undefined ? this.#ready : undefined
    // Preserve order: a command must not overtake those that wait for the backend.
    if (ready === undefined || ready.state === 'closed' || this.#waiting > 0 || !this.#isUsed || this.#isStopped) {
      return this.#submitWhenOpen(command, placed, connection)
    }
    return this.#send(ready, command, placed, connection)
  }

  #send(
    backend: ServiceBackend<Result>,
    command: CommandSource,
    placed?: () => void,
    connection?: number,
  ): Promise<Result> {
    const result = backend.submit(command, placed, connection)
    return this.restarter?.write(result) ?? result
  }

  async #submitWhenOpen(command: CommandSource, placed?: () => void, connection?: number): Promise<Result> {
    this.#waiting++
    let backend: ServiceBackend<Result>
    try {
      backend = await this.#use()
    } finally {
      this.#waiting--
    }
    return this.#send(backend, command, placed, connection)
  }

  /**
   * Submits a command that releases something, unless the replica is closed: it then holds nothing, and is not
   * restarted.
   */
  async submitIfOpen(command: CommandSource, placed?: () => void): Promise<void> {
    // Through `submit`, so that a release does not overtake the request that it cancels.
    if (this.#backend !== undefined && !this.#isClosing && !this.#isStopped) await this.submit(command, placed)
  }

  /** Resolves when the state machine has applied every command that was acknowledged on any node before the call. */
  async sync(): Promise<Machine> {
    // rule: sync-before-read
    await this.#read(await this.#use())
    return this.machine
  }

  /** Reads from the coordination server if this is a thin client. `fromCopy` must pass its state to `checkCopy`. */
  query<Value>(fromServer: (server: ServerCaller) => Promise<Value>, fromCopy: () => Promise<Value>): Promise<Value> {
    if (this.cluster.context.serverSocket === undefined && this.thin === undefined) return fromCopy()
    const again = async (): Promise<Value> => {
      const backend = await this.#use()
      if (backend !== this.thin)
        return fromCopy().catch(error => (error instanceof NoCopyError ? again() : Promise.reject(error)))
      const reading = fromServer(this.thin.server)
      return this.restarter?.read(reading, again) ?? reading
    }
    return again()
  }

  /** Takes the result of `sync` or `open`, and returns it if it is a copy of the state. */
  checkCopy(machine: Machine): Machine {
    if (this.thin !== undefined) throw new NoCopyError(`this client has no copy of the ${this.#service}`)
    return machine
  }

  #read(backend: ServiceBackend<Result>): Promise<void> {
    const reading = backend.sync()
    return this.restarter?.read(reading, async () => this.#read(await this.#use())) ?? reading
  }

  /** Resolves when a majority has heard from this node after the call. */
  async heartbeat(): Promise<void> {
    await (await this.#use()).heartbeat()
  }

  /** Resolves when the state machine has a state, which may be stale. */
  async open(): Promise<Machine> {
    const backend = await this.#use()
    // Without a state, this waits for a majority until the quorum timeout.
    if ((backend.state !== 'active' && backend.state !== 'readonly') || this.#mayLackLevel) await this.#read(backend)
    return this.machine
  }

  /** True if the replica in this process may have a new state, and has not applied the entry that sets its level. */
  get #mayLackLevel(): boolean {
    // rule: open-waits-for-level
    return isBaseLevel(this.#level) && this.driver?.algorithm.index === 0
  }

  /** Forced recovery: continues without the missing nodes. Returns false if that was not needed. */
  async forceQuorum(): Promise<boolean> {
    const path = this.cluster.context.serverSocket
    const isNeeded = path === undefined ? undefined : await forceQuorumOnServer(path, this.#service)
    if (isNeeded !== undefined) return isNeeded
    await this.#open()
    const { driver } = this
    return driver !== undefined && forceReplicaQuorum(driver)
  }

  /** Marks the service as in use and keeps its replica running, like `hold`. */
  keepRunning(): void {
    this.#markUsed()
    this.hold()
  }

  /**
   * Holds the state for the clients on other nodes, and restarts after errors, until the cluster closes. Resolves when
   * the first attempt has succeeded or failed.
   */
  async hold(): Promise<void> {
    if (this.#isStopped) return
    this.#keepsRunning = true
    await this.#open().catch(error => this.#restartLater(error))
  }

  /** Hands over and closes permanently, because another process on this node takes over. */
  async stop(): Promise<void> {
    const { handOverMs, absentMs } = this.cluster.context.departure
    this.#isStopped = true
    this.#keepsRunning = false
    await this.#backend?.catch(() => {})
    await this.handOver(handOverMs, absentMs)
    await this.driver?.close()
  }

  // Shutdown steps, called when the cluster handle closes.

  get groupNames(): readonly string[] {
    return this.driver?.groupNames ?? []
  }

  get isExclusive(): boolean {
    return isLockService(this.#service) || this.#service === 'amf'
  }

  /** Rejects further calls, so that the application loses its locks before other nodes can acquire them. */
  refuse(): void {
    this.#isStopped = true
    const error = new ClosedError(`the service of ${this.#service}`)
    const wasRunning = this.#ready !== undefined || this.restarter?.isRestarting
    this.restarter?.stop(error)
    if (wasRunning) this.#notifyClosed(error)
  }

  async handOver(timeoutMs: number, absentMs: number): Promise<void> {
    // Even an unused state on disk is blocked if it loses a majority of its directories.
    const isAtRisk = this.isInUse || this.driver?.status.isDurable
    await this.driver?.handOver(timeoutMs, isAtRisk ? absentMs : 0)
    if (this.isExclusive) this.#setActive(false, 'this process is exiting')
  }

  async release(): Promise<void> {
    await this.#backend?.catch(() => {})
    await this.driver?.release()
    await this.#released
  }

  // Starting and closing.

  #restartLater(error: unknown): void {
    if (!this.#keepsRunning || error instanceof ClosedError || this.cluster.context.departure.isClosed) return
    this.#restartTimer?.cancel()
    this.#restartTimer = this.timers
      .after(isRefusal(error) ? REFUSED_RESTART_MS : RESTART_MS, () => this.hold())
      .unref()
  }

  /** True if any node has used the service. */
  get isInUse(): boolean {
    return this.#isUsed || (this.driver?.algorithm.index ?? 0) > 0
  }

  #markUsed(): void {
    this.#isUsed = true
    if (this.driver !== undefined) storageOf(this.cluster).noteUse()
  }

  #use(): Promise<ServiceBackend<Result>> {
    if (!this.#isUsed) this.#markUsed()
    return this.#open(true)
  }

  async #open(isLimited = false): Promise<ServiceBackend<Result>> {
    while (this.#isClosing) await new Promise<void>(resolve => this.#awaitingClose.push(resolve))
    const { restarter } = this
    // The backend closes a moment after the `disconnect` event.
    if (restarter?.isRestarting === false) restarter.interrupted(this.cluster.context.reconnector?.cause)
    if (restarter?.isRestarting) await restarter.wait()
    if (this.#isStopped) throw Object.assign(new ClosedError('the cluster'), { applied: 'no' })
    this.#backend ??= this.#start()
    const backend = isLimited ? this.#deadline.limit(this.#backend) : this.#backend
    if (restarter === undefined) return backend
    // Nothing has been sent yet, so the call can wait for the restart.
    return backend.catch(error => (restarter.interrupted(error) ? this.#open(isLimited) : Promise.reject(error)))
  }

  async #start(): Promise<ServiceBackend<Result>> {
    const machine = this.#create()
    this.#machine = machine
    this.thin = undefined
    this.#level = BASE_LEVEL
    this.#deadline.isRunning = false
    this.#serverReason = undefined
    try {
      this.#ready = (await this.#connectToServer(machine)) ?? (await this.#startReplica(machine))
    } catch (error) {
      this.#backend = undefined
      this.#failure = error as Error
      throw error
    }
    this.#compareWithPrevious()
    return this.#ready
  }

  /** Connects to the coordination server. Resolves with undefined if this host has none. */
  #connectToServer(machine: Machine): Promise<ServiceBackend<Result> | undefined> {
    return connectToServer({
      cluster: this.cluster,
      service: this.#service,
      machine,
      wasDurable: this.#previous?.isDurable === true,
      welcomed: (self, thin) => {
        this.#self = self
        this.thin = thin
      },
      replaced: () => this.#listener.replaced(),
      ticketChanged: number => this.#listener.ticketChanged?.(number),
      changed: (state, keepsOwnership) => this.#changed(state, keepsOwnership),
      blocked: reason => {
        this.#serverReason = reason
        this.restarter?.explain(reason)
      },
      levelChanged: level => {
        this.#level = level
      },
      lost: message => this.#lost(message, false),
      ended: error => this.#closed(error),
    })
  }

  async #startReplica(state: Machine): Promise<ServiceBackend<Result>> {
    const cluster = this.cluster
    this.#self = { nodeId: cluster.nodeId, pid: process.pid }
    const storage = storageOf(cluster)
    const follower: MachineFollower = {
      applied: (owner, number, command) => {
        storage.noteUse()
        this.clients.applied(owner, number, command)
      },
      left: owners => this.clients.left(owners),
      levelChanged: level => {
        this.#level = level
        this.clients.levelChanged(level)
      },
      advanced: micros => this.clients.advanced(micros),
    }
    const machine = new ConnectedMachine(state, follower, () => {
      this.#listener.replaced()
      this.clients.replaced()
    })
    await this.#released
    const replica = await LocalReplica.start<Result>(cluster, {
      service: this.#service,
      machine,
      isActive: () => this.#isActive,
      mayBeOfOtherCluster: () =>
        [...loadedReplicas(cluster).values()].some(other => other.#isUnconfirmedIn(this.driver?.ringSeq)),
      onChange: status => this.#changed(status, this.clients.replica?.keepsOwnership ?? false),
      onEnd: error => this.#closed(error ?? new ClosedError(`the service of ${this.#service}`)),
      onLost: message => this.#lost(message, true),
      isInUse: () => this.isInUse,
      awaitsDaemon: isWaiting => {
        this.#deadline.isRunning = isWaiting
      },
    })
    this.clients.replica = replica
    this.#connected = machine
    if (this.#isUsed) this.#markUsed()
    return replica
  }

  /** True while this service may have writes on disk, and the nodes of that ring have not accepted them. */
  #isUnconfirmedIn(ringSeq: number | undefined): boolean {
    if (this.#ready !== undefined) {
      const { driver } = this
      return driver?.status.hasDurableWrites === true && !(driver.status.isReady && driver.ringSeq === ringSeq)
    }
    return this.#failure === undefined ? this.#backend !== undefined : isOtherClusterError(this.#failure)
  }

  #changed(state: ReplicaState, keepsOwnership: boolean): void {
    // Make new calls wait for the close to complete; `#closed` is called next.
    if (state === 'closed') this.#isClosing = true
    const isActive = state === 'active' && !this.#isStopped
    // Once ownership is lost, it is not regained until the replica is active again.
    const keeps = !isActive && keepsOwnership && !this.#isStopped && (this.#isActive || this.#keepsOwnership)
    this.#setActive(isActive, this.cluster.context.reconnector?.cause?.message ?? PARTITIONED, keeps)
    if (state !== 'active') return
    this.#failure = undefined
    if (this.driver !== undefined && this.isInUse) storageOf(this.cluster).noteUse()
    this.#compareWithPrevious()
  }

  #setActive(isActive: boolean, reason: string, keepsOwnership = false): void {
    if (isActive === this.#isActive && keepsOwnership === this.#keepsOwnership) return
    this.#isActive = isActive
    this.#keepsOwnership = keepsOwnership
    this.#listener.activeChanged(isActive, reason, keepsOwnership)
    this.clients.activeChanged()
  }

  /** Reports a loss if the new backend has a different state. This process may be the only one that saw the old one. */
  #compareWithPrevious(): void {
    const previous = this.#previous
    const current = previous === undefined ? undefined : this.identity
    if (previous === undefined || current === undefined) return
    this.#previous = undefined
    if (!previous.isUsed || current.stateId === previous.stateId || isLockService(this.#service)) return
    const cause = previous.isDurable ? 'it was replaced' : 'it was in memory only, and its replicas have restarted'
    this.#lost(`The state of the service '${this.#service}' is not the one that this process knew: ${cause}.`, false)
  }

  #lost(message: string, isLogged: boolean): void {
    const cluster = this.cluster
    const { context } = cluster
    this.#previous = undefined
    if (!isLogged) context.log('error', message)
    if (context.logger === undefined && cluster.listenerCount('stateLost') === 0) process.emitWarning(message)
    this.clients.lost(message)
    invokeCallback(() => cluster.emit('stateLost', { service: this.#service, message }))
  }

  #closed(error: Error): void {
    this.#isClosing = false
    for (const resolve of this.#awaitingClose.splice(0)) resolve()
    this.#previous = this.identity ?? this.#previous
    this.#released = Promise.allSettled([this.driver?.release()])
    if (isRefusal(error) && error.message !== this.#failure?.message) {
      this.cluster.context.alert('error', `The service '${this.#service}' has stopped on this node: ${error.message}`)
    }
    this.#failure = error
    this.#backend = undefined
    this.#ready = undefined
    this.#connected = undefined
    this.clients.replica = undefined
    const willRestart = this.restarter?.interrupted(error) === true
    this.#notifyClosed(error, willRestart)
    if (!willRestart) this.#restartLater(error)
    if (isOtherClusterError(error)) haltListenerOf(this.cluster).onOtherCluster?.(error)
  }

  #notifyClosed(error: Error, willRestart = false): void {
    this.#setActive(false, error.message)
    this.#listener.closed(error, willRestart)
    this.clients.close()
  }
}
