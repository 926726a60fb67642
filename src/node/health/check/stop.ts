// `corosync-explain health --without NODE`: whether the other nodes would keep quorum, and all replicated state its
// majority, if one node stopped now. In: a session and a node. Out: findings about that stop, and no others.

import { setTimeout as pause } from 'node:timers/promises'
import { CsError } from '../../../base/cs-errors.js'
import { linesByText } from '../../../coordination/service/service-status.js'
import { nodesOfReplicas } from '../../../replication/uncovered.js'
import type { MemberReport } from '../../../runtime/observe/member-report.js'
import { REPLICA_PREFIX } from '../../../runtime/observe/metrics.js'
import { ringStallText } from '../../../runtime/observe/ring-stall.js'
import type { NodelistEntry } from '../explain/listed-nodes.js'
import type { PartitionFacts } from '../explain/quorum.js'
import { ExplainError, type ExplainSession } from '../explain/session.js'
import { uncoveredOf } from './application-findings.js'
import {
  arbiterHosts,
  type ClusterView,
  hasNameOrAddress,
  inCrashLoop,
  knownNodes,
  nodesOf,
  readClusterView,
  unheardBy,
  withoutArbiter,
  wordFor,
} from './cluster-view.js'
import { type Finding, type HealthResult, healthResult } from './findings.js'
import { SEE_MEMBERSHIP } from './ring-findings.js'
import { isOfServer, nodesWithState, replicaNodes, type ServiceChecks, type StopVerdict } from './service-findings.js'
import { uncheckedText } from './unchecked.js'

const VOTE_SETTINGS = /^quorum\.(provider|two_node|auto_tie_breaker|auto_tie_breaker_node|device\.votes)$/
/** The services may have waited for a node that has joined since the ring was read. */
const VIEW_AGE_MS = 1000
const KEEP_RUNNING = 'keep it running; corosync-explain health shows whether a fault is the cause'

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
  const applications = judged.filter(({ service }) => service.startsWith(REPLICA_PREFIX))
  const unused = judged.filter(verdict => isUnusedEverywhere(view, verdict, nodeId))
  const verdicts = judged.filter(verdict => !applications.includes(verdict) && !unused.includes(verdict))
  const { quorum, members, silent, stallMs } = view
  const without = `without ${nodesOf(view, [nodeId])}`
  const finding = (status: Finding['status'], kind: Finding['kind'], text: string, remedy: string): Finding => ({
    status,
    kind,
    nodeIds: [nodeId],
    summary: `${without}, ${text}`,
    remedy: remedy === KEEP_RUNNING && !members.includes(nodeId) ? 'run corosync-explain health' : remedy,
  })
  if (quorum === undefined || view.forming !== undefined) {
    return healthResult([
      finding('unknown', 'ring', 'quorum is unknown, because a new ring is forming', SEE_MEMBERSHIP),
    ])
  }
  const others = members.filter(member => member !== nodeId && !silent.includes(member))
  const findings: Finding[] = []
  const lack = whyNoQuorum(view, quorum, others)
  const frozen = silent.filter(member => member !== nodeId)
  if (lack !== undefined) {
    const ignored = frozen.length === 0 ? '' : `; ${nodesOf(view, frozen)} did not answer`
    findings.push(finding('critical', 'quorum', lack + ignored, KEEP_RUNNING))
  } else if (stallMs !== undefined && others.some(member => !view.reports.has(member))) {
    findings.push(finding('unknown', 'ring', `quorum is unknown, because ${ringStallText(stallMs)}`, SEE_MEMBERSHIP))
  } else if (members.includes(nodeId) && haveOtherQuorumSettings(view)) {
    findings.push(
      finding('unknown', 'settings', 'quorum is unknown, because the nodes differ in its settings', KEEP_RUNNING),
    )
  }
  for (const text of members.includes(nodeId) ? doubtsOfOthers(view, others) : [])
    findings.push(finding('unknown', 'node_sick', text, KEEP_RUNNING))
  const replicas = await replicaNodes(session)
  const lines = (majority: StopVerdict['majority']): string =>
    linesByText(verdicts.filter(one => one.majority === majority).map(one => [one.service, one.reason ?? ''])).join(
      '; ',
    )
  const [lost, undecided] = [lines('lost'), lines('unknown')]
  if (lost !== '') {
    findings.push(
      finding('critical', 'services', `the coordination services would lack a working majority: ${lost}`, KEEP_RUNNING),
    )
  }
  for (const { service, majority, reason } of applications) {
    if (majority === 'lost')
      findings.push(
        finding('critical', 'replicas', `${service} would lack a working majority: ${reason}`, KEEP_RUNNING),
      )
    else if (majority === 'unknown')
      findings.push(finding('unknown', 'replicas', `the majority of ${service} is unknown: ${reason}`, KEEP_RUNNING))
  }
  const isFull = (id: number): boolean => view.reports.get(id)?.faults?.some(({ kind }) => kind === 'storage') === true
  const unusable: readonly [string, (id: number) => boolean][] = [
    ['no file can be created', id => view.reports.get(id)?.unwritableFolder !== undefined],
    // The stop of a node without room takes no room away.
    ['the volume is full or nearly so', id => isFull(id) && !isFull(nodeId)],
  ]
  const hasState = replicas.size > 0 || applications.length > 0
  const needed = neededAmong(view, others, id => hasState && unusable.some(([, test]) => test(id)))
  for (const [fault, test] of unusable) {
    const text = `the replicated state would need ${nodesOf(view, needed.filter(test))}, where ${fault}`
    if (needed.some(test)) findings.push(finding('critical', 'storage', text, KEEP_RUNNING))
  }
  const isUnknown = 'the majority of the coordination services is unknown'
  if (undecided !== '') findings.push(finding('unknown', 'services', `${isUnknown}: ${undecided}`, KEEP_RUNNING))
  const unjudged = [...replicas].find(([name]) => !judged.some(({ service }) => service === name))
  if (unjudged !== undefined) {
    const remedy = `run this check beside one; the replicas are on ${nodesOf(view, unjudged[1])}`
    const text = `${isUnknown}, because no coordination server answers on this host`
    findings.push(finding('unknown', 'services', text, remedy))
  }
  const running = [...replicas.keys(), ...[...verdicts, ...unused].map(({ service }) => service)]
  if (!running.some(isOfServer) && (await nodesWithState(session)).length > 0) {
    findings.push(finding('critical', 'services', 'the coordination services would be down, as now', KEEP_RUNNING))
  }
  const reliesOnDevice = lack === undefined && whyNoQuorum(view, quorum, others, false) !== undefined
  if (reliesOnDevice && (await arbiterHosts(session, view)).includes(nodeId)) {
    const text = `${nodesOf(view, others)} would lose quorum, because that host also runs corosync-qnetd`
    findings.push(finding('critical', 'quorum_device', text, 'first move corosync-qnetd to a host outside the cluster'))
  }
  const report = view.reports.get(nodeId)
  const sole = report?.soleServices ?? []
  if (report?.faults !== undefined && report.file.state !== 'none' && report.soleServices === undefined) {
    const text = 'the services that fail over might stop, because that node did not report them'
    findings.push(finding('unknown', 'failover', text, 'keep it running, and run corosync-amf check'))
  }
  if (sole.length > 0) {
    const text = `no node could take over the ${wordFor(sole, 'service', 'services')} ${sole.join(', ')}`
    findings.push(finding('critical', 'failover', text, 'keep it running, and run corosync-amf check'))
  }
  const doubt = reliesOnDevice && findings.length === 0 ? await doubtOfDevice(session, view, others, began) : undefined
  if (doubt !== undefined) {
    const text = `quorum would depend on the quorum device, but ${doubt}`
    findings.push(finding('unknown', 'quorum_device', text, 'keep it running, and run corosync-qdevice-tool -s there'))
  }
  const names = applications.map(({ service }) => service)
  const uncovered = await uncoveredOf(session, services.uncovered, names)
  const holders = nodesOfReplicas(await session.cpg.processes())
  for (const { name } of uncovered) {
    const nodeIds = holders.get(name)
    const remaining = others.filter(other => nodeIds?.has(other))
    // Its voters are unknown here. By default, they are those of the node list.
    if (!nodeIds?.has(nodeId) || 2 * remaining.length > view.known.filter(({ isVoter }) => isVoter).length) continue
    const text = `${REPLICA_PREFIX}${name} may lose its majority, because it runs only on ${nodesOf(view, [...nodeIds])}`
    findings.push(finding('unknown', 'replicas', text, 'run this check in a process that holds that replica'))
  }
  const kept = [
    `${nodesOf(view, others)} would ${quorum.provider === '' ? 'continue' : 'keep quorum'}`,
    reliesOnDevice ? ' with the vote of the quorum device' : '',
    verdicts.length > 0 && unused.length === 0 ? ', and the coordination services would keep their majority' : '',
    unused.length > 0 ? '; unused coordination services would wait for its return' : '',
    ...applications.map(({ service }) => `; ${service} would keep its majority`),
  ]
  const arbiter = reliesOnDevice && report?.hostsArbiter === undefined ? 'whether that host runs corosync-qnetd; ' : ''
  const standby = report?.hasFailover ? 'whether its services can stop, and start on a standby; ' : ''
  const elsewhere = uncovered.length > 0 ? 'the replicas in other processes; ' : ''
  const unchecked = await uncheckedText(
    session,
    view,
    `${arbiter}${standby}${elsewhere}other faults (run plain health)`,
  )
  const why = `${without}, ${kept.join('')}. ${unchecked}`
  return healthResult(findings, why, uncovered)
}

/** The faults that the remaining nodes report, and that the stopping node may be covering up. */
function doubtsOfOthers(view: ClusterView, others: readonly number[]): readonly string[] {
  const linkCount = (nodeId: number): number =>
    view.known.find(node => node.nodeId === nodeId)?.addresses.filter(address => address !== '').length || 1
  const looping = inCrashLoop(view).filter(nodeId => others.includes(nodeId))
  const mayBeStandby = looping.some(nodeId => view.reports.get(nodeId)?.hasFailover)
  const isNeeded = mayBeStandby || (looping.length > 0 && 2 * (others.length - looping.length) <= view.known.length)
  const crashes = isNeeded ? [`a crash loop of ${nodesOf(view, looping)} could cost quorum or a service`] : []
  const faults = others.flatMap(from => {
    const { links = [], faults = [] } = view.reports.get(from) ?? {}
    const isCut = (to: number): boolean =>
      unheardBy(view, from).includes(to) ||
      links.filter(({ nodeId, loss }) => nodeId === to && loss === undefined).length >= linkCount(to)
    const [who, cut] = [nodesOf(view, [from]), others.filter(isCut)]
    const dead = faults.filter(({ kind }) => kind === 'program')
    return [
      ...(cut.length > 0 ? [`the ring may split, because ${who} has no link to ${nodesOf(view, cut)}`] : []),
      ...dead.map(({ summary }) => `resources may not move to ${who}, where ${summary}`),
    ]
  })
  return [...faults, ...crashes]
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

/** The prediction uses the settings of the queried node, but each of the others decides by its own. */
function haveOtherQuorumSettings({ reports }: ClusterView): boolean {
  const textOf = ({ settings = {} }: MemberReport): string =>
    `${Object.entries(settings)
      .filter(([name]) => VOTE_SETTINGS.test(name))
      .sort()}`
  return new Set([...reports.values()].map(textOf)).size > 1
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

/** Undefined if each of these nodes would be quorate in a ring of exactly them. */
export function whyNoQuorum(
  view: Pick<ClusterView, 'known'>,
  quorum: PartitionFacts,
  others: readonly number[],
  countsDevice = true,
): string | undefined {
  const { provider, quorate, votes, members } = quorum
  if (others.length === 0) return 'no node would be left'
  if (provider === '') return undefined
  const who = nodesOf(view, others)
  if (!quorate) return `${who} would have no quorum, as now`
  if (others.length === members.length) return undefined
  // Dynamic voting: a majority of the last primary component stays primary.
  if (votes === undefined) return 2 * others.length > members.length ? undefined : `${who} would lose quorum`
  const { features, expected, deciding, device } = votes
  // A node counts the device's votes only if they are cast for that node itself.
  const isCast = countsDevice && hasDevice(quorum, others)
  const total = votesOf(quorum, others) + (isCast ? (device?.votes ?? 0) : 0)
  const needed = features.twoNode && others.length + (isCast ? 1 : 0) <= 2 ? 1 : votes.needed
  if (total >= needed) return undefined
  const isTie = total === Math.floor(expected / 2) && members.length - others.length < needed
  const decider = deciding.find(nodeId => members.includes(nodeId))
  if (isTie && decider !== undefined && others.includes(decider)) return undefined
  const lacking = (votes.withoutDevice ?? []).map(({ nodeId }) => nodeId).filter(nodeId => others.includes(nodeId))
  const cause =
    lacking.length === 0
      ? ''
      : `, because ${nodesOf(view, lacking)} ${wordFor(lacking, 'lacks', 'lack')} the vote of the quorum device`
  return `${who} would lose quorum, with ${total} of the ${needed} votes needed${cause}`
}

function votesOf({ memberVotes }: PartitionFacts, nodeIds: readonly number[]): number {
  return nodeIds.reduce((sum, nodeId) => sum + (memberVotes.get(nodeId)?.votes ?? 0), 0)
}

function hasDevice({ memberVotes }: PartitionFacts, nodeIds: readonly number[]): boolean {
  return nodeIds.every(nodeId => memberVotes.get(nodeId)?.device.castsVote === true)
}

// Confirms that a quorum device works, before `--without` relies on its vote. In: a session, and the nodes that would
// remain. Out: a doubt, if there is one. The votes are no evidence: if corosync-qdevice on node 2 has just died, node 2
// counts its vote for another 10 s, and node 1 must not stop meanwhile.

/** corosync-qdevice polls every 5 s, unless `quorum.device.timeout` is set. */
const DEVICE_POLL_WAIT_MS = 7000
const REPEAT_MS = 500

/** Undefined if each node's device has polled since `since`, a time of `performance.now()`, and reaches its arbiter. */
async function doubtOfDevice(
  session: ExplainSession,
  first: ClusterView,
  nodeIds: readonly number[],
  since: number,
): Promise<string | undefined> {
  const unreported = nodeIds.filter(nodeId => !first.reports.has(nodeId))
  if (unreported.length > 0) return `the check cannot ask ${nodesOf(first, unreported)} whether it works`
  for (;;) {
    const elapsedMs = performance.now() - since
    const view = await readClusterView(session)
    const cut = withoutArbiter(view).filter(nodeId => nodeIds.includes(nodeId))
    if (cut.length > 0) return `${nodesOf(view, cut)} cannot connect to corosync-qnetd`
    const isConfirmed = (nodeId: number): boolean =>
      (view.reports.get(nodeId)?.devicePollAgeMs ?? elapsedMs) < elapsedMs &&
      view.quorum?.memberVotes.get(nodeId)?.device.castsVote === true
    const quiet = nodeIds.filter(nodeId => !isConfirmed(nodeId))
    if (quiet.length === 0) return undefined
    if (elapsedMs > DEVICE_POLL_WAIT_MS) {
      return `corosync-qdevice on ${nodesOf(view, quiet)} has cast no vote for ${DEVICE_POLL_WAIT_MS / 1000} s`
    }
    await pause(REPEAT_MS)
  }
}
