// A coordination server on each of three fake nodes, with clients that hold no replica.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { CoordinationServer, type CoordinationServerOptions } from '../../../src/coordination/server/server.js'
import type { Cluster } from '../../../src/node/cluster/cluster.js'
import { SERVER_CALLS } from '../../../src/node/operations/server-calls.js'
import { keepReplica } from '../../../src/node/operations/services.js'
import { fakeCluster, settled } from '../library/fake-cluster.js'
import { FakeCpg } from '../library/fake-cpg.js'
import { peerCredentials } from './peer-credentials.js'

export class CoordinationServers {
  readonly cpg: FakeCpg
  readonly log: string[] = []
  /** The options of each node's server. */
  readonly options: readonly CoordinationServerOptions[]
  readonly hosts: readonly CoordinationServer[]
  readonly #folder = mkdtempSync(join(tmpdir(), 'corosync-services-'))

  /** The nodes are in no ring yet. */
  constructor(cpg: FakeCpg) {
    this.cpg = cpg
    this.options = [1, 2, 3].map(node => this.#optionsOf(node))
    this.hosts = this.options.map(options => new CoordinationServer(options))
  }

  /** Starts the servers on one ring for the duration of the test. `run` waits for a promise while the ring runs. */
  static async start(t: TestContext) {
    const cpg = new FakeCpg()
    const shared = new CoordinationServers(cpg)
    cpg.reconfigure([[1, 2, 3]])
    await shared.listen()
    t.after(() => shared.close())
    return { cpg, shared, run: <T>(promise: Promise<T>) => settled(cpg, promise) }
  }

  #optionsOf(node: number): CoordinationServerOptions {
    const { cluster } = fakeCluster(this.cpg, node)
    return {
      path: this.pathOf(node),
      mode: 0o600,
      replicaOf: service => keepReplica(cluster, service),
      calls: { cluster, table: SERVER_CALLS },
      log: line => this.log.push(line),
      ...peerCredentials(),
    }
  }

  pathOf(node: number): string {
    return join(this.#folder, `${node}`)
  }

  async listen(): Promise<void> {
    await Promise.all(this.hosts.map(host => host.listen()))
  }

  program(node: number): Cluster {
    const own = new FakeCpg()
    const { cluster } = fakeCluster(own, node)
    own.reconfigure([[node]])
    cluster.context.serverSocket = this.pathOf(node)
    return cluster
  }

  async close(): Promise<void> {
    await Promise.all(this.hosts.map(host => host.close()))
    rmSync(this.#folder, { recursive: true })
  }
}
