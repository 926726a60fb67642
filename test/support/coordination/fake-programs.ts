// Three nodes on a fake ring, for tests of the coordination services.

import type { Cluster } from '../../../src/node/cluster/cluster.js'
import { keepReplica } from '../../../src/node/operations/services.js'
import { fakeCluster, settled } from '../library/fake-cluster.js'
import { FakeCpg } from '../library/fake-cpg.js'

export interface Programs {
  readonly cpg: FakeCpg
  readonly a: Cluster
  readonly b: Cluster
  readonly c: Cluster
  /** Waits for a promise while the ring works. */
  run<T>(promise: Promise<T>): Promise<T>
  /** Like `run`, but nothing is delivered to that node meanwhile. */
  runWithout<T>(nodeId: number, promise: Promise<T>): Promise<T>
}

/** Starts a replica of an SA Forum service, and resolves when it has the state. */
export async function hosted(cluster: Cluster, service: string): Promise<void> {
  await (await keepReplica(cluster, service))!.sync()
}

/** `use` starts a service on each node. */
export async function threePrograms(use: (cluster: Cluster) => Promise<unknown>): Promise<Programs> {
  const cpg = new FakeCpg()
  const [a, b, c] = [1, 2, 3].map(id => fakeCluster(cpg, id).cluster) as [Cluster, Cluster, Cluster]
  cpg.reconfigure([[1, 2, 3]])
  const run = <T>(promise: Promise<T>) => settled(cpg, promise)
  await run(Promise.all([a, b, c].map(use)))
  const runWithout = async <T>(nodeId: number, promise: Promise<T>) => {
    const slow = cpg.nodes.get(nodeId)
    cpg.deliver = node => node !== slow && FakeCpg.prototype.deliver.call(cpg, node)
    try {
      return await run(promise)
    } finally {
      cpg.deliver = FakeCpg.prototype.deliver
    }
  }
  return { cpg, a, b, c, run, runWithout }
}
