// Nodes on the fake ring with a replica each, of the older version or the new one.

import { FakeCpg } from '../library/fake-cpg.js'
import { SimReplica, settle } from './replica-sim.js'

const CHUNK_BYTES = 300

export class UpgradeStage {
  readonly cpg = new FakeCpg()
  readonly ids: readonly number[]
  readonly #replicas = new Map<number, SimReplica>()
  readonly #new = new Set<SimReplica>()
  readonly #agreed: number
  #made = 0

  /** `agreed` is the number of nodes that have C daemons. */
  constructor(nodes: number, agreed = 0) {
    this.#agreed = agreed
    this.ids = Array.from({ length: nodes }, (_, i) => i + 1)
    for (const id of this.ids) this.cpg.start(id)
    this.cpg.reconfigure([this.ids])
  }

  get open(): readonly SimReplica[] {
    return [...this.#replicas.values()].filter(replica => replica.open)
  }

  /** The most recently started replica of that node. */
  replica(id: number): SimReplica {
    const replica = this.#replicas.get(id)
    if (replica === undefined) throw new Error(`node ${id} has no replica`)
    return replica
  }

  start(id: number, version: 'old' | 'new', pid = 100 + this.#made): SimReplica {
    const replica = new SimReplica(this.cpg.nodes.get(id)!, {
      pid,
      incarnation: 7000 + this.#made++,
      quorum: Math.floor(this.ids.length / 2) + 1,
      chunkBytes: CHUNK_BYTES,
      ...(version === 'new' ? { configured: this.ids, isAgreed: id <= this.#agreed } : {}),
    })
    this.#replicas.set(id, replica)
    if (version === 'new') this.#new.add(replica)
    return replica
  }

  isNew(id: number): boolean {
    return this.#new.has(this.replica(id))
  }

  /** Nodes whose replica is to be replaced. */
  get outdated(): readonly number[] {
    return this.ids.filter(id => this.#replicas.has(id) && !this.isNew(id))
  }

  settle(): boolean {
    return settle(this.cpg, this.open)
  }

  /** Advances one second, firing the timeouts of new replicas. Older replicas have none. */
  second(): void {
    const known = this.open.filter(replica => this.#new.has(replica))
    // Older replicas are not in the group of replicas.
    const members = known.map(({ node, pid }) => ({ nodeId: node.id, pid }))
    for (const { core } of known) {
      core.confirmationsTimedOut?.()
      if (core.awaitsReplies) core.repliesTimedOut(members)
    }
  }

  /** Lets everything happen that happens in that time. */
  pass(seconds: number): this {
    this.settle()
    for (let i = 0; i < seconds; i++) {
      this.second()
      this.settle()
    }
    return this
  }
}
