// The result of the call `node.list` (spec: calls 6). In: a cluster handle. Out: its nodes, and what the commands need
// to name nodes by host, to choose an id, and to print the settings of a new host.

import { haltedServices } from '../../coordination/service/halt-notice.js'
import type { Cluster } from '../cluster/cluster.js'
import { engineControlOf, type MemberStatus, type RemovedNode, removedNodes } from '../cluster/cluster-membership.js'
import { unusedNodeId } from '../membership/changes.js'
import { membershipOf } from '../membership/lookup.js'

type Variables = Readonly<Record<string, string>>

let hostSettings: Variables | undefined

export interface ListedNode extends MemberStatus {
  /** Absent if there are none. */
  readonly haltedServices?: readonly string[] | undefined
  /** The numeric address that the server uses for a node that is listed by name. */
  readonly currentAddress?: string | undefined
  /** The fingerprints of its key and its next key; empty without encryption. Absent if the node has not replied. */
  readonly ringKeys?: readonly string[] | undefined
}

export interface NodeListing {
  readonly nodes: readonly ListedNode[]
  readonly removed: readonly RemovedNode[]
  readonly unusedNodeId: number
  /** The environment variables that the server shares with its peers, if it is a `corosync-node`. */
  readonly settings?: Variables | undefined
}

/** For `corosync-node`, which has one node. It calls this before the start, because that already serves calls. */
export function setHostSettings(variables: Variables): void {
  hostSettings = variables
}

export async function nodeListing(cluster: Cluster): Promise<NodeListing> {
  const { gossip, editor, inquiries } = membershipOf(cluster)
  const [halted, keys] = await Promise.all([haltedServices(cluster), inquiries.ringKeys()])
  const nodes = cluster.nodeList().map(node => {
    const current = engineControlOf(cluster).peers?.addressOf(node.nodeId)
    return {
      ...node,
      haltedServices: halted.get(node.nodeId),
      currentAddress: current === node.address ? undefined : current,
      ringKeys: node.isRunning ? keys.get(node.nodeId) : undefined,
    }
  })
  return {
    nodes,
    removed: removedNodes(cluster),
    unusedNodeId: unusedNodeId(gossip.list, editor.limits.nodeIdMax),
    settings: hostSettings,
  }
}
