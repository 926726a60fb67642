// The replica behind one kind of service (locks, maps, ...): started when the service is first used, and again after it
// has ended. In: a machine of ../../apps. Out: results of commands, word of changes. All programs that use the service
// hold its state, and a majority of the nodes decides that the configuration names for it.

import { setTimeout as pause } from 'node:timers/promises'
import { SHARED_GROUP_PREFIX } from '../../../engine/services/cpg/group-watch.js'
import { ClosedError, ConnectionLostError } from '../../core/errors.js'
import type { ClusterHandle } from '../../core/handle.js'
import { checkNodelist } from '../../replication/arguments.js'
import type { ReplicaState } from '../../replication/machine/types.js'
import { type Replica, replicate } from '../../replication/replicate.js'
import {
  ConnectedMachine,
  connectionCommand,
  connectionEndCommand,
  directCommand,
  type MachineFollower,
  type OwnedMachine,
} from '../state/connections.js'
import type { Owner, Ticket } from '../state/tickets.js'
import { forceQuorumOnServer, forceReplicaQuorum } from './force-quorum.js'
import { ServerConnection } from './server-connection.js'
import type { ServiceBackend } from './service-backend.js'

const MICROSECONDS_PER_MS = 1000
const HOST_AGAIN_MS = 1000
const GONE_AGAIN_MS = 1000
/** How soon a program looks for the next host while the last one ends, and for how long. */
const HOST_ENDING_MS = 50
const HOST_ENDING_MAX_MS = 10_000
const CUT_OFF = 'this node is cut off from the majority'

/** The time of day as commands tell it, in microseconds. */
export function clock(): number {
  return Date.now() * MICROSECONDS_PER_MS
}

export function dateOf(microseconds: number): Date {
  return new Date(microseconds / MICROSECONDS_PER_MS)
}

export type ServiceMachine<Result> = OwnedMachine<Result>

export interface StateListener {
  /** The state is a later one, and nobody was told of each change. */
  replaced(): void
  /** Whether commands are committed here: otherwise, others may decide without this program, for this reason. */
  activeChanged(isActive: boolean, reason: string): void
  /** Everything is lost here. The next use starts again. */
  ended(error: Error): void
}

// biome-ignore lint/suspicious/noExplicitAny: who passes commands on does not know their results.
export type AnyServiceReplica = ServiceReplica<any, any>

/** A program of this machine that is no replica itself, and follows the state. */
export interface StateFollower extends MachineFollower {
  /** The state is a later one. */
  replaced(snapshot: Uint8Array): void
  activeChanged(isActive: boolean): void
  ended(): void
}

export class ServiceReplica<Machine extends ServiceMachine<Result>, Result> {
  readonly #cluster: ClusterHandle
  readonly #kind: string
  readonly #create: () => Machine
  readonly #listener: StateListener
  #machine: Machine | undefined
  #self: Owner
  #backend: Promise<ServiceBackend<Result>> | undefined
  /** The same once it is there. It may have ended since. */
  #ready: ServiceBackend<Result> | undefined
  /** Commands that wait for it. */
  #waiting = 0
  readonly #followers = new Set<StateFollower>()
  /** Programs that have gone, of which the others have not heard yet. */
  readonly #gone = new Set<number>()
  /** Undefined while there is none in this program. */
  #replica: Replica<Result | undefined> | undefined
  #isActive = false
  #isHost = false
  #hosting: NodeJS.Timeout | undefined
  #isEnding = false
  #awaitingEnd: (() => void)[] = []

  constructor(cluster: ClusterHandle, kind: string, create: () => Machine, listener: StateListener) {
    this.#self = { nodeId: cluster.nodeId, pid: process.pid }
    this.#cluster = cluster
    this.#kind = kind
    this.#create = create
    this.#listener = listener
  }

  /** As far as this replica has got. */
  get machine(): Machine {
    this.#machine ??= this.#create()
    return this.#machine
  }

  /** This program, as the owner of what it has. */
  get self(): Owner {
    return this.#self
  }

  /** Resolves when the command is committed and applied here. Rejects as `submit` of a replica does. */
  submit(command: Uint8Array, placed?: () => void): Promise<Result> {
    const ready = this.#ready
    // None overtakes those that wait.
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

  /** The same, if the replica runs: whatever it had is free once it has ended. */
  async submitIfOpen(command: Uint8Array, placed?: () => void): Promise<void> {
    // By the same way, so that it does not overtake the request that it takes back.
    if (this.#backend !== undefined && !this.#isEnding) await this.submit(command, placed)
  }

  // For programs of this machine that are no replicas.

  /** From now on. */
  follow(follower: StateFollower): void {
    this.#followers.add(follower)
    follower.activeChanged(this.#isActive)
  }

  /** What the program had is free for others. */
  unfollow(follower: StateFollower, connection: number): void {
    this.#followers.delete(follower)
    this.#gone.add(connection)
    this.#tellGone()
  }

  async submitFor(connection: number, number: number, command: Uint8Array): Promise<void> {
    const replica = this.#replica
    if (replica === undefined) throw new ClosedError(`the service of ${this.#kind}`)
    await replica.submitForGuest(connectionCommand(connection, number, command))
  }

  async #tellGone(): Promise<void> {
    const replica = this.#replica
    if (!this.#isActive || replica === undefined) return
    for (const connection of this.#gone) {
      this.#gone.delete(connection)
      replica.submitForGuest(connectionEndCommand(connection)).catch(() => {
        this.#gone.add(connection)
        setTimeout(() => this.#tellGone(), GONE_AGAIN_MS).unref()
      })
    }
  }

  /** Resolves when the machine has everything that was answered anywhere before. */
  async sync(): Promise<Machine> {
    await (await this.#open()).sync()
    return this.machine
  }

  /** Resolves when the machine has a state, which may be out of date. */
  async open(): Promise<Machine> {
    const replica = await this.#open()
    // Before it has a state, this waits for a majority, but not for ever.
    if (replica.state !== 'active' && replica.state !== 'readonly') await replica.sync()
    return this.machine
  }

  /** An administrator's order: continues without the nodes that are missing. False if there is no need. */
  async forceQuorum(): Promise<boolean> {
    const path = this.#cluster.context.serverSocket
    const isNeeded = path === undefined ? undefined : await forceQuorumOnServer(path, this.#kind)
    if (isNeeded !== undefined) return isNeeded
    await this.#open()
    return this.#replica !== undefined && forceReplicaQuorum(this.#replica)
  }

  /** Keeps the state for the programs of other nodes, until the cluster is closed. */
  keepRunning(): void {
    if (!this.#isHost) this.#cluster.once('end', () => this.#stopHosting())
    this.#isHost = true
    this.#open().catch(error => this.#hostAgain(error))
  }

  #hostAgain(error: unknown): void {
    if (!this.#isHost || error instanceof ClosedError) return
    clearTimeout(this.#hosting)
    this.#hosting = setTimeout(() => this.keepRunning(), HOST_AGAIN_MS).unref()
  }

  #stopHosting(): void {
    this.#isHost = false
    clearTimeout(this.#hosting)
  }

  isOwn({ owner: { nodeId, pid } }: Ticket): boolean {
    return nodeId === this.#self.nodeId && pid === this.#self.pid
  }

  async #open(): Promise<ServiceBackend<Result>> {
    // `onEnd` follows.
    while (this.#isEnding) await new Promise<void>(resolve => this.#awaitingEnd.push(resolve))
    this.#backend ??= this.#start()
    return this.#backend
  }

  async #start(): Promise<ServiceBackend<Result>> {
    const machine = this.#create()
    this.#machine = machine
    try {
      this.#ready = (await this.#startLink(machine)) ?? (await this.#startReplica(machine))
      return this.#ready
    } catch (error) {
      this.#backend = undefined
      throw error
    }
  }

  /** Undefined if this machine has no host of shared services. */
  async #startLink(machine: Machine): Promise<ServiceBackend<Result> | undefined> {
    for (let waitedMs = 0; ; waitedMs += HOST_ENDING_MS) {
      const path = this.#cluster.context.serverSocket
      if (path === undefined) return undefined
      const link = await this.#openLink(machine, path)
      if (link !== 'ending') return link
      if (waitedMs >= HOST_ENDING_MAX_MS) throw new ConnectionLostError(`the host of shared services does not answer`)
      await pause(HOST_ENDING_MS)
    }
  }

  #openLink(machine: Machine, path: string): Promise<ServerConnection<Result> | 'ending' | undefined> {
    return ServerConnection.open({
      cluster: this.#cluster,
      path,
      service: this.#kind,
      machine,
      welcomed: self => {
        this.#self = self
      },
      replaced: () => this.#listener.replaced(),
      changed: state => this.#changed(state),
      ended: error => this.#ended(error),
    })
  }

  async #startReplica(machine: Machine): Promise<ServiceBackend<Result>> {
    checkNodelist(this.#cluster, 'what programs share needs')
    this.#self = { nodeId: this.#cluster.nodeId, pid: process.pid }
    const connected = new ConnectedMachine(machine, {
      applied: (owner, number, command) => {
        for (const follower of this.#followers) follower.applied(owner, number, command)
      },
      left: owners => {
        for (const follower of this.#followers) follower.left(owners)
      },
    })
    const replica = await replicate<Result | undefined>(
      this.#cluster,
      `${SHARED_GROUP_PREFIX}${this.#kind}`,
      {
        apply: (command, { nodeId, pid }) => connected.apply(command, { nodeId, pid }),
        membersChanged: ({ left }) => connected.left(left),
        snapshot: () => connected.snapshot(),
        restore: snapshot => {
          connected.restore(snapshot)
          this.#listener.replaced()
          for (const follower of this.#followers) follower.replaced(machine.snapshot())
        },
      },
      {
        quorum: 'majority',
        followConfiguration: true,
        onChange: state => this.#changed(state),
        onEnd: error => this.#ended(error ?? new ClosedError(`the service of ${this.#kind}`)),
      },
    )
    this.#replica = replica
    return {
      get state() {
        return replica.state
      },
      // Only the end of a connection has no result.
      submit: (command, placed) => replica.submit(directCommand(command), placed) as Promise<Result>,
      sync: () => replica.sync(),
    }
  }

  #changed(state: ReplicaState): void {
    if (state === 'closed') this.#isEnding = true
    this.#setActive(state === 'active')
  }

  #setActive(isActive: boolean, reason = CUT_OFF): void {
    if (isActive === this.#isActive) return
    this.#isActive = isActive
    this.#listener.activeChanged(isActive, reason)
    for (const follower of this.#followers) follower.activeChanged(isActive)
    this.#tellGone()
  }

  #ended(error: Error): void {
    this.#isEnding = false
    for (const resolve of this.#awaitingEnd.splice(0)) resolve()
    this.#backend = undefined
    this.#ready = undefined
    this.#replica = undefined
    this.#setActive(false, error.message)
    this.#listener.ended(error)
    for (const follower of this.#followers) follower.ended()
    this.#followers.clear()
    this.#hostAgain(error)
  }
}
