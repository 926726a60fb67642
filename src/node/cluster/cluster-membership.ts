// The calls of `Cluster` for the node list (membership/) of an embedded node. In: arguments of the application. Out:
// checked calls of its `MembershipDriver`.

import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { PeerControl } from '../../connection/core/peer-control.js'
import { checkObject } from '../../connection/core/validation/arguments.js'
import { STRICT } from '../../connection/core/validation/ignored-input.js'
import { checkOptions } from '../../connection/core/validation/options.js'
import { WAIT_CHECKS, type WaitOptions } from '../../connection/core/validation/wait-options.js'
import { logUncovered } from '../../coordination/service/application-replicas.js'
import { parseIp } from '../../engine/config/ip.js'
import { type UncoveredReplica, uncoveredReplicas } from '../../replication/uncovered.js'
import { membershipOf } from '../membership/lookup.js'
import { checkNodeId, MEMBER_CHECKS } from '../membership/member-checks.js'
import { type ClusterMember, memberOf, type NodeEntry, retiredAddresses } from '../membership/node-list.js'

const ENGINE_CONTROL = new FeatureKey<EngineControl>()

/** A node of `cluster.nodeList()`, with its current state. */
export interface MemberStatus extends ClusterMember {
  /** True if the node is in this node's ring. */
  readonly isRunning: boolean
  /** True between the two steps of its removal. */
  readonly isLeaving: boolean
  /** The addresses under which this id was listed before, oldest first. An empty disk is refused there. */
  readonly retiredAddresses?: readonly string[]
}

export interface RemovedNode {
  readonly nodeId: number
  /** Its last listed address, unless the list has forgotten it. */
  readonly address?: string
}

/** The parts of an embedded node's connection that its membership and its start need. */
export interface EngineControl {
  reportHost?: (text: string) => void
  peers?: PeerControl | undefined
  /** The argument of `end` after the node has closed itself. */
  endReason?: Error
}

export function engineControlOf(cluster: ClusterHandle): EngineControl {
  return cluster.context.feature(ENGINE_CONTROL, () => ({}))
}

export function nodeList(cluster: ClusterHandle): readonly MemberStatus[] {
  const { gossip } = membershipOf(cluster)
  // A node that has moved is followed before its address is committed.
  const addressOf = (node: NodeEntry): string => {
    const listed = gossip.addressFor(node)
    return parseIp(listed) === undefined ? listed : (engineControlOf(cluster).peers?.addressOf(node.nodeId) ?? listed)
  }
  return gossip.list.nodes
    .map(node => {
      const address = addressOf(node)
      const retired = retiredAddresses(gossip.list, node.nodeId).filter(each => each !== address)
      return {
        ...memberOf({ ...node, address }),
        isRunning: cluster.members.includes(node.nodeId),
        isLeaving: node.isLeaving,
        ...(retired.length > 0 && { retiredAddresses: retired }),
      }
    })
    .sort((a, b) => a.nodeId - b.nodeId)
}

/** The removed nodes that the list remembers, oldest first. */
export function removedNodes(cluster: ClusterHandle): readonly RemovedNode[] {
  const { list } = membershipOf(cluster).gossip
  return list.removed.map(nodeId => {
    const address = retiredAddresses(list, nodeId).at(-1)
    return { nodeId, ...(address !== undefined && { address }) }
  })
}

export async function addNode(cluster: ClusterHandle, node: ClusterMember): Promise<void> {
  checkObject('node', node)
  checkOptions(node, MEMBER_CHECKS, 'addNode', STRICT)
  await membershipOf(cluster).editor.add(node)
}

/** Resolves with the replicas whose voters it could not check, and logs them. */
export async function removeNode(
  cluster: ClusterHandle,
  nodeId: number,
  options: WaitOptions = {},
): Promise<readonly UncoveredReplica[]> {
  checkNodeId('nodeId', nodeId)
  checkOptions(options, WAIT_CHECKS, 'removeNode', STRICT)
  const { editor } = membershipOf(cluster)
  // The groups are listed first, because a replica may run only on that node. This fails only if the removal does.
  const listing = uncoveredReplicas(cluster).catch(() => [])
  await editor.remove(nodeId, options)
  const uncovered = await listing
  logUncovered(cluster, `the removal of node ${nodeId}`, uncovered)
  return uncovered
}

export async function setNodeAddress(cluster: ClusterHandle, nodeId: number, address: string): Promise<void> {
  await membershipOf(cluster).editor.setAddress(nodeId, address)
}
