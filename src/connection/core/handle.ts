// The handle that all features build on: ring membership, process groups, and the clients of cmap, cfg and quorum.
// The node is embedded in this process or is the daemon of this host. In: events of the engine connection. Out: groups
// and ring changes. It knows no feature; `Cluster` (../../node/cluster/cluster.ts) adds those.

// The declaration of the class needs the types of Node.js, even in projects whose settings list no types.
/// <reference types="node" preserve="true" />

import { EventEmitter } from 'node:events'
import type { RingIdentity } from '../../engine/totem/types.js'
import { invokeCallback } from './callbacks.js'
import { ClusterConfiguration } from './cfg.js'
import { ConfigurationMap } from './cmap.js'
import { ClusterContext } from './context.js'
import type { EngineConnection, EngineKind, EngineListener } from './engine-connection.js'
import { AlreadyJoinedError, ClosedError, ClusterError, ConnectionLostError } from './errors.js'
import type { GroupMember, Member, RingEvent, SafeGroupEvent } from './events.js'
import { Group, type JoinOptions, type SafeJoinOptions } from './group.js'
import { GroupDirectory } from './group-directory.js'
import { Quorum } from './quorum.js'
import type { ReconnectEvent } from './reconnect/reconnector.js'
import { VoteQuorum } from './votequorum.js'

/** Opens the connection to the node, with the handle as its listener. */
export type AttachEngine = (listener: EngineListener) => EngineConnection

/** Node.js's default limit of listeners, plus one for each built-in service and its connection. */
const LISTENERS_MAX = 32

/** The argument of the event `stateLost`: acknowledged writes of a service or a replica are lost, or may be. */
export interface StateLostEvent {
  /** The name of the service, such as `maps` or `queues`, or of a replica of `replicate`. */
  readonly service: string
  readonly message: string
}

/** The events of a `Cluster`, with the arguments of their listeners. */
export interface ClusterEvents {
  /** The ring has changed. */
  ring: [event: RingEvent]
  /** The node has stopped. The argument is the reason, unless the application called `close`. */
  end: [error: Error | undefined]
  /** Acknowledged writes are lost, or may be. Example: all nodes that held an in-memory state have restarted. */
  stateLost: [event: StateLostEvent]
  /** With the `reconnect` option: the connection to the daemon is lost, and so are all locks. */
  disconnect: [error: Error]
  /** With the `reconnect` option: groups are rejoined, and trackings continue. */
  reconnect: [event: ReconnectEvent]
}

/** `cluster.cpg`: closed process groups (CPG), whose members exchange totally ordered messages. */
export interface ProcessGroups {
  /**
   * Joins a group with safe delivery: an event is delivered only when every node of the ring has it. If the membership
   * changes first, an event of type `uncertain` precedes the events that other nodes may lack.
   *
   * @throws `AlreadyJoinedError` if this process is already a member.
   * @throws `ClusterError` with the code `CS_ERR_NOT_SUPPORTED` if the daemon is C corosync.
   */
  join(name: string, options: SafeJoinOptions): Promise<Group<SafeGroupEvent>>
  /**
   * Joins a group, and resolves when the join is delivered. Members that stay connected receive the same messages and
   * membership changes in the same order. In a partition, each side continues without the other's messages.
   *
   * @throws `AlreadyJoinedError` if this process is already a member.
   * @example
   * ```ts
   * const group = await cluster.cpg.join('orders')
   * await group.send('hello')
   * for await (const event of group) {
   *   if (event.type === 'message') console.log(event.nodeId, new TextDecoder().decode(event.data))
   *   if (event.type === 'membership') console.log(event.joined, event.left)
   * }
   * ```
   */
  join(name: string, options?: JoinOptions): Promise<Group>
  /**
   * Names of all groups in the cluster. Bytes that are not valid UTF-8 appear as U+DC80 to U+DCFF; `join` accepts them.
   * An embedded node leaves out the groups of built-in services that are not in use.
   */
  groups(): Promise<readonly string[]>
  /** All members of a group, on all nodes. This process need not be a member. */
  members(name: string): Promise<readonly Member[]>
  /** All members of all groups. */
  processes(): Promise<readonly GroupMember[]>
}

/** The part of a `Cluster` that corosync itself provides: membership, process groups, quorum and configuration. */
export class ClusterHandle extends EventEmitter<ClusterEvents> {
  /** Closed process groups, whose members exchange totally ordered messages. */
  readonly cpg: ProcessGroups
  /** The configuration map of this node. */
  readonly cmap: ConfigurationMap
  /** The statistics of this node. */
  readonly stats: ConfigurationMap
  /**
   * Like `stats`, but open until the replicas have handed over.
   * @internal
   */
  readonly replicaStats: ConfigurationMap
  /** The state of links and nodes, and the commands that reload or stop a daemon. */
  readonly cfg: ClusterConfiguration
  /** Whether this node's partition has quorum. */
  readonly quorum: Quorum
  /** Votes and quorum devices. Calls reject unless the quorum provider is `corosync_votequorum`. */
  readonly votequorum: VoteQuorum
  readonly #context = new ClusterContext()
  readonly #directory: GroupDirectory
  readonly #engine: EngineConnection
  readonly #groups = new Set<Group<SafeGroupEvent>>()
  /** The most recent group object for each name. Earlier ones have left, but may still have unread events. */
  readonly #named = new Map<string, Group<SafeGroupEvent>>()
  #ring: RingEvent = { type: 'ring', ring: { nodeId: 0, seq: 0 }, members: [] }
  #end: { readonly error: Error | undefined } | undefined
  #closing: Promise<void> | undefined

  /** Created by `startNode` and `connect`. */
  constructor(attach: AttachEngine) {
    super()
    this.setMaxListeners(LISTENERS_MAX)
    this.cpg = {
      join: ((name: string, options?: JoinOptions | SafeJoinOptions) =>
        this.#join(name, options ?? {})) as ProcessGroups['join'],
      groups: async () => this.#listed(await this.#directory.groups(), group => group),
      members: name => this.#directory.members(name),
      processes: async () => this.#listed(await this.#directory.processes(), ({ group }) => group),
    }
    this.#engine = attach({
      ringChanged: (ring, members) => this.#ringChanged(ring, members),
      ended: error => this.#ended(error),
    })
    const { services } = this.#engine
    this.cmap = new ConfigurationMap('default', services, this.#context)
    this.stats = new ConfigurationMap('stats', services, this.#context)
    this.replicaStats = new ConfigurationMap('stats', services)
    this.cfg = new ClusterConfiguration(services)
    this.quorum = new Quorum(services, this.#context)
    this.votequorum = new VoteQuorum(services, this.#context)
    this.#directory = new GroupDirectory(services)
    this.#context.reconnector = services.reconnector
    if (services.reconnector === undefined) return
    services.reconnector.listener = {
      disconnected: cause => this.#disconnected(cause),
      retrying: ({ message }) => this.#context.log('info', `Cannot reconnect yet: ${message}.`),
      reconnected: event => this.#reconnected(event),
    }
  }

  /** Closes the service clients. `error` is the reason, or undefined if the application has closed the cluster. */
  #closeServices(error: Error | undefined): void {
    const reason = error === undefined || error instanceof ClusterError ? error : new ConnectionLostError(error.message)
    for (const service of [...this.#clientsBesideQuorum, this.quorum, this.replicaStats]) service.close(reason)
  }

  get #clientsBesideQuorum(): readonly { close(error?: ClusterError): void }[] {
    return [this.cmap, this.stats, this.cfg, this.votequorum, this.#directory]
  }

  /**
   * Where the node runs: `native` or `dgram` (over node:dgram) in this process, `daemon` in the daemon of this
   * host, and `agent` in the process that has started this one as a component.
   */
  get engine(): EngineKind {
    return this.#engine.engine
  }

  /** @internal */
  get context(): ClusterContext {
    return this.#context
  }

  /** The id of this node. */
  get nodeId(): number {
    return this.#engine.nodeId
  }

  /** The ids of all configured nodes. */
  get nodes(): readonly number[] {
    return this.#engine.configuredNodeIds
  }

  /** False after the node has stopped or `close` was called, and between `disconnect` and `reconnect`. */
  get isConnected(): boolean {
    const isClosed = this.#closing !== undefined || this.#context.departure.isClosed
    return !isClosed && this.#context.reconnector?.cause === undefined
  }

  /** The node ids of the current ring's members, in ascending order. Empty while the daemon is restarting. */
  get members(): readonly number[] {
    return this.#ring.members
  }

  /** The id of the current ring. It changes with every membership change of the nodes. */
  get ring(): RingIdentity {
    return this.#ring.ring
  }

  // Figures: CLIENT_LEAVE_MS
  /**
   * Hands replicated state over to the nodes that lack it, for at most `handOverMs`, and leaves every group. An
   * embedded node leaves the ring and stops; a daemon keeps running. Queued messages are not sent. Later calls fail at
   * once; with `listen`, only after the clients have left, which takes at most 1 s.
   *
   * It releases this handle's locks, and does not wait for running jobs: await `stop` of each worker first.
   *
   * @example
   * ```ts
   * process.once('SIGTERM', () => cluster.close())
   * ```
   */
  close(): Promise<void> {
    if (this.#closing === undefined) {
      // Listeners that run during `#close` may call this again.
      let close = (_: Promise<void>): void => {}
      this.#closing = new Promise(resolve => {
        close = resolve
      })
      close(this.#close())
    }
    return this.#closing
  }

  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    const { departure } = this.#context
    if (departure.dismissClients !== undefined) await departure.dismissClients()
    this.#markClosed()
    const isWithdrawing = this.#end === undefined && departure.withdraw(this.#context.timers)
    const release = departure.refuse()
    const needed = this.#end === undefined ? departure.groupNames : []
    if (needed.length > 0 || isWithdrawing) {
      for (const client of this.#clientsBesideQuorum) client.close()
      this.quorum.refuse()
      this.#closeGroups(needed)
      await departure.handOver()
    }
    this.#closeServices(undefined)
    this.#closeGroups([])
    if (this.#end === undefined) await this.#engine.stop()
    await release()
  }

  #listed<Item>(items: readonly Item[], groupOf: (item: Item) => string): readonly Item[] {
    const unlisted = this.#context.unlistedGroups()
    return items.filter(item => !unlisted.includes(groupOf(item)))
  }

  #markClosed(error?: Error): void {
    this.#context.departure.isClosed = true
    this.#context.reconnector?.close(error ?? new ClosedError('the cluster'))
    // Coordination services close with the cluster, even if the server keeps running.
    this.#context.serverSocket = undefined
  }

  #closeGroups(except: readonly string[]): void {
    for (const group of this.#groups) if (!except.includes(group.name)) group.close()
  }

  async #join(name: string, options: JoinOptions | SafeJoinOptions): Promise<Group<SafeGroupEvent>> {
    if (this.#end !== undefined) throw this.#end.error ?? new ClosedError('the cluster')
    if (this.#closing !== undefined) throw new ClosedError('the cluster')
    if (this.#named.get(name)?.released === false) throw new AlreadyJoinedError(name)
    const group: Group<SafeGroupEvent> = new Group(this.#engine, name, options, this.#context, () =>
      this.#forget(group),
    )
    this.#groups.add(group)
    this.#named.set(name, group)
    try {
      await group.start()
    } catch (error) {
      group.close()
      throw error
    }
    return group
  }

  #forget(group: Group<SafeGroupEvent>): void {
    this.#groups.delete(group)
    if (this.#named.get(group.name) === group) this.#named.delete(group.name)
  }

  #ringChanged(ring: RingIdentity, members: readonly number[]): void {
    this.#ring = { type: 'ring', ring, members }
    this.emit('ring', this.#ring)
  }

  #disconnected(cause: Error): void {
    this.#ring = { ...this.#ring, members: [] }
    for (const group of this.#groups) group.interrupt(cause)
    invokeCallback(() => this.#context.log('warning', `Disconnected from the daemon: ${cause.message}.`))
    invokeCallback(() => this.emit('disconnect', cause))
  }

  #reconnected(event: ReconnectEvent): void {
    invokeCallback(() => this.#context.log('notice', `Reconnected to the daemon after ${event.downtimeMs} ms.`))
    invokeCallback(() => this.emit('reconnect', event))
  }

  #ended(error: Error | undefined): void {
    this.#end = { error }
    this.#markClosed(error)
    this.#closeServices(error)
    for (const group of this.#groups) group.cut(error ?? new ClosedError('the cluster'))
    this.emit('end', error)
  }
}
