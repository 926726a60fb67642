// Connects the node list (membership/) to an embedded node: its start, and the calls of `Cluster`. In: the node's
// configuration and engine, and arguments of the application. Out: a running `MembershipDriver`, and checked calls of
// it.

import type { Configuration } from '../engine/config/index.js'
import { parseIp } from '../engine/config/ip.js'
import { haltListenerOf } from './coordination/backend/service-replica.js'
import { checkObject, U32_MAX } from './core/arguments.js'
import type { ClusterHandle } from './core/handle.js'
import { STRICT } from './core/ignored-input.js'
import { checkOptions } from './core/options.js'
import type { PeerControl } from './core/peer-control.js'
import { WAIT_CHECKS, type WaitOptions } from './core/wait-options.js'
import type { NodeDescription } from './embedded/node-description.js'
import { MembershipDriver, membershipOf } from './membership/driver.js'
import type { KnownList } from './membership/gossip.js'
import { readListFile } from './membership/list-file.js'
import { checkNodeId, KNET_NODE_ID_MAX, MEMBER_CHECKS, normalAddress } from './membership/member-checks.js'
import { type ClusterMember, givenList, memberOf, type NodeEntry } from './membership/node-list.js'
import { settingsOf } from './membership/settings.js'

export interface MemberStatus extends ClusterMember {
  /** True if the node is in this node's ring. */
  readonly isRunning: boolean
  /** True between the two steps of its removal. */
  readonly isLeaving: boolean
}

/** The parts of an embedded node's connection that its membership needs. */
export interface EngineControl {
  peers?: PeerControl | undefined
  /** The argument of `end` after the node has closed itself. */
  endReason?: Error
}

export function engineControlOf(cluster: ClusterHandle): EngineControl {
  return cluster.context.feature('engine control', () => ({}))
}

export interface MembershipStart {
  readonly description: NodeDescription
  readonly configuration: Configuration
  /** The node's folder, if it has one. */
  readonly folder: string | undefined
  /** The list from `joinCluster`. */
  readonly joined: KnownList | undefined
}

/**
 * Applies the stored list, runs `startServices`, and rejects if the node turns out not to be a member. The caller must
 * then close the cluster.
 */
export async function withMembership(
  cluster: ClusterHandle,
  { description, configuration, folder, joined }: MembershipStart,
  startServices: () => Promise<void>,
): Promise<void> {
  const control = engineControlOf(cluster)
  const { peers } = control
  const { transport, legacyWire, crypto, configVersion, clusterName = '' } = configuration
  if (peers === undefined || legacyWire !== undefined || (transport !== 'udpu' && transport !== 'knet')) {
    return startServices()
  }
  const nodes = description.nodes.map(({ nodeId, address, name, sharedState }) => ({
    nodeId,
    address: normalAddress(address),
    ...(typeof name === 'string' && { name }),
    sharedState: sharedState !== false,
  }))
  const version = Math.min(Number(configVersion), Number.MAX_SAFE_INTEGER)
  const given = givenList(nodes, joined?.list.id.configVersion ?? version)
  const file = joined === undefined && folder !== undefined ? readListFile(folder) : undefined
  let hasStarted = false
  let refusal: Error | undefined
  const stop = (error: Error): void => {
    refusal ??= error
    if (!hasStarted || cluster.context.departure.isClosed) return
    control.endReason = error
    const message = `This node stops: ${error.message}.`
    // An application that has asked for it expects the end.
    if (membership.editor.isRemovingItself) cluster.context.log('notice', message)
    else cluster.context.alert('error', message)
    cluster.close()
  }
  const membership = new MembershipDriver(cluster, {
    peers,
    given,
    hasJoined: joined !== undefined,
    // Until the first change, the given list applies.
    stored: joined ?? (file?.list.id.version === 0 ? { list: given, removedAt: file.removedAt } : file),
    settings: settingsOf(description),
    clusterName,
    port: Number(description.port ?? configuration.mcastPort),
    nodeIdMax: transport === 'knet' ? KNET_NODE_ID_MAX : U32_MAX,
    ringKey: crypto?.key,
    folder,
    stop,
  })
  // While it stays in the ring, this node keeps out the member that has the same id.
  haltListenerOf(cluster).onOtherCluster = error => {
    cluster.context.departure.handOverMs = 0
    stop(error)
  }
  await membership.start()
  // A node that knows of its removal touches no replica, unless a peer has added it again.
  if (membership.gossip.isRemoved) await membership.confirm().then(startServices)
  else await Promise.all([startServices(), membership.confirm()])
  if (refusal !== undefined) throw refusal
  hasStarted = true
}

export function nodeList(cluster: ClusterHandle): readonly MemberStatus[] {
  const { gossip } = membershipOf(cluster)
  // A node that has moved is followed before its address is committed.
  const addressOf = (node: NodeEntry): string => {
    const listed = gossip.addressFor(node)
    return parseIp(listed) === undefined ? listed : (engineControlOf(cluster).peers?.addressOf(node.nodeId) ?? listed)
  }
  return gossip.list.nodes
    .map(node => ({
      ...memberOf({ ...node, address: addressOf(node) }),
      isRunning: cluster.members.includes(node.nodeId),
      isLeaving: node.isLeaving,
    }))
    .sort((a, b) => a.nodeId - b.nodeId)
}

export async function addNode(cluster: ClusterHandle, node: ClusterMember): Promise<void> {
  checkObject('node', node)
  checkOptions(node, MEMBER_CHECKS, 'addNode', STRICT)
  await membershipOf(cluster).editor.add(node)
}

export async function removeNode(cluster: ClusterHandle, nodeId: number, options: WaitOptions = {}): Promise<void> {
  checkNodeId('nodeId', nodeId)
  checkOptions(options, WAIT_CHECKS, 'removeNode', STRICT)
  await membershipOf(cluster).editor.remove(nodeId, options)
}

export async function setNodeAddress(cluster: ClusterHandle, nodeId: number, address: string): Promise<void> {
  await membershipOf(cluster).editor.setAddress(nodeId, address)
}
