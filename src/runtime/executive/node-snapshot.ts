// The state of the running node as plain data for the main thread. In: the node, its transport, the clients that are
// served. Out: a snapshot. Runs in the executive, between two turns: it reads counters and copies short lists.

import { getHeapStatistics } from 'node:v8'
import {
  SHARED_COUNTS,
  SHARED_COUNTS_LAST_S,
  SHARED_TIME_KEY,
  type SharedCounts,
  sharedCountKey,
} from '../../base/wire/shared-counts.js'
import { readText } from '../../base/wire/text.js'
import { NodeFlag } from '../../base/wire/votequorum.js'
import { whyClearText } from '../../engine/config/clear-text.js'
import type { ClusterNode } from '../../engine/node/node.js'
import { CpgIteration } from '../../engine/services/cpg/iteration.js'
import { isBuiltInGroup } from '../../engine/services/cpg/shared-groups.js'
import type { IntervalHistogram } from '../observe/interval-histogram.js'
import { ringStallMs, TOKEN_AGE_KEY, TOKEN_HOLD_KEY } from '../observe/ring-stall.js'
import type { DeviceReading, NodeSnapshot } from '../observe/snapshot.js'
import type { Explanations } from './explanations.js'
import type { RingTransport } from './transport/transport.js'

export interface SnapshotSources {
  readonly node: ClusterNode
  readonly transport: Pick<RingTransport, 'addressesOf' | 'stats' | 'readings' | 'rings'>
  readonly intervals: IntervalHistogram
  readonly delays: IntervalHistogram
  /** The number of connected client processes on this host. */
  readonly programs: number
  readonly explanations: Pick<Explanations, 'forming' | 'sickness' | 'stallMsOf'>
  /** Time of day, ms. */
  readonly time: number
}

export function takeSnapshot({
  node,
  transport,
  intervals,
  delays,
  programs,
  explanations,
  time,
}: SnapshotSources): NodeSnapshot {
  const { ring, map, membership, quorum, votequorum } = node
  const state = votequorum?.state
  const votesOf = (nodeId: number) => state?.votesOf(nodeId) ?? 0
  return {
    time: Math.round(time),
    nodeId: node.nodeId,
    clusterName: map.getString('totem.cluster_name') ?? '',
    clearText: whyClearText(key => map.getString(key)),
    ring: { nodeId: membership.ring.nodeId, seq: membership.ring.seq },
    state: ring.state,
    synchronised: ring.state === 'operational' && membership.synchronised,
    forming: explanations.forming(),
    stallMs: stallOf(node),
    sickness: explanations.sickness(),
    members: [...membership.members],
    nodes: listedNodes(node).map(({ nodeId, name, sharedState }) => ({
      nodeId,
      name,
      sharedState,
      addresses: [...transport.addressesOf(nodeId)],
      member: membership.members.includes(nodeId),
      votes: votesOf(nodeId),
      stallMs: explanations.stallMsOf(nodeId),
    })),
    totem: { ...ring.stats },
    token: {
      meanIntervalMs: ring.meanTokenIntervalMs,
      rotationMs: ring.tokenRotationMs,
      timeoutMs: ring.tokenTimeoutMs,
      counts: [...intervals.counts],
      sumMs: intervals.sumMs,
    },
    fastPath: { ...ring.fastPathCounts, isOn: ring.isFastPathOn },
    delay: { counts: [...delays.counts], sumMs: delays.sumMs },
    queueFree: Math.max(0, ring.available()),
    transport: {
      receivedBytes: transport.stats.receivedBytes,
      sentBytes: transport.stats.sentBytes,
      sendFailures: transport.stats.sendFailures,
    },
    links: transport
      .readings()
      .map(({ shownLoss, failedAt: _, ...link }) => ({ ...link, loss: shownLoss, failures: failuresOf(node, link) })),
    rings: transport.rings(),
    quorum: {
      hasProvider: (map.getString('quorum.provider') ?? '') !== '',
      quorate: quorum.view.quorate,
      expected: state?.us.expected ?? 0,
      highestExpected: state?.highestExpected ?? 0,
      total: state?.totalVotes(state.has(NodeFlag.QDEVICE_CAST_VOTE)) ?? 0,
      needed: state?.quorum ?? 0,
      device: deviceOf(node),
    },
    groups: groupsOf(node),
    programs,
    shared: sharedCounts(node, time),
    heapBytes: getHeapStatistics().used_heap_size,
  }
}

function deviceOf({ votequorum }: ClusterNode): DeviceReading | undefined {
  if (votequorum === undefined) return undefined
  const { state, device } = votequorum
  if (device.settings === undefined && !device.registered) return undefined
  return {
    name: device.name ?? '',
    votes: state.deviceVotes,
    registered: device.registered,
    alive: state.has(NodeFlag.QDEVICE_ALIVE),
    castsVote: state.has(NodeFlag.QDEVICE_CAST_VOTE),
  }
}

function stallOf({ cmap, map }: ClusterNode): number | undefined {
  const age = cmap.stats.get(TOKEN_AGE_KEY)
  const holdMs = map.getNumber(TOKEN_HOLD_KEY, 'u32')
  return age?.type === 'u64' && holdMs !== undefined ? ringStallMs(Number(age.value), holdMs) : undefined
}

/** The nodes in the nodelist, or the current members if there is no nodelist. */
function listedNodes({ map, membership }: ClusterNode): { nodeId: number; name: string; sharedState: boolean }[] {
  const listed = map.keys('nodelist.node.').flatMap(key => {
    if (!key.endsWith('.nodeid')) return []
    const nodeId = map.getNumber(key, 'u32')
    const field = (name: string): string => map.getString(key.replace(/nodeid$/, name)) ?? ''
    return nodeId === undefined ? [] : [{ nodeId, name: field('name'), sharedState: field('shared_state') !== 'no' }]
  })
  return listed.length > 0
    ? listed.sort((a, b) => a.nodeId - b.nodeId)
    : membership.members.map(nodeId => ({ nodeId, name: '', sharedState: true }))
}

/** The statistics count a new link as having gone down once. */
function failuresOf({ cmap }: ClusterNode, { nodeId, link }: { nodeId: number; link: number }): number {
  const count = cmap.stats.get(`stats.knet.node${nodeId}.link${link}.down_count`)
  return count?.type === 'u32' ? Math.max(0, count.value - 1) : 0
}

function groupsOf({ cpg }: ClusterNode): { name: string; members: number; isBuiltIn: boolean }[] {
  const counts = new Map<string, number>()
  for (const { group } of cpg.iterate(CpgIteration.ALL)) {
    const name = readText(group, 0, group.length)
    counts.set(name, (counts.get(name) ?? 0) + 1)
  }
  return [...counts].map(([name, members]) => ({ name, members, isBuiltIn: isBuiltInGroup(name) }))
}

function sharedCounts({ map }: ClusterNode, timeMs: number): SharedCounts | undefined {
  const told = map.getNumber(SHARED_TIME_KEY, 'u32')
  if (told === undefined || Math.abs((timeMs / 1000 - told) | 0) > SHARED_COUNTS_LAST_S) return undefined
  const counts = SHARED_COUNTS.map(name => [name, map.getNumber(sharedCountKey(name), 'u32') ?? 0])
  return Object.fromEntries(counts) as SharedCounts
}
