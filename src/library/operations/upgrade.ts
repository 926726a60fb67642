// The feature levels of the coordination services, and finalizing an upgrade (docs/how-to/upgrade.md). In: a cluster
// handle. Out: results from the coordination server of this host, or from the replicas of this process.

import { finalizeOnServer, finalizeReplicas, type NamedReplica } from '../coordination/lifecycle/finalize.js'
import { SERVER_IS_DOWN } from '../coordination/lifecycle/server-choice.js'
import { loadedReplicas } from '../coordination/lifecycle/service-replica.js'
import {
  askServerStatus,
  type ServerStatus,
  type UpgradeStatus,
} from '../coordination/server-connection/server-requests.js'
import { ClosedError, ConnectionLostError } from '../core/errors.js'
import type { ClusterHandle } from '../core/handle.js'
import { holdServices, runningServices, servicesLoaded } from './services.js'

/** How long the coordination server may take to report its status. */
const REPLY_MS = 2000

/** Documented in ../cluster/cluster.ts. */
export async function upgradeStatus(cluster: ClusterHandle): Promise<readonly UpgradeStatus[]> {
  const status = await serverStatus(cluster)
  if (status !== undefined) return status.upgrade ?? []
  return (await runningReplicas(cluster)).flatMap(([service, replica]) => {
    const state = replica.driver?.algorithm.control?.upgrade
    if (state === undefined) return []
    const { finalizeRefusal: _, ...reported } = state
    return [{ service, ...reported }]
  })
}

/** Documented in ../cluster/cluster.ts. */
export async function finalizeUpgrade(cluster: ClusterHandle): Promise<readonly string[]> {
  const status = await serverStatus(cluster)
  if (status !== undefined) return finalizeOnServer(cluster, status)
  await holdServices(cluster, await runningServices(cluster))
  return finalizeReplicas(cluster, await runningReplicas(cluster))
}

/** Resolves with undefined if this host has no coordination server. */
async function serverStatus({ context }: ClusterHandle): Promise<Partial<ServerStatus> | undefined> {
  if (context.departure.isClosed) throw new ClosedError('the cluster')
  if (context.serverSocket === undefined) return undefined
  const status = await askServerStatus(context.serverSocket, AbortSignal.timeout(REPLY_MS))
  if (status === undefined && context.awaitsServer) throw new ConnectionLostError(SERVER_IS_DOWN)
  return status === 'unreported' ? {} : status
}

async function runningReplicas(cluster: ClusterHandle): Promise<readonly NamedReplica[]> {
  await servicesLoaded(cluster)
  const running = [...loadedReplicas(cluster)].filter(([, replica]) => replica.status !== undefined)
  return running.sort(([a], [b]) => (a < b ? -1 : 1))
}
