// The cluster membership view (spec: ais 3.4), shared by all sessions in this process. In: the events of a process
// group, node names. Out: the current view, and each change exactly once. It works without a quorum. Must not know:
// flags and callbacks of the SA Forum.

import { uptime } from 'node:os'
import { FeatureKey } from '../../connection/core/context.js'
import { ClosedError } from '../../connection/core/errors.js'
import type { GroupEvent } from '../../connection/core/events.js'
import { type Group, NO_REJOIN } from '../../connection/core/group.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { type Closable, RefCounted } from '../../connection/core/ref-counted.js'
import { SHARED_GROUP_PREFIX } from '../../engine/services/cpg/shared-groups.js'
import { NodeDirectory } from './node-directory.js'
import {
  changesBetween,
  type DescribedNode,
  decodeClmAnnouncement,
  encodeClmAnnouncement,
  MembershipExchange,
  type NodeChange,
} from './state.js'

const MEMBERSHIPS = new FeatureKey<RefCounted<Memberships>>()

const GROUP = `${SHARED_GROUP_PREFIX}clm`
/** How long a new view waits for announcements before it is settled without the missing ones. */
const TIMEOUT_MS = 1000

export interface DescribedView {
  readonly viewNumber: number
  readonly nodes: readonly DescribedNode[]
}

export interface ViewChange {
  readonly view: DescribedView
  readonly changes: readonly NodeChange[]
}

export interface ViewListener {
  changed(change: ViewChange): void
  /** The connection to the cluster is lost. */
  ended(): void
}

export class Memberships implements Closable {
  /** A clock that was set to 1970 puts the boot before it. The boot time is then 0, which means unknown. */
  readonly #exchange = new MembershipExchange(Math.max(0, Math.round(Date.now() / 1000 - uptime())))
  readonly #names: NodeDirectory
  readonly #listeners = new Set<ViewListener>()
  #group: Group | undefined
  #view: DescribedView | undefined
  #timer: NodeJS.Timeout | undefined
  /** Serializes the lookups of node names, so that views are reported in order. */
  #describing: Promise<void> = Promise.resolve()
  #firstView: () => void = () => {}
  /** The error that stopped the updates of the view. */
  error: Error | undefined

  private constructor(cluster: ClusterHandle) {
    this.#names = new NodeDirectory(cluster, () => this.#describe())
  }

  /** Resolves when the members are known. Rejects as `join` of a group does. */
  static async open(cluster: ClusterHandle): Promise<Memberships> {
    const memberships = new Memberships(cluster)
    try {
      await memberships.#start(cluster)
      return memberships
    } catch (error) {
      await memberships.close()
      throw error
    }
  }

  get isOver(): boolean {
    return this.error !== undefined
  }

  /** The current membership view. Throws if the connection to the cluster is lost. */
  get view(): DescribedView {
    if (this.error !== undefined) throw this.error
    return this.#view!
  }

  /** Subscribes `listener` to all future view changes. Returns a function that unsubscribes it. */
  follow(listener: ViewListener): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  async close(): Promise<void> {
    clearTimeout(this.#timer)
    await Promise.allSettled([this.#names.stop(), this.#group?.leave()])
  }

  async #start(cluster: ClusterHandle): Promise<void> {
    const known = new Promise<void>(resolve => {
      this.#firstView = resolve
    })
    await this.#names.follow()
    this.#group = await cluster.cpg.join(GROUP, {
      // As in C, handles of the SA Forum services end with the daemon.
      ...{ [NO_REJOIN]: true },
      onEvent: event => this.#happened(event),
      onEnd: error => this.#ended(error ?? new ClosedError('the cluster')),
    })
    this.#announce()
    await known
    if (this.error !== undefined) throw this.error
  }

  #happened(event: GroupEvent): void {
    if (event.type === 'message') {
      const announcement = decodeClmAnnouncement(event.data)
      if (announcement !== undefined) this.#exchange.announced(event, announcement)
    } else if (event.type === 'membership') {
      const lost = event.left.filter(({ reason }) => reason === 'nodedown')
      this.#exchange.processesChanged(
        event.members,
        lost.map(({ nodeId }) => nodeId),
      )
      // Processes that arrive with a new ring get the announcement after the ring event instead.
      if (event.joined.some(({ reason }) => reason === 'join')) this.#announce()
    } else if (this.#exchange.ringChanged(event.ring, event.members)) {
      this.#announce()
      clearTimeout(this.#timer)
      this.#timer = setTimeout(() => {
        this.#exchange.settle()
        this.#describe()
      }, TIMEOUT_MS)
    }
    if (this.#exchange.isWaiting) return
    clearTimeout(this.#timer)
    this.#describe()
  }

  /** Sends this process's announcement. Errors are ignored, because the next ring triggers another one. */
  #announce(): void {
    const announcement = this.#exchange.announcement()
    if (announcement !== undefined) this.#group?.send(encodeClmAnnouncement(announcement)).catch(() => {})
  }

  #describe(): void {
    this.#describing = this.#describing.then(async () => {
      await this.#names.learn(this.#exchange.members)
      this.#tell()
    })
  }

  #tell(): void {
    const taken = this.#exchange.takeView()
    if (taken === undefined) return
    const { viewNumber, records, returned } = taken
    const nodes = records.map(record => ({ ...record, ...this.#names.describe(record.nodeId) }))
    const before = this.#view
    this.#view = { viewNumber, nodes }
    this.#firstView()
    if (before === undefined) return
    const changes = changesBetween(before.nodes, nodes, returned)
    if (changes.every(({ change }) => change === 'none')) return
    for (const listener of this.#listeners) listener.changed({ view: this.#view, changes })
  }

  #ended(error: Error): void {
    this.error = error
    clearTimeout(this.#timer)
    this.#firstView()
    for (const listener of this.#listeners) listener.ended()
  }
}

/** Returns the process's shared instance, because a process can join a group only once. */
export function membershipsOf(cluster: ClusterHandle): RefCounted<Memberships> {
  return cluster.context.feature(MEMBERSHIPS, () => new RefCounted(() => Memberships.open(cluster)))
}
