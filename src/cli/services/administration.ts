// What the listing, backups, upgrades and forced recovery need of a cluster. In: a target. Out: the same operations
// through this host's daemon, or through the calls of a server.

import type { CallClient } from '../../connection/call-protocol/client.js'
import { nodesInWords } from '../../connection/core/members.js'
import { isDaemonAbsent } from '../../connection/daemon-ipc/daemon-access.js'
import type { ForcedRecovery } from '../../coordination/voters/force-quorum.js'
import { SHARED_GROUP_PREFIX } from '../../engine/services/cpg/shared-groups.js'
import type { Cluster } from '../../node/cluster/cluster.js'
import type { BackupInfo, BackupOptions } from '../../node/operations/backup.js'
import type { BackupOmissions } from '../../node/operations/backup-calls.js'
import { untilReady } from '../../node/operations/readiness.js'
import { forceRecovery } from '../../node/operations/services.js'
import { connect } from '../../node/startup/connect.js'
import { readHostReports } from '../../replication/stored-hosts.js'
import { changeOn, nodeStatusOf, targetSettings, withServer } from './admin-connection.js'
import { servicesFailure } from './options.js'
import { overviewOf, overviewOnServer, type SharedOverview } from './overview.js'
import { meansDaemon, NO_SERVER, OTHER_NODE_ADVICE, standaloneSocket, type Target } from './target.js'

export interface RecoveryResult extends Partial<ForcedRecovery> {
  readonly services: readonly string[]
  /** The services that were left out, and cannot commit. */
  readonly blocked?: readonly string[]
}

/** How long a server that has begun to listen may take to start its replicas. */
const START_MS = 30_000

export interface ClusterAdministration extends Pick<Cluster, 'serviceStatus' | 'upgradeStatus' | 'finalizeUpgrade'> {
  /** `maxJobs` limits the lists of each queue. */
  overview(maxJobs?: number): Promise<SharedOverview>
  backup(path: string, options?: BackupOptions): Promise<BackupInfo & Partial<BackupOmissions>>
  forceRecovery(): Promise<RecoveryResult>
}

export async function administer<Result>(
  target: Target | undefined,
  work: (cluster: ClusterAdministration) => Promise<Result>,
): Promise<Result> {
  if (target !== undefined) return withServer(await targetSettings(target), server => work(throughServer(server)))
  const cluster = await connectToDaemon()
  return work(throughDaemon(cluster)).finally(() => cluster.close())
}

export function connectToDaemon(): Promise<Cluster> {
  return connect().catch(error => {
    if (!isDaemonAbsent(error.cause?.errno)) throw error
    const own = standaloneSocket()
    const other = own === undefined ? OTHER_NODE_ADVICE : `use your corosync-node with --server ${own}`
    throw servicesFailure(
      meansDaemon()
        ? `the corosync daemon is not running, or still waits for its address; start it, or ${other}`
        : NO_SERVER,
    )
  })
}

function throughServer(server: CallClient): ClusterAdministration {
  return {
    overview: maxJobs => overviewOnServer(server, maxJobs),
    serviceStatus: async () => (await nodeStatusOf(server)).services,
    upgradeStatus: async () => (await nodeStatusOf(server)).upgrade,
    finalizeUpgrade: async () => (await changeOn<{ services: string[] }>(server, 'cluster.finalizeUpgrade')).services,
    backup: async (path, options) =>
      (await import('../../node/operations/backup-calls.js')).backupByCalls(server, path, options),
    forceRecovery: () => recoverThroughServer(server),
  }
}

function throughDaemon(cluster: Cluster): ClusterAdministration {
  return {
    overview: maxJobs => overviewOf(cluster, maxJobs),
    serviceStatus: () => cluster.serviceStatus(),
    upgradeStatus: () => cluster.upgradeStatus(),
    finalizeUpgrade: () => cluster.finalizeUpgrade(),
    backup: (path, options) => cluster.backup(path, options),
    forceRecovery: () => recoverThroughDaemon(cluster),
  }
}

async function recoverThroughServer(server: CallClient): Promise<RecoveryResult> {
  // Without replicas, the server would find nothing to recover.
  const whyNotStarted = async (): Promise<string | undefined> =>
    (await nodeStatusOf(server)).hasStarted ? undefined : 'the node is starting'
  await untilReady(whyNotStarted, { waitMs: START_MS })
  return changeOn(server, 'cluster.forceRecovery')
}

async function recoverThroughDaemon(cluster: Cluster): Promise<RecoveryResult> {
  // Without a local replica, the recovered state would be lost when this tool exits.
  const keepers = new Map<string, number[]>()
  for (const { group, nodeId } of await cluster.cpg.processes()) {
    if (group.startsWith(SHARED_GROUP_PREFIX)) keepers.set(group, [...(keepers.get(group) ?? []), nodeId])
  }
  for (const [group, nodes] of keepers) {
    if (nodes.includes(cluster.nodeId)) continue
    const words = `no process on this node holds a replica of ${group.slice(SHARED_GROUP_PREFIX.length)}`
    throw servicesFailure(`${words}: run this on ${nodesInWords([...new Set(nodes)])}`)
  }
  if (keepers.size === 0 && [...(await readHostReports(cluster)).values()].some(host => host.hasStoredState))
    throw servicesFailure(
      'no replica is running: start the coordination server first, and repeat this if it still waits',
    )
  return forceRecovery(cluster)
}
