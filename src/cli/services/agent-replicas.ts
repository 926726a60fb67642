// The replicas that the availability agent holds. It keeps the manager's state on disk, and that of all other services
// until a coordination server with the same folder starts. In: the agent's connection to the daemon. Out: replicas.

import { setTimeout as pause } from 'node:timers/promises'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { askServerStatus } from '../../coordination/server-connection/server-requests.js'
import { holdServicesOnVoter, SERVICE_NAMES, serviceReplica } from '../../node/operations/services.js'
import { hasDaemonAgent, nodeFolderOf, useNodeFolder } from './state-directory.js'

const MANAGER = 'amf'
const POLL_MS = 500

/** Resolves once it is decided where the availability manager's state is stored. Call it before using any service. */
export async function holdAgentReplicas(cluster: ClusterHandle): Promise<void> {
  const { context } = cluster
  const socket = context.serverSocket
  const folder = await nodeFolderOf(cluster)
  const askServer = async (): Promise<'absent' | 'successor' | 'other'> => {
    // A server that replies late is still running.
    const status =
      socket && (await askServerStatus(socket, AbortSignal.timeout(POLL_MS)).catch(() => 'unreported' as const))
    if (!status) return 'absent'
    if (status === 'unreported' || status.folder !== folder) return 'other'
    // With memory-only storage, the server must first receive the state from the agent.
    return folder === undefined && status.services.some(({ storage }) => storage === 'unknown') ? 'other' : 'successor'
  }
  const server = await askServer()
  // If a coordination server runs and the daemon did not start this agent, the agent is an ordinary client of that
  // server.
  if (server !== 'absent' && !(await hasDaemonAgent(cluster))) return
  context.serverSocket = undefined
  // If the folder cannot be used, each replica logs that and tries again.
  await useNodeFolder(cluster, folder)
  if (server === 'successor') return

  const others = SERVICE_NAMES.filter(name => name !== MANAGER)
  const holdUntilServed = async (): Promise<void> => {
    await holdServicesOnVoter(cluster, others)
    do await pause(POLL_MS, undefined, { ref: false })
    while (!context.departure.isClosed && (await askServer()) !== 'successor')
    if (context.departure.isClosed) return
    context.log('notice', 'The coordination server takes over the shared state of this node from the agent.')
    await Promise.all(others.map(async name => (await serviceReplica(cluster, name))?.stop()))
  }
  holdUntilServed().catch(({ message }: Error) => context.log('error', `Cannot hold the shared state: ${message}.`))
}
