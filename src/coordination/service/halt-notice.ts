// Tells the other nodes that a service has halted on this one, for `node list`. A process is a member of the group
// `halted corosync-ts SERVICE` for as long as that lasts. In: halts and recoveries. Out: the services of each node.

import type { ClusterHandle } from '../../connection/core/handle.js'
import { settledWithin } from '../../connection/core/validation/wait-options.js'
import { GroupNotice } from '../../replication/group-notice.js'

const GROUP_PREFIX = 'halted corosync-ts '
/** The groups cannot be read while a ring forms, and the list of nodes is needed most if that never ends. */
const READ_MS = 2000

/** Undefined beside a daemon, which has no `node list`. */
export function haltNotice(cluster: ClusterHandle, service: string): GroupNotice | undefined {
  return cluster.engine === 'daemon' ? undefined : new GroupNotice(cluster, `${GROUP_PREFIX}${service}`)
}

/** The names of the services that are known to have halted, in order, by node id. */
export async function haltedServices(cluster: ClusterHandle): Promise<ReadonlyMap<number, readonly string[]>> {
  const halted = new Map<number, readonly string[]>()
  const read = async (): Promise<void> => {
    for (const name of (await cluster.cpg.groups()).filter(group => group.startsWith(GROUP_PREFIX)).sort()) {
      for (const { nodeId } of await cluster.cpg.members(name))
        halted.set(nodeId, [...(halted.get(nodeId) ?? []), name.slice(GROUP_PREFIX.length)])
    }
  }
  await settledWithin(READ_MS, read())
  return halted
}
