// Whether all replicated state would keep a working majority after a stop. In: the verdicts of the local replicas, and
// the view of the cluster. Out: objections to the stop.

import { linesByText } from '../../../coordination/service/service-status.js'
import { nodesOfReplicas, type UncoveredReplica } from '../../../replication/uncovered.js'
import { REPLICA_PREFIX } from '../../../runtime/observe/metrics.js'
import { type ClusterView, nodesOf } from './cluster-view.js'
import { isOfServer, nodesWithState, replicaNodes, type StopVerdict } from './service-findings.js'
import type { Stop, StopObjection } from './stop.js'

export interface SortedVerdicts {
  readonly used: readonly StopVerdict[]
  readonly unused: readonly StopVerdict[]
  readonly applications: readonly StopVerdict[]
}

export function sortVerdicts({ view, nodeId }: Stop, verdicts: readonly StopVerdict[]): SortedVerdicts {
  const applications = verdicts.filter(({ service }) => service.startsWith(REPLICA_PREFIX))
  const unused = verdicts.filter(verdict => isUnusedEverywhere(view, verdict, nodeId))
  const used = verdicts.filter(verdict => !applications.includes(verdict) && !unused.includes(verdict))
  return { used, unused, applications }
}

export async function stateObjections(
  stop: Stop,
  { used, unused, applications }: SortedVerdicts,
): Promise<StopObjection[]> {
  const { session, view } = stop
  const found: StopObjection[] = []
  const replicas = await replicaNodes(session)
  const lines = (majority: StopVerdict['majority']): string =>
    linesByText(used.filter(one => one.majority === majority).map(one => [one.service, one.reason ?? ''])).join('; ')
  const [lost, undecided] = [lines('lost'), lines('unknown')]
  if (lost !== '')
    found.push(['critical', 'services', `the coordination services would lack a working majority: ${lost}`])
  for (const { service, majority, reason } of applications) {
    if (majority === 'lost') found.push(['critical', 'replicas', `${service} would lack a working majority: ${reason}`])
    if (majority === 'unknown') found.push(['unknown', 'replicas', `the majority of ${service} is unknown: ${reason}`])
  }
  if (replicas.size > 0 || applications.length > 0) found.push(...storageObjections(stop))
  const isUnknown = 'the majority of the coordination services is unknown'
  if (undecided !== '') found.push(['unknown', 'services', `${isUnknown}: ${undecided}`])
  const judged = [...used, ...unused].map(({ service }) => service)
  const unjudged = [...replicas].find(([name]) => !judged.includes(name))
  if (unjudged !== undefined) {
    const remedy = `run this check beside one; the replicas are on ${nodesOf(view, unjudged[1])}`
    found.push(['unknown', 'services', `${isUnknown}, because no coordination server answers on this host`, remedy])
  }
  if (![...replicas.keys(), ...judged].some(isOfServer) && (await nodesWithState(session)).length > 0)
    found.push(['critical', 'services', 'the coordination services would be down, as now'])
  return found
}

export function* storageObjections({ view, nodeId, others }: Stop): Generator<StopObjection> {
  const isFull = (id: number): boolean => view.reports.get(id)?.faults?.some(({ kind }) => kind === 'storage') === true
  const unusable: readonly [string, (id: number) => boolean][] = [
    ['its files cannot be written', id => view.reports.get(id)?.unwritableFolder !== undefined],
    // The stop of a node without room takes no room away.
    ['the volume is full or nearly so', id => isFull(id) && !isFull(nodeId)],
  ]
  const needed = neededAmong(view, others, id => unusable.some(([, test]) => test(id)))
  for (const [fault, test] of unusable) {
    if (needed.some(test))
      yield [
        'critical',
        'storage',
        `the replicated state would need ${nodesOf(view, needed.filter(test))}, where ${fault}`,
      ]
  }
}

/** For the replicas in other processes. Their voters are unknown here; by default, they are those of the node list. */
export async function uncoveredObjections(
  { session, view, nodeId, others }: Stop,
  uncovered: readonly UncoveredReplica[],
): Promise<StopObjection[]> {
  if (uncovered.length === 0) return []
  const holders = nodesOfReplicas(await session.cpg.processes())
  const voters = view.known.filter(({ isVoter }) => isVoter).length
  return uncovered.flatMap(({ name }): StopObjection[] => {
    const nodeIds = holders.get(name)
    if (!nodeIds?.has(nodeId) || 2 * others.filter(other => nodeIds.has(other)).length > voters) return []
    const text = `${REPLICA_PREFIX}${name} may lose its majority, because it runs only on ${nodesOf(view, [...nodeIds])}`
    return [['unknown', 'replicas', text, 'run this check in a process that holds that replica']]
  })
}

/** Each node knows only its own clients. Those of the stopping node count if it reports them. */
function isUnusedEverywhere(view: ClusterView, { service, isUnused }: StopVerdict, stopping: number): boolean {
  const hasNoClient = (nodeId: number): boolean =>
    view.reports.get(nodeId)?.unusedServices?.includes(service) ?? nodeId === stopping
  return isUnused === true && view.members.every(hasNoClient)
}

/** The remaining voters that cannot write, unless the others are a majority. A stop causes an election. */
function neededAmong(
  { known }: ClusterView,
  others: readonly number[],
  cannotWrite: (nodeId: number) => boolean,
): readonly number[] {
  const voters = known.filter(({ isVoter }) => isVoter).map(({ nodeId }) => nodeId)
  const remaining = others.filter(nodeId => voters.includes(nodeId))
  const unusable = remaining.filter(cannotWrite)
  return 2 * (remaining.length - unusable.length) > voters.length ? [] : unusable
}
