// Decides when a log may rise to a higher feature level or become durable. In: the voters, and what the members have
// reported. Out: the level and the directories that count, or what is missing for them.

import type { ReplicaStatus } from './choice.js'
import { BASE_LEVEL } from './features.js'
import { NO_REPLICA, type ReplicaId, sameReplica } from './replica-id.js'

/** The level that all members support. An absent voter may be an older release, so all voters must be among them. */
export function commonLevel(voters: readonly number[], statuses: readonly ReplicaStatus[]): number {
  // rule: upgrade-needs-all-voters
  if (!voters.every(voter => statuses.some(({ replica }) => replica.nodeId === voter))) return BASE_LEVEL
  return Math.min(...statuses.map(({ report }) => report.supportedLevel || BASE_LEVEL))
}

/** Returns the directory ids in the status reports, at most one per node. */
export function homesOf(statuses: readonly ReplicaStatus[]): readonly ReplicaId[] {
  const homes = new Map<number, ReplicaId>()
  for (const { replica, report } of statuses) {
    if (!sameReplica(report.home, NO_REPLICA)) homes.set(replica.nodeId, report.home)
  }
  return [...homes.values()]
}

export function withoutHome(nodes: readonly number[], homes: readonly ReplicaId[]): readonly number[] {
  return nodes.filter(node => !homes.some(({ nodeId }) => nodeId === node))
}

/** Returns the voting directories with which a service can become durable; empty if it must stay in memory. */
export function durableHomes(
  level: number,
  voters: readonly number[],
  statuses: readonly ReplicaStatus[],
): readonly ReplicaId[] {
  const homes = homesOf(statuses)
  return level > BASE_LEVEL && withoutHome(voters, homes).length === 0 ? homes : []
}
