// The first requests to a daemon, at `connect` and after each outage. In: access to its services. Out: its identity,
// its nodes, and a tracking of its ring.

import type { RingIdentity } from '../../engine/totem/types.js'
import { ClusterConfiguration } from '../core/cfg.js'
import { ConfigurationMap } from '../core/cmap.js'
import { ClosedError } from '../core/errors.js'
import type { Tracking } from '../core/event-stream.js'
import { Quorum, type QuorumTrackEvent } from '../core/quorum.js'
import type { ServiceAccess } from '../core/service-client.js'

export interface DaemonSession {
  readonly nodeId: number
  /** `totem.cluster_name`, or an empty string. */
  readonly clusterName: string
  /** The node ids in the daemon's nodelist. */
  readonly listedNodeIds: readonly number[]
  /** The current ring, and the stream of its changes. */
  readonly first: { readonly ring: RingIdentity; readonly members: readonly number[] }
  readonly events: Tracking<QuorumTrackEvent>
}

/** Rejects with ConnectionError or ConnectionLostError. */
export async function shakeHands(access: ServiceAccess): Promise<DaemonSession> {
  const cfg = new ClusterConfiguration(access)
  const map = new ConfigurationMap('default', access)
  try {
    const nodeId = await cfg.localNodeId()
    const listedNodeIds: number[] = []
    for await (const [key, value] of map.entries('nodelist.node.')) {
      if (/^nodelist\.node\.\d+\.nodeid$/.test(key) && value.type === 'u32') listedNodeIds.push(value.value)
    }
    const clusterName = String((await map.get('totem.cluster_name'))?.value ?? '')
    map.close()
    cfg.close()
    const events = await new Quorum(access).track()
    for await (const first of events) {
      if (first.type === 'nodes') return { nodeId, clusterName, listedNodeIds, first, events }
    }
    throw new ClosedError('the daemon')
  } finally {
    map.close()
    cfg.close()
  }
}

/** Describes how the daemon of `next` differs from that of `first`. Undefined if it is the same node. */
export function identityChange(first: DaemonSession, next: DaemonSession): string | undefined {
  if (first.nodeId === next.nodeId && first.clusterName === next.clusterName) return undefined
  const describe = ({ nodeId, clusterName }: DaemonSession): string =>
    `node ${nodeId} of ${clusterName === '' ? 'a cluster without a name' : `the cluster '${clusterName}'`}`
  return `the daemon has restarted as ${describe(next)}, but this client was connected to ${describe(first)}`
}
