// Snapshots of several services that are consistent with each other: if they have a write that was submitted after
// another one was acknowledged, they have that other one, too. In: replicas in this process. Out: their snapshots.
//
// Each service has its own log. At time T a marker is submitted to each, and each snapshot is taken at its marker. No
// replica acknowledges a command behind a marker before T + pause (./backup-pause.ts). If all markers are
// committed before then, a write that is submitted after such an acknowledgement is behind its marker, too.
//
// A service that has never had a command gets no marker, because the consensus core treats an unused state specially.
// It must still be unused after the other snapshots were taken.

import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { CsError } from '../../base/cs-errors.js'
import { chunksOf, type SnapshotView } from '../../connection/codecs/snapshot-view.js'
import {
  ClusterError,
  CommandOutdatedError,
  NoQuorumError,
  ResultUnknownError,
  WaitTimeoutError,
} from '../../connection/core/errors.js'
import { relayCommand } from '../../replication/commands.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import type { AnyServiceReplica } from '../service/service-replica.js'
import { BACKUP_PAUSE_MAX_MS, backupMarker } from './backup-pause.js'
import { withHistories } from './saved-histories.js'

const FIRST_PAUSE_MS = 25
/** The number of backup attempts. The pause doubles each time, so the last five use the longest one. */
const ATTEMPTS = 11
/** The part of a pause in which the markers must be committed. The rest allows for clocks that run at other rates. */
const USABLE_PART = 0.9

export interface SnapshotOrigin {
  readonly service: string
  readonly featureLevel: number
  /** The cluster id: when the state was last restored, in microseconds since 1970, or 0. */
  readonly restoredAt: number
}

export interface ServiceSnapshot extends SnapshotOrigin {
  readonly state: SnapshotView
}

/** Receives the snapshots of a backup, one after the other. */
export interface SnapshotSink {
  start(services: readonly string[]): void
  add(origin: SnapshotOrigin, chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<void>
}

/** Yields one chunk in each turn of the event loop, and closes the view after the last. */
export async function* pacedChunks(view: SnapshotView): AsyncGenerator<Uint8Array> {
  for (const chunk of chunksOf(view)) {
    yield chunk
    await nextTurn()
  }
  view.close()
}

export function closeSnapshots(snapshots: readonly ServiceSnapshot[]): void {
  for (const { state } of snapshots) state.close()
}

/**
 * Starts the replicas if necessary. Rejects like `sync` of a replica, and with WaitTimeoutError if commits take longer
 * than the longest pause. The caller must close the snapshots.
 */
export async function snapshotServices(all: ReadonlyMap<string, AnyServiceReplica>): Promise<ServiceSnapshot[]> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const pauseMs = Math.min(FIRST_PAUSE_MS * 2 ** attempt, BACKUP_PAUSE_MAX_MS)
    const running = await Promise.all(Array.from(all, ([service, replica]) => syncService({ service, replica })))
    const snapshots = await snapshotsAtMarkers(running, pauseMs)
    if (snapshots !== undefined) return snapshots
    // Let the delayed commands run first. The jitter separates two concurrent backups.
    await sleep(pauseMs * (1 + Math.random()))
  }
  const reason = `in ${ATTEMPTS} attempts, the services did not all commit a command within ${BACKUP_PAUSE_MAX_MS} ms`
  throw new WaitTimeoutError(`no consistent backup was taken: ${reason}; reduce the load and try again`)
}

interface RunningService {
  readonly service: string
  readonly replica: AnyServiceReplica
  readonly driver: ReplicaDriver<unknown>
}

async function syncService({ service, replica }: Omit<RunningService, 'driver'>): Promise<RunningService> {
  try {
    if (!isProvablyUnused(replica)) await replica.sync()
  } catch (error) {
    if (!(error instanceof NoQuorumError)) throw error
    throw new NoQuorumError(0, 0, `the service '${service}' cannot be backed up: ${error.reason}`)
  }
  return { service, replica, driver: runningDriver(service, replica) }
}

/**
 * True if the service is certain to be unused although it has no quorum: with two voters, every commit needs this node.
 * The surviving node can therefore back up the services that follow the cluster's quorum while the unused ones wait for
 * a majority.
 */
function isProvablyUnused({ driver, self }: AnyServiceReplica): boolean {
  const { state, index, voters = [] } = driver?.algorithm ?? {}
  return state === 'readonly' && index === 0 && voters.length === 2 && voters.includes(self.nodeId)
}

function runningDriver(service: string, { driver }: AnyServiceReplica): ReplicaDriver<unknown> {
  if (driver === undefined) {
    throw new ClusterError(CsError.TRY_AGAIN, `the service '${service}' restarted during the backup; try again`)
  }
  return driver
}

/**
 * Submits the backup markers and takes the snapshots. Resolves with undefined if the pause was too short, a membership
 * change interrupted a marker, or an unused service received a command.
 */
async function snapshotsAtMarkers(
  running: readonly RunningService[],
  pauseMs: number,
): Promise<ServiceSnapshot[] | undefined> {
  const isUnused = ({ driver }: RunningService): boolean => driver.algorithm.index === 0
  const [unused, used] = [running.filter(isUnused), running.filter(each => !isUnused(each))]
  const deadline = performance.now() + pauseMs * USABLE_PART
  try {
    await Promise.all(used.map(({ driver }) => relayCommand(driver, backupMarker(pauseMs))))
  } catch (error) {
    if (error instanceof ResultUnknownError || error instanceof CommandOutdatedError) return undefined
    throw error
  }
  // rule: late-marker-repeats-backup
  const isLate = used.length > 0 && performance.now() > deadline
  if (isLate || running.some(({ replica, driver }) => replica.driver !== driver)) return undefined
  // All states are still at their markers, and stay there until this synchronous call returns.
  const snapshots = running.map(({ service, replica, driver }) => {
    const { featureLevel, restoredAt } = driver.status
    const state = withHistories(replica.openBackup(), featureLevel, driver.algorithm.control?.histories ?? [])
    return { service, featureLevel, restoredAt, state }
  })
  const synced = await Promise.all(unused.map(syncService)).catch(error => {
    closeSnapshots(snapshots)
    throw error
  })
  // rule: unused-service-stays-unused
  const areUnused = synced.every(isUnused)
  if (areUnused) return snapshots
  closeSnapshots(snapshots)
  return undefined
}
