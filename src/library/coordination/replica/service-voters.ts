// Chooses the voters of a built-in service, and whether it follows the cluster's quorum (docs/how-to/two-nodes.md). In:
// the configuration map of this node, the name of the service. Out: options for its replica, and quorum decisions for
// it.

import { CsError } from '../../../base/cs-errors.js'
import { traitsOf } from '../../../base/service-traits.js'
import type { MapValue } from '../../../engine/config/map.js'
import {
  commitRule,
  hasPrimaryComponent,
  listsVoters,
  lossText,
  refusalText,
  type SharedStateSetup,
  splitCause,
  VSFTYPE_KEY,
} from '../../../engine/config/shared-state.js'
import { FeatureKey } from '../../core/context.js'
import { ClusterError } from '../../core/errors.js'
import type { ClusterHandle } from '../../core/handle.js'
import { ConfiguredNodes, type NodeLists } from '../../core/nodelist/configured-nodes.js'
import { checkNodelist, configuredVoters } from '../../replication/arguments.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import { PrimaryComponent } from './primary-component.js'
import { QuorumDecisions } from './quorum-decisions.js'
import { RingPauses } from './ring-pauses.js'

const SERVICE_VOTERS_LOG = new FeatureKey<Set<string>>()

export interface ServiceVoters {
  readonly configured: { readonly lists: NodeLists | undefined }
  readonly followsQuorum: boolean
  /** True if both sides of a partition can continue, so that a merge has to choose between their writes. */
  readonly canSplit?: boolean
  /** From feature level 6 on, it replaces the cluster's quorum. */
  readonly primary?: PrimaryComponent | undefined
}

/** Rejects with INVALID_PARAM if the configuration does not allow the service. */
export async function serviceVoters(cluster: ClusterHandle, service: string): Promise<ServiceVoters> {
  const configured = await configuredVoters(cluster, true)
  const setup = await readSetup(cluster, configured)
  if (setup === undefined) {
    checkNodelist(cluster, `the service '${service}' needs`)
    return { configured, followsQuorum: false }
  }
  const { kind } = traitsOf(service)
  const rule = commitRule(setup, kind)
  if (rule === undefined) {
    const message = `the service '${service}' cannot start: ${refusalText(setup)}`
    logOnce(cluster, 'error', `Configuration error: ${message}.`)
    throw new ClusterError(CsError.INVALID_PARAM, message)
  }
  if (rule === 'majority') return { configured, followsQuorum: false }
  const primary = hasPrimaryComponent(setup) ? PrimaryComponent.of(cluster) : undefined
  if (primary === undefined)
    logOnce(cluster, 'notice', `The service '${service}' follows the cluster's quorum. ${lossText(setup, [kind])}`)
  return {
    configured: listsVoters(setup) ? configured : new ReplicaNodes(cluster.nodeId),
    followsQuorum: true,
    canSplit: splitCause(setup) !== undefined,
    primary,
  }
}

/** False if the configuration does not provide for the service, such as maps with an old multicast file. */
export async function isServiceConfigured(cluster: ClusterHandle, service: string): Promise<boolean> {
  const configured = await ConfiguredNodes.of(cluster)
  if ((await configured.source()) !== 'none') return true
  const setup = await readSetup(cluster, configured)
  return setup?.list !== 'none' || commitRule(setup, traitsOf(service).kind) !== undefined
}

/**
 * Passes quorum decisions to the driver, and watches for pauses. Call it before the driver joins, and the returned
 * function after it closes.
 */
export async function followQuorum(
  cluster: ClusterHandle,
  driver: ReplicaDriver<unknown>,
  { configured, followsQuorum, primary }: ServiceVoters,
): Promise<() => void> {
  if (!followsQuorum) return () => {}
  if (configured instanceof ReplicaNodes) configured.driver = driver
  const unlisten = await QuorumDecisions.of(cluster).listen((ringSeq, isQuorate) =>
    driver.quorumChanged(ringSeq, isQuorate),
  )
  const unwatch = RingPauses.of(cluster).watch()
  const unfollow = await primary?.follow(driver)
  return () => {
    unfollow?.()
    unlisten()
    unwatch()
  }
}

/** Reads the quorum configuration. Undefined if the nodes could not be read from the configuration map. */
async function readSetup(cluster: ClusterHandle, configured: ConfiguredNodes): Promise<SharedStateSetup | undefined> {
  const list = await configured.source()
  if (list === undefined) return undefined
  const map = new Map<string, MapValue>()
  for await (const [key, value] of cluster.cmap.entries('quorum.')) map.set(key, value)
  const filter = list === 'none' ? await cluster.cmap.get(VSFTYPE_KEY) : undefined
  if (filter !== undefined) map.set(VSFTYPE_KEY, filter)
  return { list, voters: configured.lists?.voters.length ?? 0, map }
}

/** Logs a message only once, because a service that cannot start is retried every second. */
function logOnce({ context }: ClusterHandle, level: 'error' | 'notice', message: string): void {
  const logged = context.feature(SERVICE_VOTERS_LOG, () => new Set<string>())
  if (!logged.has(message)) context.log(level, message)
  logged.add(message)
}

/** The voters if the file names none: the nodes that run a replica now. A new state waits for no other node. */
class ReplicaNodes {
  driver: ReplicaDriver<unknown> | undefined
  #members: unknown
  #lists: NodeLists

  constructor(nodeId: number) {
    this.#lists = { nodes: [], voters: [nodeId] }
  }

  get lists(): NodeLists {
    const members = this.driver?.algorithm.members
    if (members === undefined || members === this.#members) return this.#lists
    this.#members = members
    const voters = [...new Set(members.map(member => member.nodeId))].sort((a, b) => a - b)
    if (voters.length > 0 && voters.join() !== this.#lists.voters.join()) this.#lists = { nodes: [], voters }
    return this.#lists
  }
}
