// What programs share, for the components of a node that is inside this program. A daemon's components connect to that.
// In: the node's cluster. Out: a socket, and the environment variable that tells components where it is.

import { join } from 'node:path'
import type { Cluster } from '../../cluster.js'
import { usedService } from '../../coordination/backend/service-replica.js'
import { SharingHost } from '../../coordination/server.js'
import { remark } from '../../core/log.js'
import { applicationsOf } from '../../services.js'
import { createSocketFolder, removeSocketFolder } from './process-guard.js'

/** The node's id and the path of the socket. */
export const NODE_VARIABLE = 'COROSYNC_AMF_NODE'
const OWN_USER_ONLY = 0o600

export class NodeSharing {
  readonly #cluster: Cluster
  readonly #folder = createSocketFolder()
  readonly #host: SharingHost
  #listening: Promise<void> | undefined

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.#host = new SharingHost({
      path: this.#path,
      mode: OWN_USER_ONLY,
      replicaOf: async service => {
        await applicationsOf(cluster).host(service)
        return usedService(cluster, service)
      },
      log: line => remark(cluster, 'warning', line),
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
    this.#listening ??= this.#host.listen()
    return this.#listening
  }

  async close(): Promise<void> {
    if (this.#listening !== undefined) await this.#listening.then(() => this.#host.close()).catch(() => {})
    removeSocketFolder(this.#folder)
  }
}
