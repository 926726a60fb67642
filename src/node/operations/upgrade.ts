// The feature levels of the coordination services, the versions of the application's replicas, and finalizing an
// upgrade (docs/how-to/upgrade.md). In: a cluster handle. Out: results from the coordination server of this host, and
// from the replicas of this process.

import { ClosedError, ConnectionLostError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import {
  askServerStatus,
  type ServerStatus,
  type UpgradeStatus,
} from '../../coordination/server-connection/server-requests.js'
import { SERVER_IS_DOWN } from '../../coordination/service/server-choice.js'
import { loadedReplicas } from '../../coordination/service/service-replica.js'
import { linesByText } from '../../coordination/service/service-status.js'
import { finalizeOnServer } from '../../coordination/upgrade/finalize.js'
import {
  checkFinalize,
  finalizeRefusal,
  finalizeReplicas,
  type NamedReplica,
  upgradingApplication,
} from '../../replication/finalize.js'
import { applicationReplicas, stoppedReplicas, whyStopped } from '../../replication/registry.js'
import { holdServices, runningServices, servicesLoaded } from './services.js'

/** How long the coordination server may take to report its status. */
const REPLY_MS = 2000

/** Documented in ../cluster/cluster.ts. */
export async function upgradeStatus(cluster: ClusterHandle): Promise<readonly UpgradeStatus[]> {
  const status = await serverStatus(cluster)
  const services = status === undefined ? statusOf(await runningReplicas(cluster)) : (status.upgrade ?? [])
  return [...services, ...statusOf(versionedReplicas(cluster))]
}

function statusOf(replicas: readonly NamedReplica[]): readonly UpgradeStatus[] {
  return replicas.flatMap(([service, replica]) => {
    const state = replica.driver?.algorithm.control?.upgrade
    if (state === undefined) return []
    const { finalizeRefusal: _, ...reported } = state
    return [{ service, ...reported }]
  })
}

/** Documented in ../cluster/cluster.ts. */
export async function finalizeUpgrade(cluster: ClusterHandle): Promise<readonly string[]> {
  const status = await serverStatus(cluster)
  const own = versionedReplicas(cluster)
  if (status !== undefined) {
    await checkFinalize(cluster, own, linesByText)
    return [...(await finalizeOnServer(cluster, status)), ...(await finalizeReplicas(cluster, own, linesByText))]
  }
  await holdServices(cluster, await runningServices(cluster))
  const replicas = [...(await runningReplicas(cluster)), ...own]
  if (replicas.length === 0) throw finalizeRefusal('no coordination service runs on any node')
  return finalizeReplicas(cluster, replicas, linesByText)
}

/** The application's replicas whose state machines declare a version. */
function versionedReplicas(cluster: ClusterHandle): readonly NamedReplica[] {
  const open = [...applicationReplicas(cluster)]
    .filter(([, { machine }]) => machine.declaresVersion)
    .map(([name, { driver }]): NamedReplica => [name, upgradingApplication(() => driver)])
  const stopped = [...stoppedReplicas(cluster)]
    .filter(([, { machine }]) => machine.declaresVersion)
    .map(([name, replica]): NamedReplica => [name, { driver: undefined, blockingReason: whyStopped(replica) }])
  return [...open, ...stopped]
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
