// Names the replicas of applications that an operation in this process cannot cover. In: the registry, the process
// groups of the ring, and this node's default folders. Out: their names, each with a reason.

import { escapeControls } from '../base/printable.js'
import type { ClusterHandle } from '../connection/core/handle.js'
import { nodesInWords } from '../connection/core/members.js'
import { isBuiltInGroup } from '../engine/services/cpg/shared-groups.js'
import { REPLICAS_GROUP_PREFIX, replicasGroup } from './presence.js'
import { applicationReplicas, stoppedReplicas, whyStopped } from './registry.js'
import { applicationDiskOf, storedReplicas } from './storage/default-folder.js'

/** A replica of `replicate` that an operation has left out. */
export interface UncoveredReplica {
  /** A very long name that is known only from its process group appears as its SHA-256 hash. */
  readonly name: string
  /** Why it was left out, as text for an operator. */
  readonly reason: string
}

/** All known replicas that are not open in this process. Waits while a ring forms. */
export async function uncoveredReplicas(cluster: ClusterHandle): Promise<readonly UncoveredReplica[]> {
  const processes = await cluster.cpg.processes()
  const stopped = Array.from(stoppedReplicas(cluster), ([name, replica]) => ({ name, reason: whyStopped(replica) }))
  const own = [...applicationReplicas(cluster).keys(), ...stoppedReplicas(cluster).keys()]
  const known = [...stopped, ...replicasInGroups(processes, own)]
  const { nodeFolder, list } = applicationDiskOf(cluster)
  const stored = nodeFolder === undefined ? [] : await storedReplicas(nodeFolder, list)
  const unopened = stored.filter(name => !own.includes(name) && !known.some(other => other.name === name))
  return [...known, ...unopened.map(name => ({ name, reason: 'this node stores it, but has not opened it' }))]
}

type GroupMembers = readonly { readonly group: string; readonly nodeId: number }[]

/** The nodes of each replica that these members of process groups show, other than those named in `own`. */
export function nodesOfReplicas(
  processes: GroupMembers,
  own: readonly string[] = [],
): ReadonlyMap<string, ReadonlySet<number>> {
  const ownGroups = own.map(replicasGroup)
  const nodes = new Map<string, Set<number>>()
  for (const { group, nodeId } of processes) {
    if (!group.startsWith(REPLICAS_GROUP_PREFIX) || isBuiltInGroup(group) || ownGroups.includes(group)) continue
    const name = group.slice(REPLICAS_GROUP_PREFIX.length)
    nodes.set(name, (nodes.get(name) ?? new Set<number>()).add(nodeId))
  }
  return nodes
}

export function replicasInGroups(processes: GroupMembers, own?: readonly string[]): readonly UncoveredReplica[] {
  return Array.from(nodesOfReplicas(processes, own), ([name, nodeIds]) => ({
    name,
    reason: `this process does not hold its state; it runs on ${nodesInWords([...nodeIds].sort((a, b) => a - b))}`,
  })).sort((a, b) => (a.name < b.name ? -1 : 1))
}

/** One line for a log or a terminal. */
export function uncoveredLine({ name, reason }: UncoveredReplica): string {
  return escapeControls(`the replica '${name}' is not covered, because ${reason}`)
}
