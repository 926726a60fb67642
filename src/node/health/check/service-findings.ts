// The findings about the coordination services. In: the checks of the queried node, the process groups, and the
// members' reports. Out: findings. It starts no service, and opens no replica.

import { REPLICATED_SERVICES, traitsOf } from '../../../base/service-traits.js'
import { HOST_REPORTS_KEY, parseHostReports } from '../../../base/wire/host-report.js'
import { FENCING_CHOICE } from '../../../engine/config/amf/fencing-declaration.js'
import { SHARED_GROUP_PREFIX } from '../../../engine/services/cpg/shared-groups.js'
import type { UncoveredReplica } from '../../../replication/uncovered.js'
import type { ExplainSession } from '../explain/session.js'
import type { ApplicationProblems } from './application-findings.js'
import { type ClusterView, nodesByText, nodesOf, wordFor } from './cluster-view.js'
import type { Finding } from './findings.js'

/** Whether one service would keep its majority if a node stopped. */
export interface StopVerdict {
  readonly service: string
  readonly majority: 'kept' | 'lost' | 'unknown'
  /** Set unless the majority is kept. */
  readonly reason?: string | undefined
  /** Set if the majority is lost, but the service has never had a command, nor a client on the queried node. */
  readonly isUnused?: boolean
}

export interface ServiceProblems {
  /** Why `corosync-services --ready` would fail on this node, or why a replica is not ready. */
  readonly problems: readonly string[]
  /** The replicas of `replicate` in the queried process. */
  readonly applications?: ApplicationProblems
  /** The unused services that need a forced recovery. */
  readonly warnings?: readonly string[]
  /** Limits on the stored data that are nearly reached. */
  readonly shortages: readonly string[]
  /** True if a service of this node commits nothing. */
  readonly isBlocked: boolean
  /** False if the queried node has no replica that it could ask, as beside a daemon without a coordination server. */
  readonly isProbed: boolean
  /** As in a member's report, for an embedded node. */
  readonly lacksFencing?: boolean
}

/** The checks that the queried node can run on its replicas. Only `uncovered` may reject. */
export interface ServiceChecks {
  state(): Promise<ServiceProblems>
  /** Omits the services that it cannot judge. */
  stopVerdicts(nodeId: number): Promise<readonly StopVerdict[]>
  /** The replicas of `replicate` that these checks leave out. By default, all. */
  readonly uncovered?: (() => Promise<readonly UncoveredReplica[]>) | undefined
}

export const SEE_SERVICES = 'check the server on the nodes that it names: its process, log and disk'

/** The nodes with a replica, for each service that has one. Call it only while a ring works. */
export async function replicaNodes({ cpg }: ExplainSession): Promise<ReadonlyMap<string, readonly number[]>> {
  const processes = await cpg.processes()
  const nodesOfService = (name: string): readonly number[] => [
    ...new Set(processes.filter(({ group }) => group === `${SHARED_GROUP_PREFIX}${name}`).map(({ nodeId }) => nodeId)),
  ]
  return new Map(
    REPLICATED_SERVICES.map(name => [name, nodesOfService(name)] as const).filter(([, ids]) => ids.length > 0),
  )
}

/** An availability agent keeps its own replica after the coordination server of its host has stopped. */
export function isOfServer(service: string): boolean {
  return traitsOf(service).kind !== 'availability'
}

/** The members whose hosts have stored a state of the coordination services. */
export async function nodesWithState({ stats }: ExplainSession): Promise<readonly number[]> {
  const reports = parseHostReports(String((await stats.get(HOST_REPORTS_KEY))?.value ?? ''))
  return [...reports].filter(([, { hasStoredState }]) => hasStoredState).map(([nodeId]) => nodeId)
}

/** For a ring without a server's replica. Servers that were stopped cleanly leave only their stored state behind. */
export async function stoppedServiceFindings(session: ExplainSession, view: ClusterView): Promise<Finding[]> {
  const nodeIds = await nodesWithState(session)
  if (nodeIds.length === 0) return []
  const summary = `no coordination server runs, although there is a stored state on ${nodesOf(view, nodeIds)}`
  const remedy = 'start corosync-services there'
  return [{ status: 'critical', kind: 'services', nodeIds, summary, remedy }]
}

export function serviceFindings(
  view: ClusterView,
  { problems, warnings = [], shortages, isBlocked: wasBlocked }: ServiceProblems,
  replicas: ReadonlyMap<string, readonly number[]>,
): Finding[] {
  const kind = 'services'
  // The services may have been probed before the ring lost its majority.
  const voters = view.listed.filter(({ isVoter }) => isVoter)
  const absent = voters.filter(({ nodeId }) => !view.members.includes(nodeId))
  const isBlocked = wasBlocked || (view.quorum?.provider === '' && 2 * absent.length > voters.length)
  const state = isBlocked ? 'are unavailable on this node' : 'are not ready'
  const own = problems.map(
    (problem): Finding => ({
      status: isBlocked ? 'critical' : 'warning',
      kind,
      nodeIds: [],
      summary: `the coordination services ${state}: ${problem}`,
      remedy: SEE_SERVICES,
    }),
  )
  const remedy = 'make more room or delete data, because writes are refused at the limit'
  own.push(
    ...shortages.map((summary): Finding => ({ status: 'warning', kind: 'storage', nodeIds: [], summary, remedy })),
  )
  // The report of the queried node would repeat its problems, and all servers know of the same shortages.
  const told = new Set(shortages)
  const reported = [...view.reports]
    .filter(([nodeId]) => nodeId !== view.localNodeId || own.length === 0)
    .flatMap(([nodeId, report]) =>
      (report.problems ?? []).filter(text => !told.has(text)).map(text => [nodeId, text] as const),
    )
  const others = [...nodesByText(reported)].map(
    ([text, nodeIds]): Finding => ({
      status: 'warning',
      kind,
      nodeIds,
      summary: `on ${nodesOf(view, nodeIds)}: ${text}`,
      remedy: 'check the server there: its process, log and disk',
    }),
  )
  const late = [...view.reports].filter(([, report]) => report.problems === undefined).map(([nodeId]) => nodeId)
  const summary = `${nodesOf(view, late)} did not inspect its host in time; its main thread may be busy`
  const unknown: Finding[] =
    late.length === 0 ? [] : [{ status: 'unknown', kind, nodeIds: late, summary, remedy: 'read the log there' }]
  const unwritable = [...view.reports].flatMap(([nodeId, { unwritableFolder: folder }]): Finding[] => {
    const summary = `${nodesOf(view, [nodeId])} cannot write to ${folder}, so it would fail in the next election`
    const remedy = 'check the mount, owner, mode and attributes of that path'
    return folder === undefined ? [] : [{ status: 'warning', kind: 'storage', nodeIds: [nodeId], summary, remedy }]
  })
  const unused = warnings.map(
    (summary): Finding => ({ status: 'warning', kind, nodeIds: [], summary, remedy: 'force a recovery' }),
  )
  const named = others.flatMap(({ nodeIds }) => nodeIds)
  return [
    ...own,
    ...unused,
    ...others,
    ...unwritable,
    ...withoutReplica(view, [...replicas.values()].flat(), named),
    ...unknown,
  ]
}

export function fencingFindings({ reports }: ClusterView, own: ServiceProblems): Finding[] {
  if (![own, ...reports.values()].some(({ lacksFencing }) => lacksFencing === true)) return []
  const summary = 'the availability manager has nodes without fencing, which corosync-amf check names'
  return [{ status: 'warning', kind: 'fencing', nodeIds: [], summary, remedy: `${FENCING_CHOICE}, and load it` }]
}

/** A server that was stopped cleanly leaves no trace on its host, except that its replicas are missing. */
function withoutReplica(view: ClusterView, holders: readonly number[], named: readonly number[]): Finding[] {
  const voters = view.listed.filter(({ isVoter }) => isVoter).map(({ nodeId }) => nodeId)
  const lacking = voters.filter(nodeId => view.members.includes(nodeId) && !holders.includes(nodeId))
  const nodeIds = lacking.filter(nodeId => !named.includes(nodeId))
  if (holders.length === 0 || nodeIds.length === 0) return []
  const summary = `${nodesOf(view, nodeIds)} ${wordFor(nodeIds, 'has', 'have')} no replica of the coordination services`
  const isDown = 2 * lacking.length > voters.length && holders.every(nodeId => named.includes(nodeId))
  const remedy = 'start the coordination server there'
  if (isDown) return [{ status: 'critical', kind: 'services', nodeIds, summary: `${summary}, so calls fail`, remedy }]
  return [{ status: 'warning', kind: 'services', nodeIds, summary, remedy }]
}
