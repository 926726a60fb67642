// `corosync-explain health --without NODE`: whether the other nodes would keep quorum, and all replicated state its
// majority, if one node stopped now. In: a session and a node. Out: findings about that stop, and no others.

import { CsError } from '../../../base/cs-errors.js'
import type { NodelistEntry } from '../explain/listed-nodes.js'
import { ExplainError, type ExplainSession } from '../explain/session.js'
import { uncoveredOf } from './application-findings.js'
import {
  arbiterHosts,
  type ClusterView,
  hasNameOrAddress,
  knownNodes,
  nodesOf,
  readClusterView,
  wordFor,
} from './cluster-view.js'
import { type Finding, type HealthResult, healthResult } from './findings.js'
import { SEE_MEMBERSHIP } from './ring-findings.js'
import { replicaNodes, type ServiceChecks } from './service-findings.js'
import { doubtOfDevice, linkObjections, quorumObjections, whyNoQuorum } from './stop-quorum.js'
import { sortVerdicts, stateObjections, storageObjections, uncoveredObjections } from './stop-state.js'
import { uncheckedText } from './unchecked.js'

/** The services may have waited for a node that has joined since the ring was read. */
const VIEW_AGE_MS = 1000
const KEEP_RUNNING = 'keep it running; corosync-explain health shows whether a fault is the cause'
const CHECK_FAILOVER = 'keep it running, and run corosync-amf check'

export interface Stop {
  readonly session: ExplainSession
  readonly view: ClusterView
  readonly nodeId: number
  /** The members that would remain, and that have answered. */
  readonly others: readonly number[]
}

/** A reason against a stop. Its text continues "without node N, ". */
export type StopObjection = readonly [status: Finding['status'], kind: Finding['kind'], text: string, remedy?: string]

export async function checkStop(
  session: ExplainSession,
  services: ServiceChecks,
  node: number | string,
): Promise<HealthResult> {
  const began = performance.now()
  const nodeId = findNode(await knownNodes(session), node, session.prefix)
  const reading = readClusterView(session).then(view => ({ view, at: performance.now() }))
  const [first, judged] = await Promise.all([reading, services.stopVerdicts(nodeId)])
  const view = performance.now() - first.at > VIEW_AGE_MS ? await readClusterView(session.renewed()) : first.view
  const { quorum, members } = view
  const without = `without ${nodesOf(view, [nodeId])}`
  const usualRemedy = members.includes(nodeId) ? KEEP_RUNNING : 'run corosync-explain health'
  const findingOf = ([status, kind, text, remedy = usualRemedy]: StopObjection): Finding => ({
    status,
    kind,
    nodeIds: [nodeId],
    summary: `${without}, ${text}`,
    remedy,
  })
  if (quorum === undefined || view.forming !== undefined)
    return healthResult([
      findingOf(['unknown', 'ring', 'quorum is unknown, because a new ring is forming', SEE_MEMBERSHIP]),
    ])

  const stop = stopOf(session, view, nodeId)
  const { others } = stop
  const verdicts = sortVerdicts(stop, judged)
  const lack = whyNoQuorum(view, quorum, others)
  const reliesOnDevice = lack === undefined && whyNoQuorum(view, quorum, others, false) !== undefined
  const objections = [...quorumObjections(stop, lack), ...(await stateObjections(stop, verdicts))]
  if (reliesOnDevice && (await arbiterHosts(session, view)).includes(nodeId)) {
    const text = `${nodesOf(view, others)} would lose quorum, because that host also runs corosync-qnetd`
    objections.push(['critical', 'quorum_device', text, 'first move corosync-qnetd to a host outside the cluster'])
  }
  objections.push(...failoverObjections(stop))
  const doubt =
    reliesOnDevice && objections.length === 0 ? await doubtOfDevice(session, view, others, began) : undefined
  if (doubt !== undefined) {
    const text = `quorum would depend on the quorum device, but ${doubt}`
    objections.push(['unknown', 'quorum_device', text, 'keep it running, and run corosync-qdevice-tool -s there'])
  }
  const names = verdicts.applications.map(({ service }) => service)
  const uncovered = await uncoveredOf(session, services.uncovered, names)
  objections.push(...(await uncoveredObjections(stop, uncovered)))

  const hasUnused = verdicts.unused.length > 0
  const kept = [
    `${nodesOf(view, others)} would ${quorum.provider === '' ? 'continue' : 'keep quorum'}`,
    reliesOnDevice ? ' with the vote of the quorum device' : '',
    verdicts.used.length > 0 && !hasUnused ? ', and the coordination services would keep their majority' : '',
    hasUnused ? '; unused coordination services would wait for its return' : '',
    ...names.map(name => `; ${name} would keep its majority`),
  ]
  const report = view.reports.get(nodeId)
  const skipped = [
    reliesOnDevice && report?.hostsArbiter === undefined ? 'whether that host runs corosync-qnetd; ' : '',
    report?.hasFailover ? 'whether its services can stop, and start on a standby; ' : '',
    uncovered.length > 0 ? 'the replicas in other processes; ' : '',
    'other faults (run plain health)',
  ]
  const unchecked = await uncheckedText(session, view, skipped.join(''))
  return healthResult(objections.map(findingOf), `${without}, ${kept.join('')}. ${unchecked}`, uncovered)
}

/**
 * The reasons against a restart of the queried node that only the reports of the hosts show. The voters still confirm a
 * small write beside a full volume or an unwritable folder, and beside a broken link between two other nodes.
 */
export async function hostProblems(session: ExplainSession, hasApplications: boolean): Promise<readonly string[]> {
  const view = await readClusterView(session)
  if (view.quorum === undefined || view.forming !== undefined) return ['a new ring is forming']
  if (view.localNodeId === undefined) return []
  const stop = stopOf(session, view, view.localNodeId)
  const hasState = hasApplications || (await replicaNodes(session)).size > 0
  const objections = [...linkObjections(stop), ...(hasState ? storageObjections(stop) : [])]
  const folder = view.reports.get(stop.nodeId)?.unwritableFolder
  return [
    ...objections.map(([, , text]) => `without ${nodesOf(view, [stop.nodeId])}, ${text}`),
    ...(folder === undefined ? [] : [`this node could not start again, because it cannot write to ${folder}`]),
  ]
}

function stopOf(session: ExplainSession, view: ClusterView, nodeId: number): Stop {
  const others = view.members.filter(member => member !== nodeId && !view.silent.includes(member))
  return { session, view, nodeId, others }
}

function* failoverObjections({ view, nodeId }: Stop): Generator<StopObjection> {
  const report = view.reports.get(nodeId)
  const sole = report?.soleServices ?? []
  if (report?.faults !== undefined && report.file.state !== 'none' && report.soleServices === undefined) {
    const text = 'the services that fail over might stop, because that node did not report them'
    yield ['unknown', 'failover', text, CHECK_FAILOVER]
  }
  if (sole.length > 0) {
    const text = `no node could take over the ${wordFor(sole, 'service', 'services')} ${sole.join(', ')}`
    yield ['critical', 'failover', text, CHECK_FAILOVER]
  }
}

/** A number is an id; other text is a name or an address. */
function findNode(known: readonly NodelistEntry[], node: number | string, prefix: string): number {
  const matches = (entry: NodelistEntry): boolean =>
    typeof node === 'number' ? entry.nodeId === node : hasNameOrAddress(entry, node)
  const [found, second] = known.filter(matches)
  if (found !== undefined && second === undefined) return found.nodeId
  const all = nodesOf(
    { known },
    known.map(({ nodeId }) => nodeId),
  )
  throw new ExplainError(CsError.INVALID_PARAM, `${prefix}'${node}' names ${found ? 'several' : 'none'} of ${all}`)
}
