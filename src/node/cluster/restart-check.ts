// Decides whether a node may be restarted, for `health.checkRestart`, `corosync-services --ready` and the status page.
// It accepts only evidence that it has gathered itself. In: a cluster handle. Out: the reasons against a restart.

import type { ClusterHandle } from '../../connection/core/handle.js'
import { nodesInWords } from '../../connection/core/members.js'
import { ConfiguredNodes } from '../../connection/core/nodelist/configured-nodes.js'
import { spaceOf } from '../../coordination/quota/service-space.js'
import { listReplicas, whyHungWithoutState } from '../../coordination/service/application-replicas.js'
import { loadedReplicas } from '../../coordination/service/service-replica.js'
import { replicaStatus, type ServiceStatus } from '../../coordination/service/service-status.js'
import type { StopVerdict } from '../health/check/service-findings.js'
import { serverRestartProblems } from '../health/replicas.js'
import { serverStopVerdicts } from '../health/server-checks.js'
import { reasonLines } from '../health/standing.js'
import { findStartProblems } from '../health/start-checks.js'
import { type ListedVoters, type ProbedReplica, probeStop, probeVoters } from '../health/voter-probe.js'
import { completeStatus, whatIsMissing } from '../operations/readiness.js'

/** A replica of a service or an application. One that has no driver yet has the reason in its status. */
interface CheckedReplica {
  readonly name: string
  readonly status: ServiceStatus | undefined
  readonly probed: ProbedReplica | undefined
}

/** An application need not run on every listed node, and the services already report a change of the list. */
const NO_LIST = (): ListedVoters => ({ lists: undefined, leaving: [] })

export async function findRestartProblems(cluster: ClusterHandle, mayWrite: boolean): Promise<readonly string[]> {
  const ofApplications = findVoterProblems(async () => checkedApplications(cluster), mayWrite)
  return (
    await Promise.all([findStartProblems(cluster), findServiceProblems(cluster, mayWrite), ofApplications])
  ).flat()
}

/**
 * Judges the stop of one node: for the services of this host's coordination server or else of this process, and for the
 * applications' replicas in this process.
 */
export async function findStopVerdicts(cluster: ClusterHandle, nodeId: number): Promise<readonly StopVerdict[]> {
  const judge = async ({ name: service, status, probed }: CheckedReplica): Promise<StopVerdict> => {
    if (status?.warning !== undefined) {
      // While a voter is down, its data is unknown, and the service makes all other nodes unready.
      const listed = probed?.listed().lists?.voters ?? [nodeId]
      const isVoter = [...listed, ...(probed?.driver.algorithm.voters ?? [])].includes(nodeId)
      return isVoter ? { service, majority: 'lost', reason: status.warning } : { service, majority: 'kept' }
    }
    if (probed === undefined)
      return { service, majority: 'unknown', reason: status?.notReadyReason ?? 'this node has no replica yet' }
    const verdict = await probeStop(probed, nodeId)
    const isUnused = loadedReplicas(cluster).get(service)?.isInUse === false && probed.driver.status.isReady
    if (verdict.majority === 'lost' && isUnused) return { service, ...verdict, isUnused }
    const space = spaceOf(cluster).services.get(service)
    if (verdict.majority !== 'kept' || !space?.needsRoomOf(nodeId)) return { service, ...verdict }
    return {
      service,
      majority: 'lost',
      reason: `writes would be refused for lack of space on ${nodesInWords(space.fullVoters)}`,
    }
  }
  const ofServices = serverStopVerdicts(cluster.context.serverSocket, nodeId).then(
    async served => served ?? Promise.all((await checkedServices(cluster)).map(judge)),
  )
  // A replica that has stopped here is missing already, and cannot probe whether the others can spare another.
  const stopped = listReplicas(cluster).flatMap(({ name: service, hasMajority, open, fault }): StopVerdict[] =>
    hasMajority && open === undefined && nodeId !== cluster.nodeId
      ? [{ service, majority: 'unknown', reason: `on node ${cluster.nodeId}, ${fault}` }]
      : [],
  )
  return (await Promise.all([ofServices, ...checkedApplications(cluster).map(judge), stopped])).flat()
}

async function checkedServices(cluster: ClusterHandle): Promise<readonly CheckedReplica[]> {
  const configured = await ConfiguredNodes.of(cluster)
  const listed = (): ListedVoters => ({
    lists: configured.lists,
    leaving: configured.changing?.leavingVoters() ?? [],
    isFromFile: configured.changing === undefined,
  })
  return Array.from(loadedReplicas(cluster), ([name, { driver, status }]) => ({
    name,
    status,
    probed: driver && { driver, listed },
  }))
}

/** The restart of a replica that has stopped takes nothing away, and is its cure. */
function checkedApplications(cluster: ClusterHandle): readonly CheckedReplica[] {
  return listReplicas(cluster).flatMap(({ name, hasMajority, open, expected, fault }) => {
    if (!hasMajority || open === undefined || whyHungWithoutState(open) !== undefined) return []
    const { driver, registration } = open
    const isHung = fault !== undefined
    // This fails only while the node closes, and the probe then fails too.
    const hungNodes = (): Promise<readonly number[]> => registration.hangNotice.nodes().catch(() => [])
    return {
      name,
      status: replicaStatus(name, driver, expected),
      probed: { driver, listed: NO_LIST, isHung, hungNodes },
    }
  })
}

async function findServiceProblems(cluster: ClusterHandle, mayWrite: boolean): Promise<readonly string[]> {
  const served = await serverRestartProblems(cluster.context.serverSocket, mayWrite)
  if (served !== undefined) return served
  const replicas = async (): Promise<readonly CheckedReplica[]> => {
    // The status may come from a server that has no such check.
    const statuses = await completeStatus(cluster)
    const loaded = await checkedServices(cluster)
    const probedOf = (service: string): ProbedReplica | undefined => loaded.find(({ name }) => name === service)?.probed
    return statuses.map(status => ({ name: status.service, status, probed: probedOf(status.service) }))
  }
  return findVoterProblems(replicas, mayWrite)
}

async function findVoterProblems(
  list: () => Promise<readonly CheckedReplica[]>,
  mayWrite: boolean,
): Promise<readonly string[]> {
  const missingOf = (replicas: readonly CheckedReplica[]): readonly string[] =>
    [whatIsMissing(replicas.flatMap(({ status }) => status ?? [])) ?? []].flat()
  const replicas = await list()
  const missing = missingOf(replicas)
  if (missing.length > 0) return missing
  const probes = replicas.map(async ({ name, status, probed }) => ({
    name,
    notReadyReason: probed && !status?.warning ? await probeVoters(probed, mayWrite) : undefined,
  }))
  const unconfirmed = reasonLines(await Promise.all(probes))
  // A voter may have stopped after it has confirmed.
  return unconfirmed.length > 0 ? unconfirmed : missingOf(await list())
}
