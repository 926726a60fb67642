// Decides whether a node may be restarted, for `health.checkRestart`, `corosync-services --ready` and the status page.
// It accepts only evidence that it has gathered itself. In: a cluster handle. Out: the reasons against a restart.

import { loadedReplicas } from '../coordination/lifecycle/service-replica.js'
import type { ClusterHandle } from '../core/handle.js'
import { ConfiguredNodes } from '../core/nodelist/configured-nodes.js'
import { serverRestartProblems } from '../health/replicas.js'
import { reasonLines } from '../health/standing.js'
import { findStartProblems } from '../health/start-checks.js'
import { type ListedVoters, probeVoters } from '../health/voter-probe.js'
import { completeStatus, whatIsMissing } from '../operations/readiness.js'

export async function findRestartProblems(cluster: ClusterHandle, mayWrite: boolean): Promise<readonly string[]> {
  return (await Promise.all([findStartProblems(cluster), findServiceProblems(cluster, mayWrite)])).flat()
}

async function findServiceProblems(cluster: ClusterHandle, mayWrite: boolean): Promise<readonly string[]> {
  const served = await serverRestartProblems(cluster.context.serverSocket, mayWrite)
  if (served !== undefined) return served
  const missing = whatIsMissing(await completeStatus(cluster))
  if (missing !== undefined) return [missing]
  const configured = await ConfiguredNodes.of(cluster)
  const listed = (): ListedVoters => ({
    lists: configured.lists,
    leaving: configured.changing?.leavingVoters() ?? [],
    isFromFile: configured.changing === undefined,
  })
  const probes = Array.from(loadedReplicas(cluster), async ([name, { driver }]) => ({
    name,
    notReadyReason: driver && (await probeVoters(driver, listed, mayWrite)),
  }))
  const unconfirmed = reasonLines(await Promise.all(probes))
  // A voter may have stopped after it has confirmed.
  return unconfirmed.length > 0 ? unconfirmed : [whatIsMissing(await completeStatus(cluster)) ?? []].flat()
}
