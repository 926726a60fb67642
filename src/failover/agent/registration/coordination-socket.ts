// The coordination server for the components of an embedded node. Components of a daemon use corosync-services instead.
// In: the node's cluster handle. Out: a socket, and the environment variable that names it.

import { join } from 'node:path'
import type { ClusterHandle } from '../../../connection/core/handle.js'
import { CoordinationServer, type OpenService } from '../../../coordination/server/server.js'
import { runningStatus } from '../../../coordination/service/service-replica.js'
import { NODE_VARIABLE } from '../guard/guard-messages.js'
import { guardOf } from '../guard/process-guard.js'
import type { Host } from '../host/host.js'

const OWN_USER_ONLY = 0o600

export class CoordinationSocket {
  readonly #host: Host
  readonly #cluster: ClusterHandle
  readonly #folder: string
  readonly #server: CoordinationServer
  #listening: Promise<void> | undefined

  constructor(host: Host, cluster: ClusterHandle, openService: OpenService) {
    this.#host = host
    this.#folder = guardOf(host).createSocketFolder()
    this.#cluster = cluster
    this.#server = new CoordinationServer({
      path: this.#path,
      mode: OWN_USER_ONLY,
      replicaOf: openService,
      status: async () => ({ services: runningStatus(cluster) }),
      log: line => cluster.context.log('warning', line),
    })
  }

  get #path(): string {
    return join(this.#folder, 'shared.sock')
  }

  get variables(): Readonly<Record<string, string>> {
    return { [NODE_VARIABLE]: `${this.#cluster.nodeId} ${this.#path}` }
  }

  /** Resolves when components can connect. */
  listen(): Promise<void> {
    this.#listening ??= this.#server.listen()
    return this.#listening
  }

  async close(): Promise<void> {
    if (this.#listening !== undefined) await this.#listening.then(() => this.#server.close()).catch(() => {})
    guardOf(this.#host).removeSocketFolder(this.#folder)
  }
}
