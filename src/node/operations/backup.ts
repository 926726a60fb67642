// `backup` of a cluster. In: a running cluster and a path. Out: one file (../backup/file.ts). This module finds the
// services and their replicas, which are in this process or in the coordination server. backup-replicas.ts adds those
// of applications.

import { CsError } from '../../base/cs-errors.js'
import { ClusterError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { checkBoolean } from '../../connection/core/validation/arguments.js'
import { checkOptions } from '../../connection/core/validation/options.js'
import { snapshotsFromServer } from '../../coordination/server/server-backup.js'
import { askServerStatus } from '../../coordination/server-connection/server-requests.js'
import { type AnyServiceReplica, loadedReplicas } from '../../coordination/service/service-replica.js'
import {
  closeSnapshots,
  pacedChunks,
  type ServiceSnapshot,
  type SnapshotSink,
  snapshotServices,
} from '../../coordination/snapshots/backup-snapshots.js'
import { snapshotDiverged } from '../../coordination/snapshots/diverged-snapshots.js'
import { clock } from '../../coordination/time/clock.js'
import { isServiceConfigured } from '../../coordination/voters/service-voters.js'
import { readHostReports } from '../../replication/stored-hosts.js'
import { uncoveredLine } from '../../replication/uncovered.js'
import { type BackupInfo, writeBackupFile } from '../backup/file.js'
import { checkBackupPath } from '../backup/file-system.js'
import { NO_REPLICAS, snapshotReplicas } from './backup-replicas.js'
import { runningServices, SERVICE_NAMES, serviceReplica } from './services.js'

export type { BackupInfo }

/** The options of `cluster.backup()`. */
export interface BackupOptions {
  /** Writes only this node's memory-only services that have diverged from the other nodes. It needs no majority. */
  readonly diverged?: boolean
}

const STATUS_REPLY_MS = 10_000

/** See `backup` of `Cluster`. */
export async function takeBackup(
  cluster: ClusterHandle,
  path: string,
  options: BackupOptions = {},
): Promise<BackupInfo> {
  checkBackupPath(path)
  checkOptions(options, { diverged: checkBoolean }, 'backup', { isStrict: true })
  const isDiverged = options.diverged === true
  let replicas = NO_REPLICAS
  const info = await writeBackupFile(path, async sink => {
    if (!isDiverged) replicas = await snapshotReplicas(cluster)
    const { snapshots } = replicas
    const takenAt = await addServices(cluster, isDiverged, snapshots.length > 0, {
      start: names => sink.start([...names, ...snapshots.map(({ service }) => service)]),
      add: sink.add,
    })
    for (const snapshot of snapshots) await sink.add(snapshot, pacedChunks(snapshot.state))
    return takenAt
  }).finally(() => closeSnapshots(replicas.snapshots))
  const { uncovered } = replicas
  for (const each of uncovered) cluster.context.log('warning', `In the backup ${path}, ${uncoveredLine(each)}.`)
  return { ...info, uncovered }
}

/** Resolves with the time of the snapshots. */
async function addServices(
  cluster: ClusterHandle,
  isDiverged: boolean,
  hasReplicas: boolean,
  sink: SnapshotSink,
): Promise<number> {
  const { serverSocket } = cluster.context
  const all = await (isDiverged ? divergedOnServer(serverSocket) : configuredServices(cluster))
  const asksServer = serverSocket !== undefined && all.length > 0
  if (asksServer && (await snapshotsFromServer(serverSocket, all, sink, isDiverged))) return clock()
  const snapshots = isDiverged
    ? snapshotDiverged(loadedReplicas(cluster))
    : await snapshotsOf(cluster, all, hasReplicas)
  const takenAt = clock()
  try {
    sink.start(snapshots.map(({ service }) => service))
    for (const snapshot of snapshots) await sink.add(snapshot, pacedChunks(snapshot.state))
  } finally {
    closeSnapshots(snapshots)
  }
  return takenAt
}

async function divergedOnServer(socket: string | undefined): Promise<readonly string[]> {
  const status = socket && (await askServerStatus(socket, AbortSignal.timeout(STATUS_REPLY_MS)))
  const replicas = typeof status === 'object' ? (status.replicas ?? []) : []
  return replicas.filter(({ hasDiverged }) => hasDiverged).map(({ name }) => name)
}

export async function configuredServices(cluster: ClusterHandle): Promise<readonly string[]> {
  const all: string[] = []
  for (const name of SERVICE_NAMES) if (await isServiceConfigured(cluster, name)) all.push(name)
  return all
}

async function snapshotsOf(
  cluster: ClusterHandle,
  all: readonly string[],
  hasReplicas: boolean,
): Promise<readonly ServiceSnapshot[]> {
  if (cluster.engine !== 'daemon') return snapshotServices(await replicasNamed(cluster, all))
  const running = await runningServices(cluster)
  if (running.length > 0) return snapshotsOfUsed(cluster, all, running)
  // The services of a stopped server must not be restored as empty.
  if (hasReplicas && ![...(await readHostReports(cluster)).values()].some(host => host.hasStoredState)) return []
  const reason = 'no coordination server is running, and no client holds a replica of a service'
  throw new ClusterError(CsError.NOT_EXIST, `there is no state to back up: ${reason}`)
}

/**
 * Without a coordination server, clients of a daemon hold replicas only of the services that they use. Unused services
 * could not start, so the backup covers only those that are running.
 */
async function snapshotsOfUsed(
  cluster: ClusterHandle,
  all: readonly string[],
  running: readonly string[],
): Promise<readonly ServiceSnapshot[]> {
  for (let wanted = running; ; ) {
    const replicas = await replicasNamed(cluster, wanted)
    const snapshots = await snapshotServices(replicas)
    // A service may have started meanwhile. Servers with directories hold all services, but may still be loading some.
    const isDurable = [...replicas.values()].some(({ driver }) => driver?.status.isDurable)
    let missing: readonly string[] | undefined
    try {
      missing = (isDurable ? all : await runningServices(cluster)).filter(service => !replicas.has(service))
    } finally {
      if (missing?.length !== 0) closeSnapshots(snapshots)
    }
    if (missing.length === 0) return snapshots
    wanted = [...wanted, ...missing]
  }
}

export async function replicasNamed(
  cluster: ClusterHandle,
  names: readonly string[],
): Promise<Map<string, AnyServiceReplica>> {
  return new Map(await Promise.all(names.map(async name => [name, (await serviceReplica(cluster, name))!] as const)))
}
