// Whether the other nodes would keep their ring and its quorum after a stop. In: the view of the cluster, and the nodes
// that would remain. Out: objections to the stop.

import { setTimeout as pause } from 'node:timers/promises'
import type { MemberReport } from '../../../runtime/observe/member-report.js'
import { ringStallText } from '../../../runtime/observe/ring-stall.js'
import type { PartitionFacts } from '../explain/quorum.js'
import type { ExplainSession } from '../explain/session.js'
import {
  type ClusterView,
  inCrashLoop,
  nodesOf,
  readClusterView,
  unheardBy,
  withoutArbiter,
  wordFor,
} from './cluster-view.js'
import { SEE_MEMBERSHIP } from './ring-findings.js'
import type { Stop, StopObjection } from './stop.js'

const VOTE_SETTINGS = /^quorum\.(provider|two_node|auto_tie_breaker|auto_tie_breaker_node|device\.votes)$/
/** corosync-qdevice polls every 5 s, unless `quorum.device.timeout` is set. */
const DEVICE_POLL_WAIT_MS = 7000
const REPEAT_MS = 500

/** `lack` is the result of `whyNoQuorum`. */
export function* quorumObjections(stop: Stop, lack: string | undefined): Generator<StopObjection> {
  const { view, nodeId, others } = stop
  const { members, silent, stallMs } = view
  const isMember = members.includes(nodeId)
  if (lack !== undefined) {
    const frozen = silent.filter(member => member !== nodeId)
    yield ['critical', 'quorum', frozen.length === 0 ? lack : `${lack}; ${nodesOf(view, frozen)} did not answer`]
  } else if (stallMs !== undefined && others.some(member => !view.reports.has(member))) {
    yield ['unknown', 'ring', `quorum is unknown, because ${ringStallText(stallMs)}`, SEE_MEMBERSHIP]
  } else if (isMember && haveOtherQuorumSettings(view)) {
    yield ['unknown', 'settings', 'quorum is unknown, because the nodes differ in its settings']
  }
  if (!isMember) return
  yield* linkObjections(stop)
  for (const text of doubtsOfOthers(stop)) yield ['unknown', 'node_sick', text]
}

/** The faults that the remaining nodes report, and that the stopping node may be covering up. */
function doubtsOfOthers({ view, others }: Stop): readonly string[] {
  const looping = inCrashLoop(view).filter(nodeId => others.includes(nodeId))
  const mayBeStandby = looping.some(nodeId => view.reports.get(nodeId)?.hasFailover)
  const isNeeded = mayBeStandby || (looping.length > 0 && 2 * (others.length - looping.length) <= view.known.length)
  const crashes = isNeeded ? [`a crash loop of ${nodesOf(view, looping)} could cost quorum or a service`] : []
  const deadPrograms = others.flatMap(nodeId =>
    (view.reports.get(nodeId)?.faults ?? [])
      .filter(({ kind }) => kind === 'program')
      .map(({ summary }) => `resources may not move to ${nodesOf(view, [nodeId])}, where ${summary}`),
  )
  return [...deadPrograms, ...crashes]
}

export function* linkObjections({ view, others }: Stop): Generator<StopObjection> {
  const linkCount = (nodeId: number): number =>
    view.known.find(node => node.nodeId === nodeId)?.addresses.filter(address => address !== '').length || 1
  for (const from of others) {
    const { links = [] } = view.reports.get(from) ?? {}
    const isCut = (to: number): boolean =>
      unheardBy(view, from).includes(to) ||
      links.filter(({ nodeId, loss }) => nodeId === to && loss === undefined).length >= linkCount(to)
    const [who, cut] = [nodesOf(view, [from]), others.filter(isCut)]
    if (cut.length > 0)
      yield ['unknown', 'node_sick', `the ring may split, because ${who} has no link to ${nodesOf(view, cut)}`]
  }
}

/** The prediction uses the settings of the queried node, but each of the others decides by its own. */
function haveOtherQuorumSettings({ reports }: ClusterView): boolean {
  const textOf = ({ settings = {} }: MemberReport): string =>
    `${Object.entries(settings)
      .filter(([name]) => VOTE_SETTINGS.test(name))
      .sort()}`
  return new Set([...reports.values()].map(textOf)).size > 1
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

/**
 * Undefined if each node's device has polled since `since`, a time of `performance.now()`, and reaches its arbiter. The
 * votes are no evidence: if corosync-qdevice on node 2 has just died, node 2 counts its vote for another 10 s, and node
 * 1 must not stop meanwhile.
 */
export async function doubtOfDevice(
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
