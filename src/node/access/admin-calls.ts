// The calls with which the tools inspect and administer a cluster (spec: calls 6). Each runs a method of `Cluster` on
// the server. rules.ts decides who may make them over the network.

import { CsError } from '../../base/cs-errors.js'
import { REPLICATED_SERVICES, traitsOf } from '../../base/service-traits.js'
import type { CallSession, CallTable } from '../../connection/call-protocol/session.js'
import { ClusterError, withFate } from '../../connection/core/errors.js'
import { ConfiguredNodes } from '../../connection/core/nodelist/configured-nodes.js'
import { unchecked } from '../../connection/core/validation/options.js'
import { type CallDefinition, defineCall } from '../../coordination/calls/define.js'
import { grantPauseMs } from '../../coordination/fencing/grant-keeper.js'
import { mapsOf } from '../../coordination/maps/replica.js'
import type { ServerStatus, UpgradeStatus } from '../../coordination/server-connection/server-requests.js'
import { loadedReplicas } from '../../coordination/service/service-replica.js'
import type { Cluster } from '../cluster/cluster.js'
import { removeNode as removeFromList } from '../cluster/cluster-membership.js'
import type { ExplainOptions, ExplainTopic } from '../health/explain/options.js'
import { membershipOf } from '../membership/lookup.js'
import { normalAddress } from '../membership/member-checks.js'
import { type ClusterMember, findNode } from '../membership/node-list.js'
import { PRIVATE_CLUSTER_NAME } from '../membership/settings.js'
import { blockedServices, forceRecovery, isServiceUnused } from '../operations/services.js'
import { nodeListing } from './node-listing.js'

export interface ServedNodeStatus extends Pick<ServerStatus, 'services'> {
  readonly upgrade: readonly UpgradeStatus[]
  readonly nodeId: number
  /** False while a voter listens, but has not yet started its replicas. */
  readonly hasStarted: boolean
  readonly hasMajority: boolean
  /** How much longer no lock is granted. Absent if there is no such pause. */
  readonly grantPauseMs?: number
}

interface AdminCall<Args> extends Omit<CallDefinition<Args>, 'run'> {
  /** A change is logged, with its caller. */
  readonly isChange?: boolean
  run(cluster: Cluster, args: Args, isRemote: boolean): unknown
}

/** The methods check these. */
const MEMBER = { nodeId: unchecked, address: unchecked }

/** The subject of a log line. */
export function callerOf({ credential, peer }: CallSession): string {
  return credential ? `The credential '${credential.name}'` : `The local user ${peer.uid}`
}

function adminCall<Args>(name: string, { run, isChange, ...checks }: AdminCall<Args>): CallTable {
  return defineCall<Args>(name, {
    ...checks,
    async run(args, { session }) {
      const { cluster, credential } = session
      if (credential === undefined) await session.authorize('administration')
      if (isChange) cluster.context.log('notice', `${callerOf(session)} has requested ${name}.`)
      return run(cluster as Cluster, args, credential !== undefined)
    },
  })
}

async function setAddress(cluster: Cluster, { nodeId, address }: ClusterMember): Promise<{ isStored: boolean }> {
  await cluster.setNodeAddress(nodeId, address)
  return { isStored: findNode(membershipOf(cluster).gossip.list, nodeId)?.address === normalAddress(address) }
}

async function addNode(cluster: Cluster, node: ClusterMember): Promise<void> {
  if ((await cluster.cmap.get('totem.cluster_name'))?.value !== PRIVATE_CLUSTER_NAME) return cluster.addNode(node)
  const reason = 'this node was started without --nodes, so no node can join it; restore its backup into a new cluster'
  throw withFate(new ClusterError(CsError.NOT_SUPPORTED, reason), 'no')
}

async function removeNode(cluster: Cluster, { nodeId }: ClusterMember): Promise<object | undefined> {
  if (nodeId !== cluster.nodeId) {
    const uncovered = await removeFromList(cluster, nodeId)
    return uncovered.length > 0 ? { uncovered } : undefined
  }
  const reason = `this server is node ${nodeId}, and would stop before it replies; remove it through another node`
  throw withFate(new ClusterError(CsError.BAD_OPERATION, reason), 'no')
}

export const ADMIN_CALLS: CallTable = {
  ...defineCall('node.status', {
    async run(_, { session }): Promise<ServedNodeStatus> {
      const cluster = session.cluster as Cluster
      const { nodeId } = cluster
      const { lists } = await ConfiguredNodes.of(cluster)
      const services = await cluster.serviceStatus()
      const isLoaded = (name: string): boolean => services.some(({ service }) => service === name)
      const hasStarted = lists?.voters.includes(nodeId) === false || ['locks', 'maps', 'queues'].every(isLoaded)
      const hasMajority = mapsOf(cluster).replica.isActive
      const pauseMs = grantPauseMs(loadedReplicas(cluster).get('locks')?.clients.replica?.gate)
      const pause = pauseMs > 0 && { grantPauseMs: pauseMs }
      return { nodeId, hasStarted, hasMajority, services, ...pause, upgrade: await cluster.upgradeStatus() }
    },
  }),
  ...defineCall('node.checkRestart', { run: (_, { session }) => (session.cluster as Cluster).health.checkRestart() }),
  ...adminCall<ExplainOptions & { readonly topic?: ExplainTopic }>('node.explain', {
    optional: { topic: unchecked, count: unchecked, nodeId: unchecked, watchdogSeconds: unchecked, without: unchecked },
    run: (cluster, { topic, ...options }) => cluster.health.explain(topic, options),
  }),
  ...adminCall('node.list', { run: nodeListing }),
  ...adminCall<ClusterMember>('node.add', { isChange: true, required: MEMBER, run: addNode }),
  ...adminCall<ClusterMember>('node.remove', {
    isChange: true,
    required: { nodeId: unchecked },
    run: removeNode,
  }),
  ...adminCall<ClusterMember>('node.setAddress', {
    isChange: true,
    required: MEMBER,
    run: setAddress,
  }),
  ...adminCall('cluster.finalizeUpgrade', {
    isChange: true,
    run: async cluster => ({ services: await cluster.finalizeUpgrade() }),
  }),
  ...adminCall('cluster.forceRecovery', {
    isChange: true,
    async run(cluster, _, isRemote) {
      // A recovered availability manager starts programs and fences nodes, unless it has no model.
      const omitted = REPLICATED_SERVICES.filter(
        name => isRemote && traitsOf(name).isPrivileged && !isServiceUnused(cluster, name),
      )
      const { services, uncovered } = await forceRecovery(cluster, omitted)
      const blocked = await blockedServices(cluster, omitted)
      return { services, omitted, ...(blocked.length > 0 && { blocked }), ...(uncovered.length > 0 && { uncovered }) }
    },
  }),
}
