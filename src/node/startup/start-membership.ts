// Starts the node list (membership/) of an embedded node. In: its configuration. Out: a running `MembershipDriver`.

import type { ClusterHandle } from '../../connection/core/handle.js'
import { U32_MAX } from '../../connection/core/validation/arguments.js'
import { checkLoopback } from '../../connection/embedded/encryption.js'
import type { NodeDescription } from '../../connection/embedded/node-description.js'
import { haltListenerOf } from '../../coordination/service/service-replica.js'
import { awaitFolderAtStart } from '../../coordination/storage/storage-wait.js'
import type { Configuration } from '../../engine/config/index.js'
import type { NameSetup } from '../../runtime/executive/name-check.js'
import { engineControlOf } from '../cluster/cluster-membership.js'
import { MembershipDriver } from '../membership/driver.js'
import type { JoinedPlace, KnownList } from '../membership/gossip.js'
import { readListFile } from '../membership/list-file.js'
import { KNET_NODE_ID_MAX, normalAddress } from '../membership/member-checks.js'
import { type ClusterMember, givenList, isProvisional } from '../membership/node-list.js'
import { settingsOf } from '../membership/settings.js'
import { servicesLoaded } from '../operations/services.js'

/** The node list from `joinCluster`. */
export interface JoinedList extends KnownList, JoinedPlace {
  /** Its option `member`. */
  readonly members: readonly string[]
}

export interface MembershipStart {
  readonly description: NodeDescription
  readonly configuration: Configuration
  /** The node's folder, if it has one. */
  readonly folder: string | undefined
  readonly joined: JoinedList | undefined
  /** False if the node is known to have no state on disk. */
  readonly hasStoredState: boolean
  /** True if the node has neither encryption nor `encryption: false`. */
  readonly isLoopbackOnly: boolean
}

/** True if `withMembership` manages the list of a node from a description. Its engine must then start isolated. */
export function hasChangingList({ transport, legacyWire }: Configuration): boolean {
  return legacyWire === undefined && (transport === 'udpu' || transport === 'knet')
}

export function nameSetupOf({ clusterName = '', crypto, map, mcastPort }: Configuration): NameSetup {
  const port = map.getNumber('totem.interface.0.mcastport', 'u16') ?? mcastPort
  return { clusterName, port, keys: [crypto?.key, crypto?.nextKey].filter(key => key !== undefined) }
}

export function describedNodes({ nodes }: NodeDescription): readonly ClusterMember[] {
  return nodes.map(({ nodeId, address, name, sharedState }) => ({
    nodeId,
    address: normalAddress(address),
    ...(typeof name === 'string' && { name }),
    sharedState: sharedState !== false,
  }))
}

/**
 * Applies the stored list, runs `startServices`, and rejects if the node turns out not to be a member. The caller must
 * then close the cluster.
 */
export async function withMembership(
  cluster: ClusterHandle,
  { description, configuration, folder, joined, hasStoredState, isLoopbackOnly }: MembershipStart,
  startServices: () => Promise<void>,
): Promise<void> {
  const control = engineControlOf(cluster)
  const { peers } = control
  const { transport, crypto, configVersion, clusterName = '' } = configuration
  if (peers === undefined || !hasChangingList(configuration)) return startServices()
  const nodes = describedNodes(description)
  const version = Math.min(Number(configVersion), Number.MAX_SAFE_INTEGER)
  const given = givenList(nodes, joined?.list.id.configVersion ?? version)
  const file =
    joined === undefined && folder !== undefined ? await awaitFolderAtStart(folder, readListFile(folder)) : undefined
  const clusterId = file !== undefined && isProvisional(file.list.id) ? file.list.id.clusterId : ''
  const unchanged = { list: givenList(nodes, version, clusterId), removedAt: file?.removedAt }
  let hasStarted = false
  let refusal: Error | undefined
  const stop = (error: Error): void => {
    refusal ??= error
    if (!hasStarted || cluster.context.departure.isClosed) return
    control.endReason = error
    const message = `This node stops: ${error.message}.`
    // An application that has asked for it expects the end.
    if (membership.editor.isRemovingItself) cluster.context.log('notice', message, 'node_stops')
    else cluster.context.alert('error', message, 'node_stops')
    cluster.close()
  }
  const membership = new MembershipDriver(cluster, {
    peers,
    given,
    joined,
    // Until the first change, the given list applies.
    stored: joined
      ? { list: joined.list, removedAt: joined.removedAt, given: joined.given }
      : file?.list.id.version === 0
        ? unchanged
        : file,
    seeds: (joined?.members ?? nodes.map(({ address }) => address)).map(normalAddress),
    settings: settingsOf(description),
    hasNewSettings: file?.settings.clusterName !== description.clusterName || file?.settings.port !== description.port,
    clusterName,
    port: Number(description.port ?? configuration.mcastPort),
    nodeIdMax: transport === 'knet' ? KNET_NODE_ID_MAX : U32_MAX,
    ringKey: crypto?.key,
    nextKey: crypto?.nextKey,
    checkHosts: isLoopbackOnly ? checkLoopback : undefined,
    folder,
    isQuorate: async () => description.quorum?.provider !== undefined && cluster.quorum.isQuorate(),
    stop,
  })
  // While it stays in the ring, this node keeps out the member that has the same id.
  haltListenerOf(cluster).onOtherCluster = error => {
    cluster.context.departure.handOverMs = 0
    stop(error)
  }
  await membership.start()
  const enter = async (): Promise<void> => {
    if (!hasStoredState) membership.opened()
    await startServices()
    await membership.enterRing(servicesLoaded(cluster))
  }
  // A node that knows of its removal touches no replica and no ring, unless a peer has added it again.
  if (membership.gossip.isRemoved) await membership.confirm().then(enter)
  else await Promise.all([enter(), membership.confirm()])
  if (refusal !== undefined) throw refusal
  hasStarted = true
}
