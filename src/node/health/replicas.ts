// Reads the replicas of one node for readiness and metrics. In: the replicas of this process, or the reply of the
// coordination server. Out: one reading for each replica.

import { existsSync } from 'node:fs'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { memoryOf } from '../../connection/core/node-memory.js'
import { spaceOf } from '../../coordination/quota/service-space.js'
import { STATE_BYTES_MAX } from '../../coordination/quota/size-limit.js'
import {
  RESTART_PREVIEW_QUERY,
  RESTART_QUERY,
  USAGE_QUERY,
} from '../../coordination/server-connection/server-frames.js'
import { askServerStatus, queryServer } from '../../coordination/server-connection/server-requests.js'
import { listReplicas, votersNeverSeen } from '../../coordination/service/application-replicas.js'
import { type AnyServiceReplica, loadedReplicas } from '../../coordination/service/service-replica.js'
import {
  type ReplicaExpectations,
  replicaReadiness,
  type ServiceStatus,
} from '../../coordination/service/service-status.js'
import { storageOf } from '../../coordination/storage/service-storage.js'
import { FEATURE_LEVEL } from '../../replication/consensus/feature-rules.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import type { ApplicationReplica } from '../../replication/registry.js'
import { failoverReport } from '../../runtime/observe/availability-reading.js'
import type { IntervalHistogram } from '../../runtime/observe/interval-histogram.js'
import { FULL_VOLUME, type ServiceReport } from '../../runtime/observe/member-report.js'
import {
  type ApplicationReading,
  type Durations,
  type ReplicaReading,
  SERVER_READING,
} from '../../runtime/observe/metrics.js'
import type { Usage } from '../../runtime/observe/usage.js'
import { VOTER_PROBE_MS } from './voter-probe.js'

/** How long the coordination server may take to report its status. */
const REPLY_MS = 2000
export const RESTART_REPLY_MS = VOTER_PROBE_MS + 1000

/** The replicas of the built-in services that this process runs. */
export async function serviceReadings(cluster: ClusterHandle): Promise<readonly ReplicaReading[]> {
  const storage = storageOf(cluster)
  const readings = [...loadedReplicas(cluster)].flatMap(
    ([name, { driver, status, expectations, violations, hasDiverged, isInUse }]): ReplicaReading[] => {
      const halt = hasDiverged && { hasDiverged }
      if (driver === undefined) {
        const diskError = storage.stallOf(name)?.message ?? storage.failureOf(name)
        return status === undefined ? [] : [{ ...readingOfStatus(status), diskError, ...halt }]
      }
      const { stateId, featureLevel } = driver.status
      const level = stateId === undefined ? undefined : { current: featureLevel, supported: FEATURE_LEVEL }
      return [
        {
          ...readingOf(name, driver, expectations),
          ...halt,
          ...(isUnused({ driver, isInUse }) && { isUnused: true }),
          level,
          violations: violations.count,
          size: sizeOf(cluster, name),
        },
      ]
    },
  )
  // `localeCompare` would load the collation tables of ICU.
  return readings.sort((a, b) => (a.name < b.name ? -1 : 1))
}

/** The services of this process, for its node's report to a health check. */
export function serviceReport(cluster: ClusterHandle): ServiceReport {
  const unusedServices = [...loadedReplicas(cluster)].flatMap(([name, replica]) => (isUnused(replica) ? name : []))
  const { faults = [], ...failover } = failoverReport(cluster.context.availabilityReading?.(), cluster.nodeId)
  const replicaFolders = listReplicas(cluster).flatMap(({ open }) => open?.driver.path ?? [])
  const all = isVolumeFull(cluster) ? [...faults, FULL_VOLUME] : faults
  return { ...failover, faults: all, unusedServices, replicaFolders }
}

function isVolumeFull(cluster: ClusterHandle): boolean {
  const { isFull, lacksInodes } = spaceOf(cluster).volume
  return isFull || lacksInodes
}

function isUnused({ driver, isInUse }: Pick<AnyServiceReplica, 'driver' | 'isInUse'>): boolean {
  return driver?.status.stateId !== undefined && !isInUse
}

function sizeOf(cluster: ClusterHandle, service: string): ReplicaReading['size'] {
  const { services, volume } = spaceOf(cluster)
  const space = services.get(service)
  if (space?.stored === undefined) return undefined
  const { stored, refusals, dataLimit, overheadBytes, fullVoters } = space
  const memoryBytes = memoryOf(cluster).bytes
  const volumeBytes = Number.isFinite(volume.capacityBytes) ? volume.dataBytesMax : undefined
  return {
    bytes: stored.bytes + overheadBytes,
    limitBytes: STATE_BYTES_MAX,
    refusedWrites: refusals,
    quotaBytes: dataLimit?.bytes,
    volumeBytes,
    ...(isVolumeFull(cluster) && { isVolumeFull: true }),
    reserveBytes: volume.reserve?.bytes,
    ...(fullVoters.length > 0 && { fullVoters }),
    memoryBytes: Number.isFinite(memoryBytes) ? memoryBytes : undefined,
  }
}

/** The replicas of `replicate` in this process, including those that have failed. */
export function applicationReadings(cluster: ClusterHandle): readonly ReplicaReading[] {
  const readings = listReplicas(cluster).map(({ name, open, expected, fault, difference }): ReplicaReading => {
    const faulty = {
      ...(fault !== undefined && { notReadyReason: fault, isBlocked: true }),
      ...(difference !== undefined && { hasDiverged: true }),
    }
    if (open === undefined) return { name, isDurable: false, ...faulty }
    return {
      ...readingOf(name, open.driver, expected),
      ...faulty,
      application: { ...applicationOf(open, cluster.members), difference },
    }
  })
  return readings.sort((a, b) => (a.name < b.name ? -1 : 1))
}

function applicationOf(replica: ApplicationReplica, ring: readonly number[]): ApplicationReading {
  const { driver, machine } = replica
  const { index, voters = [], members } = driver.algorithm
  const running = [...members.map(({ nodeId }) => nodeId), ...votersNeverSeen(replica)]
  return {
    index,
    voters,
    absentVoters: voters.filter(voter => ring.includes(voter) && !running.includes(voter)),
    snapshotError: machine.calls.snapshotError && 'its snapshot() has failed, and the log has the error',
    applyTimes: durationsOf(machine.calls.applyTimes),
    snapshotTimes: durationsOf(machine.calls.snapshotTimes),
    pendingMs: machine.calls.pending?.ms ?? 0,
  }
}

/** The replicas of the coordination server at this socket. Undefined if no server listens, or it reports no status. */
export async function serverReadings(socket: string | undefined): Promise<readonly ReplicaReading[] | undefined> {
  if (socket === undefined) return undefined
  try {
    const status = await askServerStatus(socket, AbortSignal.timeout(REPLY_MS))
    return typeof status === 'object' ? (status.replicas ?? status.services.map(readingOfStatus)) : undefined
  } catch (error) {
    return [{ name: SERVER_READING, notReadyReason: (error as Error).message, isDurable: false }]
  }
}

/** The usage that the coordination server reports. Undefined if this host has none. Never rejects. */
export async function serverUsage(socket: string | undefined): Promise<Usage | undefined> {
  if (socket === undefined) return undefined
  try {
    const usage = await queryServer<Usage>(socket, USAGE_QUERY, AbortSignal.timeout(REPLY_MS))
    if (usage === undefined)
      return existsSync(socket) ? { problem: 'the coordination server is not running' } : undefined
    return usage === 'unreported' ? { problem: 'the coordination server reports no usage' } : usage
  } catch (error) {
    return { problem: (error as Error).message }
  }
}

/** Undefined if no server listens at this socket, or if it has no such check. Rejects if it does not reply. */
export async function serverRestartProblems(
  socket: string | undefined,
  mayWrite: boolean,
): Promise<readonly string[] | undefined> {
  if (socket === undefined) return undefined
  const query = mayWrite ? RESTART_QUERY : RESTART_PREVIEW_QUERY
  const problems = await queryServer<readonly string[]>(socket, query, AbortSignal.timeout(RESTART_REPLY_MS))
  return problems === 'unreported' ? undefined : problems
}

/** For a host on which no server replies. A server that was stopped has removed its socket; one that died has not. */
export function absentServerReadings(socket: string | undefined): readonly ReplicaReading[] {
  if (socket === undefined || !existsSync(socket)) return []
  const notReadyReason = `cannot connect to ${socket}: restart the coordination server, or remove that file`
  return [{ name: SERVER_READING, notReadyReason, isDurable: false }]
}

function readingOfStatus({ service, notReadyReason, storage }: ServiceStatus): ReplicaReading {
  return { name: service, notReadyReason, isDurable: storage === 'disk' }
}

function readingOf(name: string, driver: ReplicaDriver<unknown>, expected: ReplicaExpectations): ReplicaReading {
  const diskError = expected.failure ?? driver.diskError?.message
  return {
    name,
    ...replicaReadiness(driver, expected),
    isDurable: driver.status.isDurable,
    diskError,
    ...((driver.algorithm.state !== 'active' || driver.algorithm.blockingReason !== undefined) && { isBlocked: true }),
    ...(driver.algorithm.blockingReason?.kind === 'diverged' && { hasDiverged: true }),
    lag: driver.algorithm.lag,
    syncLatency: driver.syncLatency && durationsOf(driver.syncLatency),
    commitLatency: durationsOf(driver.commitLatency),
  }
}

function durationsOf(histogram: IntervalHistogram): Durations {
  return { counts: [...histogram.counts], sumMs: histogram.sumMs }
}
