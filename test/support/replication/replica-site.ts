// Nodes with replicas of a diary, on the fake ring: the library as programs use it, through changes of the nodes.

import type { Cluster } from '../../../src/node/cluster/cluster.js'
import { type Replica, type ReplicaOptions, replicate } from '../../../src/replication/replicate.js'
import { type Witness, witness } from '../../../src/replication/witness.js'
import { fakeCluster, quiesce, settled } from '../library/fake-cluster.js'
import { FakeCpg, type FakeNode } from '../library/fake-cpg.js'
import { Diary } from './diary.js'

/** Nodes that join one ring when they start. */
export class ReplicaSite {
  readonly cpg = new FakeCpg()
  readonly #nodes = new Map<number, FakeNode>()
  readonly #prepare: (cluster: Cluster) => void

  /** `prepare`: called with the cluster handle of each node that starts. */
  constructor(prepare: (cluster: Cluster) => void = () => {}) {
    this.#prepare = prepare
  }

  async start(nodeId: number, configured: readonly number[], options: ReplicaOptions = {}): Promise<Replica<number>> {
    const cluster = this.join(nodeId, configured)
    const joined = replicate(cluster, 'diary', new Diary(), {
      followConfiguration: false,
      quorumTimeoutMs: 20,
      ...options,
    })
    return settled(this.cpg, joined)
  }

  /** Adds a node without a replica. */
  join(nodeId: number, configured: readonly number[] = []): Cluster {
    const { cluster, node } = fakeCluster(this.cpg, nodeId, { configured })
    this.#prepare(cluster)
    this.#nodes.set(nodeId, node)
    this.cpg.reconfigure([[...this.#nodes.keys()]])
    return cluster
  }

  async startAll(configured: readonly number[]): Promise<Replica<number>[]> {
    const replicas: Replica<number>[] = []
    for (const nodeId of configured) replicas.push(await this.start(nodeId, configured))
    await this.does(Promise.all(replicas.map(replica => replica.active())))
    return replicas
  }

  witness(nodeId: number, configured: readonly number[]): Promise<Witness> {
    return settled(this.cpg, witness(this.join(nodeId, configured), 'diary'))
  }

  /** Forms these rings from the running nodes. By default, all form one ring. */
  async rings(...rings: readonly number[][]): Promise<void> {
    this.cpg.reconfigure(rings.length === 0 ? [[...this.#nodes.keys()]] : rings)
    await quiesce(this.cpg)
  }

  async stop(...nodeIds: readonly number[]): Promise<void> {
    for (const nodeId of nodeIds) {
      this.cpg.crash(this.#nodes.get(nodeId)!)
      this.#nodes.delete(nodeId)
    }
    await this.rings()
  }

  does<T>(promise: Promise<T>): Promise<T> {
    return settled(this.cpg, promise)
  }
}
