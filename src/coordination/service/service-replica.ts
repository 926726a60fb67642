// The replicated state of one coordination service, such as locks or maps. It connects to the coordination server if
// this host has one, and otherwise runs a replica in this process; backend-lifecycle.ts decides when. In: a state
// machine (NAME/state.ts), commands. Out: results, and changes of the status.

import { CsError } from '../../base/cs-errors.js'
import { traitsOf } from '../../base/service-traits.js'
import type { SnapshotView } from '../../connection/codecs/snapshot-view.js'
import { FeatureKey } from '../../connection/core/context.js'
import type { Leaver } from '../../connection/core/departure.js'
import { ClosedError, ClusterError, withFate } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { Restarter } from '../../connection/core/reconnect/restarter.js'
import type { Timers } from '../../connection/core/timers.js'
import { leaseGroupOf, revocationGroupOf, SHARED_GROUP_PREFIX } from '../../engine/services/cpg/shared-groups.js'
import { BASE_LEVEL } from '../../replication/consensus/feature-rules.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import type { GroupNotice } from '../../replication/group-notice.js'
import type { ReplicaState } from '../../replication/machine/types.js'
import { isAheadError, isDivergedError, isOtherClusterError } from '../../replication/majority/halt-errors.js'
import { type Owner, SESSION_NODE_ID, type Ticket } from '../claims/tickets.js'
import { GrantsPausedError } from '../fencing/grant-gate.js'
import { grantsResumed } from '../fencing/grant-keeper.js'
import { Lease, type LeaseHolder } from '../leases/lease.js'
import { ThinConnection } from '../server-connection/connection.js'
import type { SessionTable } from '../sessions/state.js'
import { ConnectedMachine, type MachineFollower } from '../state-machine/connections.js'
import type { OwnedMachine } from '../state-machine/owned-machine.js'
import { ViolationLog } from '../state-machine/violation-log.js'
import { storageOf } from '../storage/service-storage.js'
import { forceQuorumOnServer, forceReplicaQuorum } from '../voters/force-quorum.js'
import { BackendLifecycle, isRefusal } from './backend-lifecycle.js'
import { haltNotice } from './halt-notice.js'
import { LocalReplica } from './local-replica.js'
import { ServedClients } from './served-clients.js'
import type { ServerChoiceOptions } from './server-choice.js'
import { connectToServer } from './server-choice.js'
import type { CommandSource, ServiceBackend, StateIdentity } from './service-backend.js'
import {
  clientStatus,
  type ReplicaExpectations,
  replicaStatus,
  type ServiceStatus,
  unavailableStatus,
} from './service-status.js'
import { StateCopy } from './state-copy.js'
import { StateLossReporter } from './state-loss.js'
import type { ServiceView, StateListener } from './store-access.js'

const SERVICE_REPLICAS = new FeatureKey<Map<string, AnyServiceReplica>>()
const HALT_LISTENER = new FeatureKey<{ onOtherCluster?: (error: Error) => void }>()

const PARTITIONED = 'this node is partitioned from the majority'
const REVOKED = 'its process has not answered for a lease, and the other nodes have recovered the locks without it'
/** Calls of a halted service fail after this time, so that immediate retries cannot block the event loop. */
const HALTED_CALL_MS = 100

// biome-ignore lint/suspicious/noExplicitAny: code that relays commands does not know their results.
export type AnyServiceReplica = ServiceReplica<any, any>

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
    return replica.isInUse ? [] : [group, `replicas of ${group}`, leaseGroupOf(service), revocationGroupOf(service)]
  })
}

/** The status of the services that this process runs. */
export function runningStatus(cluster: ClusterHandle): readonly ServiceStatus[] {
  const services = [...loadedReplicas(cluster).values()].flatMap(replica => replica.status ?? [])
  return services.sort((a, b) => (a.service < b.service ? -1 : 1))
}

export class ServiceReplica<Machine extends OwnedMachine<Result>, Result> implements Leaver, ServiceView {
  /** The clients served from this replica, if this process is a coordination server. */
  readonly clients: ServedClients
  readonly cluster: ClusterHandle
  readonly violations: ViolationLog
  readonly #service: string
  readonly #create: () => Machine
  readonly #listener: StateListener
  protected readonly lifecycle: BackendLifecycle<ServiceBackend<Result>>
  readonly #losses: StateLossReporter
  readonly #haltNotice: GroupNotice | undefined
  #copy: StateCopy<Machine, Result> | undefined
  #self: Owner
  #isActive = false
  #keepsOwnership = false
  #level = BASE_LEVEL
  /** The last reason that the coordination server gave for not committing commands. */
  #serverReason: string | undefined
  /** Resolves when the previous replica has closed its directory. */
  #released: Promise<unknown> = Promise.resolve()
  #connected: ConnectedMachine<Result> | undefined
  /** Set once the replica has diverged. No other one starts, because it would lose a state that is not on disk. */
  #halt: { readonly error: Error; readonly machine: ConnectedMachine<Result> | undefined } | undefined

  constructor(cluster: ClusterHandle, service: string, create: () => Machine, listener: StateListener) {
    this.clients = new ServedClients(service, this)
    this.#self = { nodeId: cluster.nodeId, pid: process.pid }
    this.cluster = cluster
    this.violations = new ViolationLog(cluster.context, service)
    this.#service = service
    this.#create = create
    this.#listener = listener
    this.#losses = new StateLossReporter(cluster, service, this.clients)
    this.#haltNotice = haltNotice(cluster, service)
    this.lifecycle = new BackendLifecycle(cluster, {
      start: () => this.#start(),
      started: () => this.#losses.compare(this.identity),
      closed: (error, willRestart) => this.#notifyClosed(error, willRestart),
    })
    this.lifecycle.deadline.diskStall = () => storageOf(cluster).stallOf(service)
    cluster.context.reconnector?.beforeDisconnect.add(cause => this.#setActive(false, cause.message))
    loadedReplicas(cluster).set(service, this)
    cluster.context.departure.add(this)
  }

  /** The local state, which may be stale. */
  get machine(): Machine {
    return this.copy.machine
  }

  /** False if only the coordination server has the state. `machine` is then empty. */
  get hasState(): boolean {
    return !(this.#copy?.backend instanceof ThinConnection)
  }

  protected get copy(): StateCopy<Machine, Result> {
    this.#copy ??= new StateCopy(this.#create())
    return this.#copy
  }

  get restarter(): Restarter | undefined {
    return this.lifecycle.restarter
  }

  /** This process as an owner of locks, jobs and entries. */
  get self(): Owner {
    return this.#self
  }

  get isActive(): boolean {
    return this.#isActive
  }

  get keepsOwnership(): boolean {
    return this.#keepsOwnership
  }

  get blockingReason(): string | undefined {
    if (this.#isActive) return undefined
    const reason = this.driver?.algorithm.blockingReason?.text ?? this.#serverReason ?? this.#failure?.message
    return reason ?? 'this node does not have the state yet'
  }

  /** Why the service has halted on this node, until it is active again. */
  get haltError(): Error | undefined {
    return isRefusal(this.lifecycle.failure) ? this.lifecycle.failure : undefined
  }

  /** True after a halt because of a differing history. */
  get hasDiverged(): boolean {
    return this.#halt !== undefined
  }

  /** The state of a replica without a directory, if it has halted or waits because its history differs. */
  get divergedMachine(): ConnectedMachine<Result> | undefined {
    return this.driver?.algorithm.blockingReason?.kind === 'diverged' ? this.#unstoredMachine : this.#halt?.machine
  }

  get #unstoredMachine(): ConnectedMachine<Result> | undefined {
    return this.driver?.hasDirectory ? undefined : this.#connected
  }

  get diskError(): Error | undefined {
    return this.driver?.diskError
  }

  get #failure(): Error | undefined {
    return this.lifecycle.deadline.diskStall() ?? this.lifecycle.failure
  }

  get timers(): Timers {
    return this.cluster.context.timers
  }

  /** The feature level of the local state. */
  get level(): number {
    return this.#level
  }

  now(): number | undefined {
    return this.lifecycle.ready?.now()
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

  /** Undefined unless the replica runs in this process. */
  get sessions(): SessionTable | undefined {
    return this.#connected?.sessions
  }

  /** Jobs are exempt, because their delivery is at-least-once. */
  prepareToHold(): Promise<void> | undefined {
    const { lockRefusal } = this.cluster.context
    if (lockRefusal === undefined || this.#service === 'queues') return undefined
    return Promise.reject(withFate(new ClusterError(CsError.NOT_SUPPORTED, lockRefusal), 'no'))
  }

  createLease(holder: LeaseHolder): Lease {
    return new Lease(this.cluster, { ...holder, removal: () => this.clients.replica?.removal })
  }

  get identity(): StateIdentity | undefined {
    return this.lifecycle.ready?.identity
  }

  /** The status of the service. Undefined if this process does not run it. */
  get status(): ServiceStatus | undefined {
    const service = this.#service
    const { driver } = this
    if (driver !== undefined) return replicaStatus(service, driver, this.expectations)
    if (this.lifecycle.ready !== undefined) return clientStatus(service, this.lifecycle.ready)
    if (this.lifecycle.isIdle) return undefined
    return unavailableStatus(service, this.#failure?.message ?? 'the service is starting')
  }

  get expectations(): ReplicaExpectations {
    const storage = storageOf(this.cluster)
    const isEmbedded = this.cluster.engine !== 'daemon'
    return {
      nodeId: this.cluster.nodeId,
      voters: this.clients.replica?.configured.lists?.voters ?? [],
      mustStore: storage.isResponsibleFor(this.#service),
      isMemoryOnly: !storage.keepsState && (storage.marksHost || (isEmbedded && !this.driver?.hasDirectory)),
      failure: storage.failureOf(this.#service),
      refusal: this.clients.replica?.refusalReason,
    }
  }

  /** A view of the state after the last applied command, without deleted data. The caller must close it. */
  openBackup(): SnapshotView {
    if (this.#connected === undefined) throw new ClosedError(`the service of ${this.#service}`)
    return this.#connected.openBackup()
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
    if (ticket.owner.nodeId === SESSION_NODE_ID) return this.clients.sessions.has(ticket.owner.pid)
    return (
      this.isOwn(ticket) || (ticket.owner.nodeId === this.#self.nodeId && this.clients.owners.has(ticket.owner.pid))
    )
  }

  /** Resolves when the command is committed and applied locally. See `ServiceBackend` for the arguments. */
  submit(command: CommandSource, placed?: () => void, connection?: number): Promise<Result> {
    return this.lifecycle.write(() => this.copy.submit(command, placed, connection))
  }

  /**
   * Submits a command that releases something, unless the replica is closed: it then holds nothing, and is not
   * restarted.
   */
  async submitIfOpen(command: CommandSource): Promise<void> {
    // Through `submit`, so that a release does not overtake the request that it cancels.
    if (this.lifecycle.isOpen) await this.submit(command)
  }

  /** Resolves when the state machine has applied every command that was acknowledged on any node before the call. */
  sync(mayOvertake = false): Promise<Machine> {
    return this.lifecycle.read(() => this.copy.sync(mayOvertake))
  }

  async heartbeat(): Promise<void> {
    await (await this.lifecycle.use()).heartbeat()
  }

  grantPauseOf(error: unknown): Promise<void> | undefined {
    return error instanceof GrantsPausedError ? grantsResumed(error, this.timers) : undefined
  }

  /** Resolves when the state machine has a state, which may be stale. */
  open(): Promise<Machine> {
    return this.lifecycle.read(() => this.copy.open())
  }

  /** Forced recovery: continues without the missing nodes. Returns false if that was not needed. */
  async forceQuorum(): Promise<boolean> {
    const path = this.cluster.context.serverSocket
    const isNeeded = path === undefined ? undefined : await forceQuorumOnServer(path, this.#service)
    if (isNeeded !== undefined) return isNeeded
    await this.lifecycle.open()
    const { driver } = this
    if (driver !== undefined) return forceReplicaQuorum(driver)
    // The replica has closed, or a server has started meanwhile.
    await this.sync()
    return false
  }

  /** Marks the service as in use and keeps its replica running, like `hold`. */
  keepRunning(): void {
    this.lifecycle.isUsed = true
    this.hold()
  }

  /**
   * Holds the state for the clients on other nodes, and restarts after errors, until the cluster closes. Resolves when
   * the first attempt has succeeded or failed.
   */
  hold(): Promise<void> {
    return this.lifecycle.hold()
  }

  /** True after `hold`. */
  get isHeld(): boolean {
    return this.lifecycle.isHeld
  }

  /** True from `hold` until the replica runs, or has failed to start. */
  get isOpening(): boolean {
    const { isHeld, isStopped, failure } = this.lifecycle
    return isHeld && !isStopped && failure === undefined && this.driver === undefined
  }

  /** Hands over and closes permanently, because another process on this node takes over. */
  async stop(): Promise<void> {
    const { handOverMs, absentMs } = this.cluster.context.departure
    this.lifecycle.stop()
    storageOf(this.cluster).noteHandover(this.#service)
    await this.lifecycle.settled()
    await this.handOver(handOverMs, absentMs)
    await this.driver?.close()
  }

  // Shutdown steps, called when the cluster handle closes.

  get groupNames(): readonly string[] {
    return this.driver?.groupNames ?? []
  }

  get isExclusive(): boolean {
    return traitsOf(this.#service).isExclusive
  }

  /** Rejects further calls, so that the application loses its locks before other nodes can acquire them. */
  refuse(): void {
    this.lifecycle.refuse(new ClosedError(`the service of ${this.#service}`))
  }

  async handOver(timeoutMs: number, absentMs: number): Promise<void> {
    // Even an unused state on disk is blocked if it loses a majority of its directories.
    const isAtRisk = this.isInUse || this.driver?.status.isDurable
    await this.driver?.handOver(timeoutMs, isAtRisk ? absentMs : 0)
    if (this.isExclusive) this.#setActive(false, 'this process is exiting')
  }

  async release(): Promise<void> {
    await this.lifecycle.settled()
    await this.driver?.release()
    await this.#released
  }

  // Starting and closing.

  /** True if any node has used the service. */
  get isInUse(): boolean {
    return this.lifecycle.isUsed || (this.driver?.algorithm.index ?? 0) > 0
  }

  async #start(): Promise<ServiceBackend<Result>> {
    this.#copy = undefined
    if (this.#halt !== undefined) {
      await this.timers.pause(HALTED_CALL_MS)
      throw this.#halt.error
    }
    const { copy } = this
    this.#level = BASE_LEVEL
    this.#serverReason = undefined
    copy.backend =
      (await this.connect(this.#connectionOptions(copy.machine))) ?? (await this.#startReplica(copy.machine))
    return copy.backend
  }

  /** The first step of each start. Resolves with undefined if this host has no coordination server. */
  protected connect(options: ServerChoiceOptions<Result>): Promise<ServiceBackend<Result> | undefined> {
    return connectToServer(options)
  }

  #connectionOptions(machine: Machine): ServerChoiceOptions<Result> {
    return {
      cluster: this.cluster,
      service: this.#service,
      machine,
      wasDurable: this.#losses.wasDurable,
      welcomed: self => {
        this.#self = self
      },
      replaced: () => this.#listener.replaced(),
      changed: (state, keepsOwnership) => this.#changed(state, keepsOwnership),
      blocked: reason => {
        this.#serverReason = reason
        this.restarter?.explain(reason)
      },
      levelChanged: level => {
        this.#level = level
      },
      lost: message => this.#losses.report(message, false),
      ended: error => this.#closed(error),
    }
  }

  async #startReplica(state: Machine): Promise<ServiceBackend<Result>> {
    const cluster = this.cluster
    this.#self = { nodeId: cluster.nodeId, pid: process.pid }
    const follower: MachineFollower = {
      applied: (owner, number, command) => this.clients.applied(owner, number, command),
      left: owners => this.clients.left(owners),
      levelChanged: level => {
        this.#level = level
        this.clients.levelChanged(level)
      },
      advanced: micros => this.clients.advanced(micros),
      violated: this.violations.report,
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
      onLost: message => this.#losses.report(message, true),
      isInUse: () => this.isInUse,
      beforeJoin: this.#listener.beforeJoin,
      awaitsDaemon: isWaiting => {
        this.lifecycle.deadline.isRunning = isWaiting
      },
    })
    this.clients.replica = replica
    this.#connected = machine
    return replica
  }

  /** True while this service may have writes on disk, and the nodes of that ring have not accepted them. */
  #isUnconfirmedIn(ringSeq: number | undefined): boolean {
    if (this.lifecycle.ready !== undefined) {
      const { driver } = this
      return driver?.status.hasDurableWrites === true && !(driver.status.isReady && driver.ringSeq === ringSeq)
    }
    return this.lifecycle.failure === undefined
      ? this.lifecycle.hasBackend
      : isOtherClusterError(this.lifecycle.failure)
  }

  #changed(state: ReplicaState, keepsOwnership: boolean): void {
    if (state === 'closed') this.lifecycle.closing()
    const isActive = state === 'active' && !this.lifecycle.isStopped
    // Once ownership is lost, it is not regained until the replica is active again.
    const keeps = !isActive && keepsOwnership && !this.lifecycle.isStopped && (this.#isActive || this.#keepsOwnership)
    const reason = this.clients.replica?.isRevoked ? REVOKED : PARTITIONED
    this.#setActive(isActive, this.cluster.context.reconnector?.cause?.message ?? reason, keeps)
    if (state !== 'active') return
    this.lifecycle.failure = undefined
    this.#haltNotice?.withdraw()
    this.#losses.compare(this.identity)
  }

  #setActive(isActive: boolean, reason: string, keepsOwnership = false): void {
    if (isActive === this.#isActive && keepsOwnership === this.#keepsOwnership) return
    this.#isActive = isActive
    this.#keepsOwnership = keepsOwnership
    this.#listener.activeChanged(isActive, reason, keepsOwnership)
    this.clients.activeChanged()
  }

  #closed(error: Error): void {
    this.#losses.remember(this.identity)
    this.#released = Promise.allSettled([this.driver?.release()])
    if (isRefusal(error) && error.message !== this.lifecycle.failure?.message) {
      const message = `The service '${this.#service}' has stopped on this node: ${error.message}`
      this.cluster.context.alert('error', message)
      if (isAheadError(error) && !traitsOf(this.#service).isTransient) this.#losses.report(message, true)
    }
    if (isRefusal(error)) this.#haltNotice?.publish()
    if (isDivergedError(error)) this.#halt ??= { error, machine: this.#unstoredMachine }
    this.#connected = undefined
    this.clients.replica = undefined
    this.lifecycle.closed(error)
    if (isOtherClusterError(error)) haltListenerOf(this.cluster).onOtherCluster?.(error)
  }

  #notifyClosed(error: Error, willRestart: boolean): void {
    this.#setActive(false, error.message)
    this.#listener.closed(error, willRestart)
    this.clients.close()
  }
}
