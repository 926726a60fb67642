// The cluster handle of a managed component. It connects to the daemon of this host, or to the embedded node that
// started the component. An embedded node offers only the coordination services. In: the environment. Out: a cluster
// handle.

import { CsError } from '../../base/cs-errors.js'
import type { EngineConnection, EngineListener } from '../../connection/core/engine-connection.js'
import { ClusterError } from '../../connection/core/errors.js'
import { NODE_VARIABLE } from '../../failover/agent/guard/guard-messages.js'
import { Cluster } from '../cluster/cluster.js'
import { connect } from '../startup/connect.js'

export async function clusterOfComponent(): Promise<Cluster> {
  const [, nodeId, path] = /^(\d+) (.+)$/.exec(process.env[NODE_VARIABLE] ?? '') ?? []
  if (path === undefined) return connect()
  const cluster = new Cluster(listener => new AgentConnection(Number(nodeId), listener))
  cluster.context.serverSocket = path
  return cluster
}

/**
 * The connection to an embedded node of another process (../../failover/agent/registration/coordination-socket.ts).
 */
class AgentConnection implements EngineConnection {
  readonly engine = 'agent'
  readonly nodeId: number
  readonly configuredNodeIds: readonly number[]
  readonly services = { timeoutMs: 0, connect: async () => refuse() }
  readonly #listener: EngineListener

  constructor(nodeId: number, listener: EngineListener) {
    this.nodeId = nodeId
    this.configuredNodeIds = [nodeId]
    this.#listener = listener
  }

  open(): never {
    return refuse()
  }

  async stop(): Promise<void> {
    this.#listener.ended(undefined)
  }
}

function refuse(): never {
  throw new ClusterError(
    CsError.NOT_SUPPORTED,
    'a component started by an embedded node can use only locks, elections, maps and queues. ' +
      'Make other calls in the process that embeds the node, or use a daemon',
  )
}
