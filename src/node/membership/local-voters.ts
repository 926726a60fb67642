// The voters of the replicas in this process, as far as they decide whether a node can be removed. In: a cluster
// handle. Out: lists of voters, and the reason why a removal would stop a replica.

import type { ClusterHandle } from '../../connection/core/handle.js'
import { loadedReplicas } from '../../coordination/service/service-replica.js'
import { syncReplica } from '../../replication/commands.js'
import { countVoters, majorityOf } from '../../replication/consensus/voters.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import { applicationReplicas, followedVoters } from '../../replication/registry.js'
import type { FollowingReplica } from './list-editor.js'

/** The replicas whose voters follow the node list. */
export function followingReplicas(cluster: ClusterHandle): readonly FollowingReplica[] {
  const services = [...loadedReplicas(cluster)].filter(([, replica]) => replica.status !== undefined)
  const others = [...applicationReplicas(cluster).values()].filter(replica => followedVoters(replica) !== undefined)
  return [
    ...services.map(([name, { driver }]) => following(name, driver)),
    ...others.map(({ driver }) => following(driver.name, driver)),
  ]
}

/** `driver` is undefined while a service restarts. */
function following(name: string, driver: ReplicaDriver<unknown> | undefined): FollowingReplica {
  return { name, settledVoters: () => driver?.status.settledVoters, sync: async () => driver && syncReplica(driver) }
}

/** The name of an application's replica that has a majority only with this node. */
export function replicaThatNeeds(
  cluster: ClusterHandle,
  nodeId: number,
  staying: readonly number[],
): string | undefined {
  for (const [name, replica] of applicationReplicas(cluster)) {
    const { voters = [], members } = replica.driver.algorithm
    const running = members.map(member => member.nodeId)
    const rest = new Set(staying.filter(id => id !== nodeId && running.includes(id)))
    const isFixed = followedVoters(replica) === undefined
    // If the voters follow the list, the removal of a node that runs no replica only helps.
    if (!voters.includes(nodeId) || !(isFixed || running.includes(nodeId))) continue
    const remaining = isFixed ? voters : voters.filter(voter => voter !== nodeId)
    if (countVoters(remaining, rest) < majorityOf(remaining)) return name
  }
  return undefined
}
