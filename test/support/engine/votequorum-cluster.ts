// A cluster of nodes with votequorum on the fake ring. Tests start, stop, kill and partition hosts, and advance the
// clock.

import { NodeFlag } from '../../../src/base/wire/votequorum.js'
import type { VotequorumService } from '../../../src/engine/services/votequorum/service.js'
import { FakeCluster, type Ring } from './fake-ring.js'
import { LibraryClient } from './library-client.js'
import { ServiceNode } from './service-node.js'
import { type VotequorumConfig, votequorumMap } from './votequorum-map.js'

export class VoteCluster {
  readonly cluster = new FakeCluster()
  readonly config: VotequorumConfig
  #now = 1000

  constructor(config: VotequorumConfig) {
    this.config = config
  }

  get now(): number {
    return this.#now
  }

  /** Starts these nodes, each alone at first, as hosts do that come up one after the other. */
  start(...ids: readonly number[]): void {
    for (const id of ids) {
      const node = new ServiceNode(id, { map: votequorumMap(id, this.config) })
      node.now = this.#now
      this.cluster.add(node)
      node.layer.table.start()
      this.cluster.run(this.cluster.form([id]))
    }
  }

  /** Forms one ring from each list. Unlisted nodes are unaffected. */
  rings(...lists: readonly (readonly number[])[]): void {
    const rings = lists.map(members => this.cluster.form(members))
    for (const ring of rings) this.cluster.run(ring)
  }

  /** Starts all configured nodes, and merges them into one ring. */
  startAll(): void {
    this.start(...this.config.nodes)
    this.rings(this.config.nodes)
  }

  /** Kills the nodes; the others notice with the next ring. */
  kill(...ids: readonly number[]): void {
    for (const id of ids) this.cluster.nodes.delete(id)
  }

  /** Shuts a node down cleanly, so that its services send their final messages. */
  stop(id: number): void {
    const node = this.node(id)
    node.layer.exit()
    this.rest()
    if (!node.layer.drained) throw new Error(`node ${id} does not come to its end`)
    this.kill(id)
  }

  /** Runs all rings until they are idle. */
  rest(): void {
    for (const ring of this.#rings()) this.cluster.run(ring)
  }

  /** Advances the clock, firing each timer at its deadline and running the rings afterwards. */
  advance(ms: number): void {
    const end = this.#now + ms
    for (;;) {
      const deadlines = this.#nodes().map(node => node.layer.table.nextDeadline())
      const next = Math.min(...deadlines)
      if (next > end) break
      this.#setTime(Math.max(next, this.#now))
      for (const node of this.#nodes()) node.layer.table.expire(this.#now)
      this.rest()
    }
    this.#setTime(end)
  }

  node(id: number): ServiceNode {
    return this.cluster.node(id) as ServiceNode
  }

  service(id: number): VotequorumService {
    const { votequorum } = this.node(id)
    if (votequorum === undefined) throw new Error(`node ${id} has no votequorum`)
    return votequorum
  }

  program(id: number, service: 'votequorum' | 'quorum' = 'votequorum'): LibraryClient {
    return new LibraryClient(service === 'quorum' ? this.node(id).quorum.library : this.service(id).library)
  }

  /** What corosync-quorumtool shows: "expected/total/quorum", and Q where it is quorate. */
  status(id: number): string {
    const { state } = this.service(id)
    const total = state.totalVotes(state.has(NodeFlag.QDEVICE_CAST_VOTE))
    return `${state.us.expected}/${total}/${state.quorum}${state.quorate ? ' Q' : ''}`
  }

  /** The status of several nodes; differing statuses are joined with "and". */
  statusOf(...ids: readonly number[]): string {
    const all = new Set(ids.map(id => this.status(id)))
    return [...all].join(' and ')
  }

  #nodes(): ServiceNode[] {
    return [...this.cluster.nodes.values()] as ServiceNode[]
  }

  #setTime(now: number): void {
    this.#now = now
    for (const node of this.#nodes()) node.now = now
  }

  #rings(): Ring[] {
    const rings = new Set<Ring>()
    for (const { ring } of this.cluster.nodes.values()) if (ring !== null) rings.add(ring)
    return [...rings]
  }
}
