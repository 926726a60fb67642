// The handle of a node, which runs inside this program or as a daemon on this host: the nodes of the ring, the groups
// that this process has joined, the node's services. In: what the node reports through its link. Out: groups, ring
// changes.

// For programs whose settings name no types: the declaration of the class needs those of Node.js.
/// <reference types="node" preserve="true" />

import { EventEmitter } from 'node:events'
import type { RingIdentity } from '../engine/totem/types.js'
import type { Availability, AvailabilityOptions } from './availability/api.js'
import { keepHostSocket } from './coordination/backend/service-backend.js'
import type { EventChannel } from './coordination/channels/api.js'
import type {
  ElectionOptions,
  Lead,
  Leader,
  LeaderEvent,
  Lock,
  LockInfo,
  LockOptions,
} from './coordination/locks/api.js'
import { LockKind } from './coordination/locks/state.js'
import type { SharedMap } from './coordination/maps/api.js'
import type { JobQueue } from './coordination/queues/api.js'
import { ClusterConfiguration } from './core/cfg.js'
import { ConfigurationMap } from './core/cmap.js'
import type { EngineKind, EngineLink, EngineListener } from './core/engine-connection.js'
import { AlreadyJoinedError, ClosedError, ClusterError, ConnectionLostError } from './core/errors.js'
import type { Tracking } from './core/event-stream.js'
import type { GroupMember, Member, RingEvent, SafeGroupEvent } from './core/events.js'
import { Group, type JoinOptions, type SafeJoinOptions } from './core/group.js'
import { GroupDirectory } from './core/group-directory.js'
import { Quorum } from './core/quorum.js'
import { VoteQuorum } from './core/votequorum.js'
import { OpenGroups } from './evs/api.js'
import { type Applications, applicationsOf, type ByteOptions, type JsonOptions, type ValueOptions } from './services.js'

export interface ClusterEvents {
  /** The ring has changed. */
  ring: [event: RingEvent]
  /** The node has stopped. The argument is the reason, unless the program called `close`. */
  end: [error: Error | undefined]
}

/** Closed process groups of this node. */
export interface ProcessGroups {
  /**
   * Joins a group; resolves when all members know. Rejects with AlreadyJoinedError if this process is already a member.
   */
  join(name: string, options: SafeJoinOptions): Promise<Group<SafeGroupEvent>>
  join(name: string, options?: JoinOptions): Promise<Group>
  /**
   * Names of all groups in the cluster. Bytes that are not valid UTF-8 appear as U+DC80 to U+DCFF; `join` accepts them.
   */
  groups(): Promise<readonly string[]>
  /** All members of a group, on all nodes. This process need not be a member. */
  members(name: string): Promise<readonly Member[]>
  /** All members of all groups. */
  processes(): Promise<readonly GroupMember[]>
}

export class Cluster extends EventEmitter<ClusterEvents> {
  readonly cpg: ProcessGroups
  /** The configuration map of this node. */
  readonly cmap: ConfigurationMap
  /** Its map of statistics. */
  readonly stats: ConfigurationMap
  readonly cfg: ClusterConfiguration
  readonly quorum: Quorum
  /** Available if the quorum provider is corosync_votequorum; otherwise calls reject. */
  readonly votequorum: VoteQuorum
  readonly #directory: GroupDirectory
  readonly #link: EngineLink
  readonly #applications: Applications = applicationsOf(this)
  readonly #groups = new Set<Group<SafeGroupEvent>>()
  #evs: OpenGroups | undefined
  #ring: RingEvent = { type: 'ring', ring: { nodeId: 0, seq: 0 }, members: [] }
  #end: { readonly error: Error | undefined } | undefined
  #closing: Promise<void> | undefined

  /** Created by `startNode` and `connect`. `attach` connects the link to the cluster as its listener. */
  constructor(attach: (listener: EngineListener) => EngineLink) {
    super()
    this.cpg = {
      join: ((name: string, options?: JoinOptions | SafeJoinOptions) =>
        this.#join(name, options ?? {})) as ProcessGroups['join'],
      groups: () => this.#directory.groups(),
      members: name => this.#directory.members(name),
      processes: () => this.#directory.processes(),
    }
    this.#link = attach({
      rung: () => this.#rung(),
      ringChanged: (ring, members) => this.#ringChanged(ring, members),
      ended: error => this.#ended(error),
    })
    const { services } = this.#link
    this.cmap = new ConfigurationMap('default', services)
    this.stats = new ConfigurationMap('stats', services)
    this.cfg = new ClusterConfiguration(services)
    this.quorum = new Quorum(services)
    this.votequorum = new VoteQuorum(services)
    this.#directory = new GroupDirectory(services)
  }

  /** What the program is done with, or the reason why it has to be. */
  #closeServices(error: Error | undefined): void {
    const reason = error === undefined || error instanceof ClusterError ? error : new ConnectionLostError(error.message)
    const { cmap, stats, cfg, quorum, votequorum } = this
    for (const service of [cmap, stats, cfg, quorum, votequorum, this.#directory]) service.close(reason)
  }

  /**
   * What runs the node: `native` is a thread of its own, `dgram` the thread of this program over node:dgram,
   * `daemon` the daemon of this host, and `agent` the program that has started this one as a component.
   */
  get engine(): EngineKind {
    return this.#link.engine
  }

  get nodeId(): number {
    return this.#link.nodeId
  }

  /** Node ids of the configuration. */
  get nodes(): readonly number[] {
    return this.#link.configuredNodeIds
  }

  /** Node ids of the ring, ascending. */
  get members(): readonly number[] {
    return this.#ring.members
  }

  get ring(): RingIdentity {
    return this.#ring.ring
  }

  /**
   * Resolves when this program has the lock of that name. Rejects with WaitTimeoutError if others have it for longer
   * than `waitMs`, and as `submit` of a replica does if there is no majority.
   */
  lock(name: string, options?: LockOptions): Promise<Lock> {
    return this.#applications.locks.lock(name, options)
  }

  /** All locks that are held, with those that wait for them. */
  locks(): Promise<readonly LockInfo[]> {
    return this.#applications.locks.list(LockKind.LOCK)
  }

  /** Resolves when this program leads in the election of that name. One program does at a time. */
  elect(name: string, options?: ElectionOptions): Promise<Lead> {
    return this.#applications.locks.elect(name, options)
  }

  /** Who leads in the election of that name. */
  leader(name: string): Promise<Leader | undefined> {
    return this.#applications.locks.leader(name)
  }

  /** The leader as of now, and each change. */
  followLeader(name: string): Promise<Tracking<LeaderEvent>> {
    return this.#applications.locks.followLeader(name)
  }

  /** The map of that name, which all programs share. With `bytes`, its values are no JSON. */
  map(name: string, options: ByteOptions): SharedMap<Uint8Array>
  map<Value>(name: string, options?: JsonOptions): SharedMap<Value>
  map(name: string, options?: ValueOptions): SharedMap<unknown> {
    return this.#applications.map(name, options)
  }

  /** The queue of that name. Programs put jobs in, and each job goes to one program at a time until it is done. */
  queue(name: string, options: ByteOptions): JobQueue<Uint8Array>
  queue<Value>(name: string, options?: JsonOptions): JobQueue<Value>
  queue(name: string, options?: ValueOptions): JobQueue<unknown> {
    return this.#applications.queue(name, options)
  }

  /** The channel of that name. Programs publish events, and all subscribers get them in one order. */
  channel(name: string, options: ByteOptions): Promise<EventChannel<Uint8Array>>
  channel<Value>(name: string, options?: JsonOptions): Promise<EventChannel<Value>>
  channel(name: string, options?: ValueOptions): Promise<EventChannel<unknown>> {
    return this.#applications.channel(name, options)
  }

  /**
   * What the availability manager runs where. With `node`, this program starts and ends the components of that node of
   * the model. Then it waits until the nodes of the cluster are there.
   */
  async availability(options: AvailabilityOptions = {}): Promise<Availability> {
    const { Availability } = await import('./availability/api.js')
    return Availability.open(this, options)
  }

  /**
   * An administrator's order, for locks, maps, queues and other shared state that waits for nodes which will not come:
   * it continues with what is there, and the nodes that are there vote from now on. What missing nodes have committed
   * is lost, also when they come back. Resolves with the names of the services that had to.
   */
  beginShared(): Promise<readonly string[]> {
    return this.#applications.begin()
  }

  /** Open groups: one may send to them without being a member. */
  get evs(): OpenGroups {
    this.#evs ??= new OpenGroups(this)
    return this.#evs
  }

  /**
   * Leaves every group. A node inside the program leaves the ring and stops; a daemon continues. Messages that are
   * still waiting are not sent.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    this.#closeServices(undefined)
    for (const group of this.#groups) group.close()
    this.#groups.clear()
    if (this.#end === undefined) await this.#link.stop()
  }

  async #join(name: string, options: JoinOptions | SafeJoinOptions): Promise<Group<SafeGroupEvent>> {
    if (this.#end !== undefined) throw this.#end.error ?? new ClosedError('the cluster')
    if (this.#closing !== undefined) throw new ClosedError('the cluster')
    for (const group of this.#groups) {
      if (group.name === name && !group.released) throw new AlreadyJoinedError(name)
    }
    const group = new Group<SafeGroupEvent>(this.#link, name, options)
    this.#groups.add(group)
    try {
      await group.start()
    } catch (error) {
      this.#groups.delete(group)
      throw error
    }
    return group
  }

  #rung(): void {
    for (const group of this.#groups) {
      group.service()
      if (group.finished) this.#groups.delete(group)
    }
  }

  #ringChanged(ring: RingIdentity, members: readonly number[]): void {
    const isFirst = this.#ring.ring.seq === 0
    if (isFirst && this.engine !== 'daemon') this.#applications.follow(this.#link.services).catch(() => {})
    this.#ring = { type: 'ring', ring, members }
    this.emit('ring', this.#ring)
  }

  #ended(error: Error | undefined): void {
    this.#end = { error }
    // What is shared ends with the cluster, although the host continues.
    keepHostSocket(this, undefined)
    this.#closeServices(error)
    for (const group of this.#groups) group.cut(error ?? new ClosedError('the cluster'))
    this.emit('end', error)
  }
}
