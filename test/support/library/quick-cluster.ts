// What a program gets from `startNode`, as far as replicas and shared services need it, directly on a node of the fake
// ring: no channels and no encodings, so that thousands of histories take minutes. In: events of the ring, in the time
// of the program. Out: the same calls and events as those of the library's groups.

import { EventEmitter } from 'node:events'
import { CsError } from '../../../src/base/cs-errors.js'
import type { CpgListener, CpgMembershipChange } from '../../../src/engine/services/cpg/types.js'
import { CPG_DELIVER_INITIAL_TOTEM_CONF } from '../../../src/engine/services/cpg/types.js'
import type { RingIdentity } from '../../../src/engine/totem/types.js'
import type { Cluster } from '../../../src/library/cluster.js'
import { ClusterContext } from '../../../src/library/core/context.js'
import { ClosedError, ClusterError } from '../../../src/library/core/errors.js'
import {
  type Member,
  type RingEvent,
  type SafeGroupEvent,
  toMember,
  toMemberChange,
} from '../../../src/library/core/events.js'
import type { SafeJoinOptions } from '../../../src/library/core/group.js'
import type { FakeConnection, FakeCpg, FakeNode } from './fake-cpg.js'
import { type ListedNodes, ListedNodesMap } from './listed-nodes.js'

export interface QuickClusterOptions {
  readonly nodes: readonly number[]
  readonly listed: ListedNodes
  /** As beside a C daemon: the program is not told what every node has. */
  readonly isAgreedOnly: boolean
}

class QuickGroup implements CpgListener {
  readonly #connection: FakeConnection
  readonly #name: Uint8Array
  readonly #options: SafeJoinOptions
  readonly #events: SafeGroupEvent[] = []
  #joined: (() => void) | undefined
  #isReady = false
  /** Before it has joined, and the last one that it was told. */
  #ring: RingEvent | undefined
  #toldSeq = 0
  #left: (() => void) | undefined
  #isOver = false
  /** Not accepted yet. */
  readonly #sends: {
    readonly bytes: Uint8Array
    readonly placed: (() => void) | undefined
    readonly settled: () => void
  }[] = []
  #hasty = 0
  members: readonly Member[] = []

  constructor(node: FakeNode, name: string, options: SafeJoinOptions) {
    this.#name = new Uint8Array(Buffer.from(name, 'latin1'))
    this.#options = options
    this.#connection = node.connect(this)
    if (options.delivery === 'safe') this.#connection.deliverSafely()
  }

  async join(): Promise<void> {
    await new Promise<void>(resolve => {
      this.#joined = resolve
      this.#ask()
    })
    // Events come after `join` has resolved.
    queueMicrotask(() => {
      this.#isReady = true
    })
  }

  /** Until the ring takes it. */
  #ask(): void {
    if (this.#connection.state !== 'unjoined') return
    this.#connection.join(this.#name, process.pid, CPG_DELIVER_INITIAL_TOTEM_CONF)
  }

  together(act: () => void): void {
    act()
  }

  /** Resolves when the ring has taken it, or never will. */
  async post(bytes: Uint8Array, _isQuiet: boolean, placed?: () => void): Promise<void> {
    if (this.#isOver || this.#left !== undefined) return
    await new Promise<void>(settled => {
      this.#sends.push({ bytes, placed, settled })
      this.#pump()
    })
  }

  #pump(): void {
    for (let next = this.#sends[0]; next !== undefined; next = this.#sends[0]) {
      const code = this.#connection.mcast(next.bytes, 0, next.bytes.length)
      if (code === CsError.TRY_AGAIN) return
      this.#sends.shift()
      // Every other time, the token is here.
      if (next.placed !== undefined && ++this.#hasty % 2 === 0) {
        const { node } = this.#connection
        node.component.log.push(...node.queue.splice(0))
        next.placed()
      }
      next.settled()
    }
  }

  leave(): Promise<void> {
    if (this.#isOver) return Promise.resolve()
    return new Promise(resolve => {
      this.#left = resolve
      this.#connection.leave(this.#name, process.pid)
    })
  }

  /** The program has time for some events. */
  service(count: number): void {
    this.#ask()
    this.#pump()
    if (!this.#isReady) return
    for (const event of this.#events.splice(0, count)) {
      if (event.type === 'membership') this.members = event.members
      this.#options.onEvent?.(event)
    }
    if (this.#left !== undefined && this.#connection.state === 'leaving' && this.#events.length === 0)
      this.#settleLeave()
  }

  #settleLeave(): void {
    const isThere = this.#connection.node
      .members(this.#connection.group)
      .some(({ nodeId }) => nodeId === this.#connection.node.id)
    if (isThere) return
    this.#isOver = true
    this.#connection.close()
    this.#left?.()
    this.#options.onEnd?.(undefined)
  }

  end(error: Error): void {
    this.#isOver = true
    for (const { settled } of this.#sends.splice(0)) settled()
    this.#connection.close()
    this.#options.onEnd?.(error)
  }

  // CpgListener

  deliver(nodeId: number, pid: number, buf: Uint8Array, off: number, len: number): void {
    this.#events.push({ type: 'message', nodeId, pid, data: buf.slice(off, off + len) })
  }

  deliverPartial(): void {
    throw new Error('nobody sends parts')
  }

  membershipChanged({ members, left, joined }: CpgMembershipChange): void {
    this.#events.push({
      type: 'membership',
      members: members.map(toMember),
      left: left.map(toMemberChange),
      joined: joined.map(toMemberChange),
    })
    if (this.#joined === undefined) return
    this.#joined()
    this.#joined = undefined
    if (this.#ring !== undefined) this.#tellRing(this.#ring)
  }

  ringChanged(ring: RingIdentity, members: readonly number[]): void {
    const event: RingEvent = { type: 'ring', ring, members }
    if (this.#joined === undefined) this.#tellRing(event)
    else this.#ring = event
  }

  #tellRing(event: RingEvent): void {
    if (event.ring.seq === this.#toldSeq) return
    this.#toldSeq = event.ring.seq
    this.#events.push(event)
  }

  uncertain(nodes: readonly number[]): void {
    if (this.#joined === undefined) this.#events.push({ type: 'uncertain', nodes, torn: false })
  }

  torn(): void {
    if (this.#joined === undefined) this.#events.push({ type: 'uncertain', nodes: [], torn: true })
  }
}

export class QuickCluster extends EventEmitter {
  readonly node: FakeNode
  readonly nodes: readonly number[]
  /** What the configuration of its node says. */
  readonly listed: ListedNodesMap
  readonly context = new ClusterContext()
  readonly handle = this as unknown as Cluster
  readonly #groups: QuickGroup[] = []
  #isOver = false

  readonly cpg = {
    join: async (name: string, options: SafeJoinOptions) => {
      if (this.#isOver) throw new ClosedError('the cluster')
      if (options.delivery === 'safe' && this.#options.isAgreedOnly) {
        throw new ClusterError(CsError.NOT_SUPPORTED, 'this daemon does not tell what every node has')
      }
      const group = new QuickGroup(this.node, name, options)
      this.#groups.push(group)
      await group.join()
      return group
    },
  }

  readonly #options: QuickClusterOptions

  constructor(cpg: FakeCpg, nodeId: number, options: QuickClusterOptions) {
    super()
    this.#options = options
    this.node = cpg.start(nodeId)
    this.nodes = options.nodes
    this.listed = new ListedNodesMap(options.listed)
    this.listed.serve(this.handle)
  }

  get nodeId(): number {
    return this.node.id
  }

  get members(): readonly number[] {
    return this.node.component.nodes.map(({ id }) => id)
  }

  /** The program has time: `below` says for how many events of each group. */
  service(below: (n: number) => number): void {
    for (const group of this.#groups) group.service(below(8))
  }

  /** The program hears that its node is gone. */
  end(error: Error): void {
    this.#isOver = true
    for (const group of this.#groups) group.end(error)
    this.emit('end', error)
  }
}
