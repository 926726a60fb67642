// Decides whether a node may be restarted, for `health.checkRestart`, `corosync-services --ready` and the status page.
// It accepts only evidence that it has gathered itself. In: a cluster handle. Out: the reasons against a restart.

import { loadedReplicas } from '../coordination/lifecycle/service-replica.js'
import { spaceOf } from '../coordination/replica/disk/service-space.js'
import type { ClusterHandle } from '../core/handle.js'
import { nodesInWords } from '../core/members.js'
import { ConfiguredNodes } from '../core/nodelist/configured-nodes.js'
import type { StopVerdict } from '../health/check/service-findings.js'
import { serverRestartProblems } from '../health/replicas.js'
import { serverStopVerdicts } from '../health/server-checks.js'
import { reasonLines } from '../health/standing.js'
import { findStartProblems } from '../health/start-checks.js'
import { type ListedVoters, probeStop, probeVoters } from '../health/voter-probe.js'
import { completeStatus, whatIsMissing } from '../operations/readiness.js'

export async function findRestartProblems(cluster: ClusterHandle, mayWrite: boolean): Promise<readonly string[]> {
  return (await Promise.all([findStartProblems(cluster), findServiceProblems(cluster, mayWrite)])).flat()
}

/** Judges the stop of one node, for the services of this host's coordination server or else of this process. */
export async function findStopVerdicts(cluster: ClusterHandle, nodeId: number): Promise<readonly StopVerdict[]> {
  const served = await serverStopVerdicts(cluster.context.serverSocket, nodeId)
  if (served !== undefined) return served
  const listed = await listedVoters(cluster)
  const verdicts = Array.from(loadedReplicas(cluster), async ([service, { driver, status }]): Promise<StopVerdict> => {
    if (driver === undefined)
      return { service, majority: 'unknown', reason: status?.notReadyReason ?? 'this node has no replica yet' }
    const verdict = await probeStop(driver, listed, nodeId)
    const space = spaceOf(cluster).services.get(service)
    if (verdict.majority !== 'kept' || !space?.needsRoomOf(nodeId)) return { service, ...verdict }
    return {
      service,
      majority: 'lost',
      reason: `writes would be refused for lack of space on ${nodesInWords(space.fullVoters)}`,
    }
  })
  return Promise.all(verdicts)
}

async function listedVoters(cluster: ClusterHandle): Promise<() => ListedVoters> {
  const configured = await ConfiguredNodes.of(cluster)
  return () => ({
    lists: configured.lists,
    leaving: configured.changing?.leavingVoters() ?? [],
    isFromFile: configured.changing === undefined,
  })
}

async function findServiceProblems(cluster: ClusterHandle, mayWrite: boolean): Promise<readonly string[]> {
  const served = await serverRestartProblems(cluster.context.serverSocket, mayWrite)
  if (served !== undefined) return served
  const missing = whatIsMissing(await completeStatus(cluster))
  if (missing !== undefined) return [missing]
  const listed = await listedVoters(cluster)
  const probes = Array.from(loadedReplicas(cluster), async ([name, { driver }]) => ({
    name,
    notReadyReason: driver && (await probeVoters(driver, listed, mayWrite)),
  }))
  const unconfirmed = reasonLines(await Promise.all(probes))
  // A voter may have stopped after it has confirmed.
  return unconfirmed.length > 0 ? unconfirmed : [whatIsMissing(await completeStatus(cluster)) ?? []].flat()
}
