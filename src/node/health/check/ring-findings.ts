// The findings about membership and quorum. In: a view of the ring, and the session that it came from. Out: findings.

import { MEMBER_LIST } from '../../../engine/config/shared-state.js'
import { formingSentence } from '../../../runtime/observe/explain-membership.js'
import { explainMtu, type MtuReport } from '../../../runtime/observe/explain-mtu.js'
import { DEVICE_FAULTS } from '../../../runtime/observe/explain-quorum.js'
import { EXPLAIN_MTU } from '../../../runtime/observe/keys.js'
import { explainUnknownSenders } from '../../../runtime/observe/refused-packets.js'
import { ringStallText } from '../../../runtime/observe/ring-stall.js'
import { sicknessSentence } from '../../../runtime/observe/sickness.js'
import type { PartitionFacts } from '../explain/quorum.js'
import { type ExplainSession, readJsonStat, recentRefusals } from '../explain/session.js'
import { readClearText } from '../explain/topics.js'
import { arbiterHosts, type ClusterView, inCrashLoop, nodesOf, withoutArbiter, wordFor } from './cluster-view.js'
import type { Finding } from './findings.js'

const SENDERS_NAMED = 4
export const SEE_MEMBERSHIP = 'run corosync-explain membership'

export async function ringFindings(session: ExplainSession, view: ClusterView): Promise<readonly Finding[]> {
  const { quorum } = view
  const missing = await missingNodes(session, view)
  return [
    ...(await stallFindings(session, view)),
    ...(quorum === undefined ? [] : [...quorumFindings(quorum), ...deviceFindings(view, quorum)]),
    ...(await arbiterFindings(session, view)),
    ...missing,
    ...(await refusalFindings(session, view)),
    ...(quorum === undefined || missing.length > 0 ? [] : voteFindings(quorum)),
    ...(await sickFindings(session, view)),
    ...(await clearTextFindings(session)),
  ]
}

async function stallFindings({ stats, wording }: ExplainSession, view: ClusterView): Promise<Finding[]> {
  const { silent, stallMs, forming, quorum } = view
  const findings: Finding[] = []
  let stall = quorum === undefined ? 'no ring has formed, so quorum is unknown' : undefined
  if (stallMs !== undefined) stall = ringStallText(stallMs)
  if (forming !== undefined) stall = formingSentence(forming)
  if (silent.length > 0) {
    const guess = `${wordFor(silent, 'it', 'they')} may be frozen, overloaded or partitioned`
    const summary = `${nodesOf(view, silent)} did not answer; ${guess}`
    // Between two attempts to form a ring, no stall shows.
    const status = stall === undefined && 2 * silent.length < view.members.length ? 'warning' : 'critical'
    findings.push({ status, kind: 'node_silent', nodeIds: silent, summary, remedy: SEE_MEMBERSHIP })
  }
  if (stall !== undefined) {
    findings.push({ status: 'critical', kind: 'ring', nodeIds: [], summary: stall, remedy: SEE_MEMBERSHIP })
  }
  const report = await readJsonStat<MtuReport>(stats, EXPLAIN_MTU)
  const mtu = report && explainMtu(report, wording)
  if (mtu !== undefined) {
    findings.push({ status: 'warning', kind: 'link', nodeIds: [], summary: mtu.summary, remedy: SEE_MEMBERSHIP })
  }
  return findings
}

function quorumFindings({ quorate, votes }: PartitionFacts): Finding[] {
  if (quorate) return []
  const count = votes === undefined ? '' : `: it has ${votes.total} of ${votes.expected} expected votes`
  const summary = `this partition has no quorum${count}`
  return [{ status: 'critical', kind: 'quorum', nodeIds: [], summary, remedy: 'run corosync-explain quorum' }]
}

const DEVICE_REMEDIES = {
  unregistered: 'start corosync-qdevice there',
  silent: 'restart corosync-qdevice there',
  not_voting: 'run corosync-qdevice-tool -s there, and check corosync-qnetd',
} as const

function deviceFindings(view: ClusterView, { votes, memberVotes }: PartitionFacts): Finding[] {
  if (votes?.device?.usable === false) {
    const summary = 'the quorum device is disabled, because other settings contradict it'
    return [{ status: 'warning', kind: 'quorum_device', nodeIds: [], summary, remedy: 'run corosync -t' }]
  }
  const faults = (['unregistered', 'silent', 'not_voting'] as const).flatMap((fault): Finding[] => {
    const nodeIds = (votes?.withoutDevice ?? []).filter(node => node.fault === fault).map(({ nodeId }) => nodeId)
    if (nodeIds.length === 0) return []
    const lacks = `${wordFor(nodeIds, 'lacks', 'lack')} the vote of the quorum device`
    const summary = `${nodesOf(view, nodeIds)} ${lacks}: ${DEVICE_FAULTS[fault]}`
    return [{ status: 'warning', kind: 'quorum_device', nodeIds, summary, remedy: DEVICE_REMEDIES[fault] }]
  })
  const nodeIds = withoutArbiter(view).filter(nodeId => memberVotes.get(nodeId)?.device.castsVote)
  if (nodeIds.length === 0) return faults
  const summary = `${nodesOf(view, nodeIds)} cannot connect to corosync-qnetd, and may soon lose the vote of the quorum device`
  return [
    ...faults,
    {
      status: 'warning',
      kind: 'quorum_device',
      nodeIds,
      summary,
      remedy: 'check corosync-qnetd, and the network to it',
    },
  ]
}

async function arbiterFindings(session: ExplainSession, view: ClusterView): Promise<Finding[]> {
  const nodeIds = await arbiterHosts(session, view)
  if (nodeIds.length === 0) return []
  const summary = `corosync-qnetd runs on ${nodesOf(view, nodeIds)}, so the quorum device fails together with that host`
  return [
    { status: 'warning', kind: 'quorum_device', nodeIds, summary, remedy: 'move it to a host outside the cluster' },
  ]
}

/** With a nodelist, a node whose packets are refused is missing, and other senders do not matter. */
async function refusalFindings(session: ExplainSession, { listed }: ClusterView): Promise<Finding[]> {
  const refused = listed.length > 0 ? [] : (await recentRefusals(session)).filter(({ accepted }) => !accepted)
  if (refused.length === 0) return []
  const senders = [...new Set(refused.map(({ from }) => from))].slice(0, SENDERS_NAMED)
  const summary = `this node refuses packets from ${senders.join(', ')}`
  const remedy = explainUnknownSenders(refused, false, session.wording).summary.replace(/\.$/, '')
  return [{ status: 'warning', kind: 'node_missing', nodeIds: [], summary, remedy }]
}

/** Votes that differ from the configuration, although no node is missing. */
function voteFindings({ votes, memberVotes }: PartitionFacts): Finding[] {
  if (votes === undefined) return []
  const possible = [...memberVotes.values()].reduce((sum, one) => sum + one.votes, votes.device?.votes ?? 0)
  if (possible >= votes.expected) return []
  const summary = `${votes.expected} votes are expected, but the members have only ${possible}`
  const remedy = 'start the missing nodes, or correct quorum.expected_votes and run corosync-quorumtool -e'
  return [{ status: 'warning', kind: 'votes', nodeIds: [], summary, remedy: `${remedy} ${possible}` }]
}

async function missingNodes({ cmap, wording }: ExplainSession, view: ClusterView): Promise<Finding[]> {
  const { listed, known, members } = view
  const missing = (nodeIds: readonly number[], summary: string, remedy: string): Finding => ({
    status: 'warning',
    kind: 'node_missing',
    nodeIds,
    summary,
    remedy,
  })
  if (listed.length > 0) {
    const absent = listed.map(({ nodeId }) => nodeId).filter(nodeId => !members.includes(nodeId))
    const unlisted = members.filter(nodeId => !listed.some(node => node.nodeId === nodeId))
    // Only corosync-node has that command, and it needs a majority.
    const canReplace = !wording.hasConfigKeys && 2 * absent.length < listed.length
    const findings = absent.map(nodeId => {
      const replace = canReplace
        ? `; only if its host is lost for good, run corosync-services node replace ${nodeId} NEW_HOST`
        : ''
      const remedy = `run corosync-explain why-not-joining ${nodeId}${replace}`
      return missing([nodeId], `${nodesOf(view, [nodeId])} is missing`, remedy)
    })
    if (unlisted.length === 0) return findings
    const summary = `${nodesOf(view, unlisted)} ${wordFor(unlisted, 'is', 'are')} in the ring, but not in the node list`
    const remedy = 'make the nodelists equal, and run corosync-cfgtool -R'
    return [...findings, { status: 'warning', kind: 'settings', nodeIds: unlisted, summary, remedy }]
  }
  // Without a nodelist, the evidence is the member list of udpu, or else the nodes that this daemon has seen.
  const present = known.filter(({ nodeId }) => members.includes(nodeId)).flatMap(({ addresses }) => addresses)
  const configured: string[] = []
  for await (const [key, { value }] of cmap.entries(MEMBER_LIST))
    if (key.endsWith('.addr')) configured.push(String(value))
  if (configured.length > 0) {
    return configured
      .filter(address => !present.includes(address))
      .map(address => missing([], `the member ${address} is missing`, `check its daemon, and ${SEE_MEMBERSHIP}`))
  }
  const remedy = `${SEE_MEMBERSHIP}; without a nodelist, this daemon expects that node until it restarts`
  return known
    .filter(({ nodeId, addresses }) => !members.includes(nodeId) && !addresses.some(one => present.includes(one)))
    .map(({ nodeId }) => missing([nodeId], `${nodesOf(view, [nodeId])} has left the ring`, remedy))
}

async function sickFindings(session: ExplainSession, view: ClusterView): Promise<Finding[]> {
  const { sick = [], localNodeId = 0 } = (await session.sickness()) ?? {}
  const finding = (nodeIds: readonly number[], summary: string): Finding => ({
    status: 'warning',
    kind: 'node_sick',
    nodeIds,
    summary,
    remedy: SEE_MEMBERSHIP,
  })
  const unnoticed = inCrashLoop(view).filter(nodeId => !sick.some(one => one.nodeId === nodeId))
  return [
    // The reader may be on another host than the queried node.
    ...sick.map(one =>
      finding(
        one.from === undefined ? [one.nodeId] : [one.from, one.nodeId],
        sicknessSentence(one, localNodeId).replace(' (this node)', ''),
      ),
    ),
    ...unnoticed.map(nodeId => finding([nodeId], `${nodesOf(view, [nodeId])} is in a crash loop, as its peers report`)),
  ]
}

async function clearTextFindings({ cmap }: ExplainSession): Promise<Finding[]> {
  // RDMA has no encryption, so that warning has no remedy.
  if ((await cmap.get('totem.transport'))?.value === 'iba' || (await readClearText(cmap)) === undefined) return []
  const summary = 'packets are not encrypted, although the configuration appears to ask for it'
  return [{ status: 'warning', kind: 'encryption', nodeIds: [], summary, remedy: 'run corosync-explain' }]
}
