// The replicated state of one coordination service, such as locks or maps. It starts at the first use, and again after
// it has closed. It connects to the coordination server if this host has one, and otherwise runs a majority replica in
// this process. In: a state machine (NAME/state.ts), commands. Out: results, and changes of the replica's status.

import { setTimeout as pause } from 'node:timers/promises'
import { SHARED_GROUP_PREFIX } from '../../../engine/services/cpg/group-watch.js'
import { ClosedError, ConnectionLostError } from '../../core/errors.js'
import type { ClusterHandle } from '../../core/handle.js'
import { createAlgorithm } from '../../replication/algorithm.js'
import { checkNodelist, configuredVoters } from '../../replication/arguments.js'
import { submitCommand, syncReplica } from '../../replication/commands.js'
import { ReplicaDriver } from '../../replication/driver.js'
import type { ReplicaState } from '../../replication/machine/types.js'
import { ConnectedMachine, directCommand, type OwnedMachine } from '../state/connections.js'
import type { Owner, Ticket } from '../state/tickets.js'
import { forceQuorumOnServer, forceReplicaQuorum } from './force-quorum.js'
import { ServedClients } from './served-clients.js'
import { ServerConnection } from './server-connection.js'
import type { ServiceBackend } from './service-backend.js'

const RESTART_MS = 1000
/** While a coordination server exits, a client looks for the next one this often, and for this long. */
const SERVER_RETRY_MS = 50
const SERVER_TIMEOUT_MS = 10_000
const PARTITIONED = 'this node is cut off from the majority'
const RECOVERY_HINT = 'continue without (corosync-services --begin, or beginShared() of the cluster)'

export interface StateListener {
  /** A later state has replaced the current one, without a notification of each change. */
  replaced(): void
  /** Whether commands are committed on this node. If not, the other nodes may decide without it; `reason` says why. */
  activeChanged(isActive: boolean, reason: string): void
  /** The local state is gone. The next use starts the service again. */
  closed(error: Error): void
}

// biome-ignore lint/suspicious/noExplicitAny: code that relays commands does not know their results.
export type AnyServiceReplica = ServiceReplica<any, any>

export class ServiceReplica<Machine extends OwnedMachine<Result>, Result> {
  /** Used if this process is a coordination server. */
  readonly clients: ServedClients
  readonly #cluster: ClusterHandle
  readonly #service: string
  readonly #create: () => Machine
  readonly #listener: StateListener
  #machine: Machine | undefined
  #self: Owner
  #backend: Promise<ServiceBackend<Result>> | undefined
  /** The result of `#backend`. It may have closed since. */
  #ready: ServiceBackend<Result> | undefined
  /** Commands that wait for the backend. */
  #waiting = 0
  #isActive = false
  #keepsRunning = false
  #restartTimer: NodeJS.Timeout | undefined
  #isClosing = false
  #awaitingClose: (() => void)[] = []

  constructor(cluster: ClusterHandle, service: string, create: () => Machine, listener: StateListener) {
    this.clients = new ServedClients(service, this)
    this.#self = { nodeId: cluster.nodeId, pid: process.pid }
    this.#cluster = cluster
    this.#service = service
    this.#create = create
    this.#listener = listener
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

  /** Undefined unless this process runs a replica. */
  get driver(): ReplicaDriver<unknown> | undefined {
    return this.clients.driver
  }

  isOwn({ owner: { nodeId, pid } }: Ticket): boolean {
    return nodeId === this.#self.nodeId && pid === this.#self.pid
  }

  /** Resolves when the command is committed and applied locally. Rejects like `submit` of `Replica`. */
  submit(command: Uint8Array, placed?: () => void): Promise<Result> {
    const ready = this.#ready
    // No command may overtake those that wait.
    if (ready === undefined || ready.state === 'closed' || this.#waiting > 0) {
      return this.#submitWhenOpen(command, placed)
    }
    return ready.submit(command, placed)
  }

  async #submitWhenOpen(command: Uint8Array, placed: (() => void) | undefined): Promise<Result> {
    this.#waiting++
    let backend: ServiceBackend<Result>
    try {
      backend = await this.#open()
    } finally {
      this.#waiting--
    }
    return backend.submit(command, placed)
  }

  /** For commands that release something: a closed replica holds nothing, and need not start again for them. */
  async submitIfOpen(command: Uint8Array, placed?: () => void): Promise<void> {
    // Through `submit`, so that a release does not overtake the request that it cancels.
    if (this.#backend !== undefined && !this.#isClosing) await this.submit(command, placed)
  }

  /** Resolves when the state machine has applied every command that was acknowledged on any node before the call. */
  async sync(): Promise<Machine> {
    // rule: sync-before-read
    await (await this.#open()).sync()
    return this.machine
  }

  /** Resolves when the state machine has a state, which may be stale. */
  async open(): Promise<Machine> {
    const backend = await this.#open()
    // Without a state, this waits for a majority until the quorum timeout.
    if (backend.state !== 'active' && backend.state !== 'readonly') await backend.sync()
    return this.machine
  }

  /** Forced recovery: continues without the missing nodes. Returns false if that was not needed. */
  async forceQuorum(): Promise<boolean> {
    const path = this.#cluster.context.serverSocket
    const isNeeded = path === undefined ? undefined : await forceQuorumOnServer(path, this.#service)
    if (isNeeded !== undefined) return isNeeded
    await this.#open()
    const { driver } = this.clients
    return driver !== undefined && forceReplicaQuorum(driver)
  }

  /** Holds the state for the clients on other nodes, and restarts after errors, until the cluster closes. */
  keepRunning(): void {
    if (!this.#keepsRunning) {
      this.#cluster.once('end', () => {
        this.#keepsRunning = false
        clearTimeout(this.#restartTimer)
      })
    }
    this.#keepsRunning = true
    this.#open().catch(error => this.#restartLater(error))
  }

  #restartLater(error: unknown): void {
    if (!this.#keepsRunning || error instanceof ClosedError) return
    clearTimeout(this.#restartTimer)
    this.#restartTimer = setTimeout(() => this.keepRunning(), RESTART_MS).unref()
  }

  async #open(): Promise<ServiceBackend<Result>> {
    while (this.#isClosing) await new Promise<void>(resolve => this.#awaitingClose.push(resolve))
    this.#backend ??= this.#start()
    return this.#backend
  }

  async #start(): Promise<ServiceBackend<Result>> {
    const machine = this.#create()
    this.#machine = machine
    try {
      this.#ready = (await this.#connectToServer(machine)) ?? (await this.#startReplica(machine))
      return this.#ready
    } catch (error) {
      this.#backend = undefined
      throw error
    }
  }

  /** Undefined if this host has no coordination server. */
  async #connectToServer(machine: Machine): Promise<ServiceBackend<Result> | undefined> {
    for (let waitedMs = 0; ; waitedMs += SERVER_RETRY_MS) {
      const path = this.#cluster.context.serverSocket
      if (path === undefined) return undefined
      const connection = await ServerConnection.open({
        cluster: this.#cluster,
        path,
        service: this.#service,
        machine,
        welcomed: self => {
          this.#self = self
        },
        replaced: () => this.#listener.replaced(),
        changed: state => this.#changed(state),
        ended: error => this.#closed(error),
      })
      if (connection !== 'ending') return connection
      if (waitedMs >= SERVER_TIMEOUT_MS) throw new ConnectionLostError(`the host of shared services does not answer`)
      await pause(SERVER_RETRY_MS)
    }
  }

  async #startReplica(state: Machine): Promise<ServiceBackend<Result>> {
    const cluster = this.#cluster
    checkNodelist(cluster, 'what programs share needs')
    this.#self = { nodeId: cluster.nodeId, pid: process.pid }
    const machine = new ConnectedMachine(state, this.clients, () => {
      this.#listener.replaced()
      this.clients.replaced(state)
    })
    const configured = await configuredVoters(cluster, true)
    const driver = new ReplicaDriver(cluster, `${SHARED_GROUP_PREFIX}${this.#service}`, {
      create: output =>
        createAlgorithm(cluster, { machine, quorum: 'majority', configured, recoveryHint: RECOVERY_HINT }, output),
      onChange: status => this.#changed(status),
      onEnd: error => this.#closed(error ?? new ClosedError(`the service of ${this.#service}`)),
    })
    await driver.join()
    this.clients.driver = driver
    return {
      get state() {
        return driver.algorithm.state
      },
      // Only the command for a closed connection has no result.
      submit: (command, placed) => submitCommand(driver, directCommand(command), placed) as Promise<Result>,
      sync: () => syncReplica(driver),
    }
  }

  #changed(state: ReplicaState): void {
    // `#closed` follows.
    if (state === 'closed') this.#isClosing = true
    this.#setActive(state === 'active')
  }

  #setActive(isActive: boolean, reason = PARTITIONED): void {
    if (isActive === this.#isActive) return
    this.#isActive = isActive
    this.#listener.activeChanged(isActive, reason)
    this.clients.activeChanged(isActive)
  }

  #closed(error: Error): void {
    this.#isClosing = false
    for (const resolve of this.#awaitingClose.splice(0)) resolve()
    this.#backend = undefined
    this.#ready = undefined
    this.clients.driver = undefined
    this.#setActive(false, error.message)
    this.#listener.closed(error)
    this.clients.close()
    this.#restartLater(error)
  }
}
