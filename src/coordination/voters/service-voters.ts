// Chooses the voters of a built-in service, and whether it follows the cluster's quorum (docs/how-to/two-nodes.md). In:
// the configuration map of this node, the name of the service. Out: options for its replica, and quorum decisions for
// it.
//
// If a reload lets the quorum split, or removes `vsftype: none`, the running services need a majority at once. After
// the opposite change, they wait until the coordination servers restart. If the files of the nodes disagree, a node
// with `shared_state: majority` never continues alone.

import { CsError } from '../../base/cs-errors.js'
import { traitsOf } from '../../base/service-traits.js'
import { FeatureKey } from '../../connection/core/context.js'
import { ClusterError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { ConfiguredNodes, type NodeLists } from '../../connection/core/nodelist/configured-nodes.js'
import { readSetup } from '../../connection/core/nodelist/shared-state-setup.js'
import { splitCause } from '../../engine/config/quorum-split.js'
import {
  commitRule,
  hasPrimaryComponent,
  listsVoters,
  loneNodeAdvice,
  lossText,
  refusalText,
  splitProtection,
} from '../../engine/config/shared-state.js'
import { checkNodelist, configuredVoters } from '../../replication/arguments.js'
import { countVoters, majorityOf } from '../../replication/consensus/voters.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import { RingPauses } from '../leases/ring-pauses.js'
import type { FolderGuard } from '../storage/service-storage.js'
import { PrimaryComponent } from './primary-component.js'
import { type DecisionListener, QuorumDecisions } from './quorum-decisions.js'
import { SplitWatch } from './split-watch.js'

const SERVICE_VOTERS_LOG = new FeatureKey<Set<string>>()

export interface ServiceVoters {
  readonly configured: { readonly lists: NodeLists | undefined }
  readonly followsQuorum: boolean
  /** True if both sides of a partition can continue, so that a merge has to choose between their writes. */
  readonly canSplit?: boolean
  /** From feature level 6 on, it replaces the cluster's quorum. */
  readonly primary?: PrimaryComponent | undefined
  /** Set if any service of this node has a primary component, because all share one folder. */
  readonly folderGuard?: FolderGuard | undefined
  readonly loneNodeAdvice?: string | undefined
  /** Whether the service has started with a protection against a split. Undefined if no reload can change that. */
  readonly isProtected?: boolean | undefined
}

/** Rejects with INVALID_PARAM if the configuration does not allow the service. */
export async function serviceVoters(cluster: ClusterHandle, service: string): Promise<ServiceVoters> {
  const configured = await configuredVoters(cluster)
  const setup = await readSetup(cluster)
  if (setup === undefined) {
    checkNodelist(cluster, `the service '${service}' needs`)
    return { configured, followsQuorum: false }
  }
  const { kind } = traitsOf(service)
  const rule = commitRule(setup, kind)
  if (rule === undefined) {
    const message = `the service '${service}' cannot start: ${refusalText(setup, kind)}`
    logOnce(cluster, 'error', `Configuration error: ${message}.`)
    throw new ClusterError(CsError.INVALID_PARAM, message)
  }
  const advice = loneNodeAdvice(setup, kind)
  const isProtected = splitProtection(setup, kind) !== undefined
  if (rule === 'majority')
    return { configured, followsQuorum: false, loneNodeAdvice: advice, isProtected: isProtected || undefined }
  const component = hasPrimaryComponent(setup, 'sa data')
    ? PrimaryComponent.of(cluster, hasPrimaryComponent(setup))
    : undefined
  const primary = hasPrimaryComponent(setup, kind) ? component : undefined
  if (primary === undefined)
    logOnce(cluster, 'notice', `The service '${service}' follows the cluster's quorum. ${lossText(setup, [kind])}`)
  return {
    configured: listsVoters(setup) ? configured : new ReplicaNodes(cluster.nodeId),
    followsQuorum: true,
    canSplit: splitCause(setup) !== undefined,
    primary,
    folderGuard: primary ?? component?.managerGuard,
    loneNodeAdvice: advice,
    isProtected: kind === 'sa data' || kind === 'sa locks' ? isProtected : undefined,
  }
}

/** False if the configuration does not provide for the service, such as maps with an old multicast file. */
export async function isServiceConfigured(cluster: ClusterHandle, service: string): Promise<boolean> {
  const configured = await ConfiguredNodes.of(cluster)
  if ((await configured.source()) !== 'none') return true
  const setup = await readSetup(cluster)
  return setup?.list !== 'none' || commitRule(setup, traitsOf(service).kind) !== undefined
}

/**
 * Passes quorum decisions to the driver, and watches for pauses and reloads. Call it before the driver joins, and the
 * returned function after it closes.
 */
export async function followQuorum(
  cluster: ClusterHandle,
  driver: ReplicaDriver<unknown>,
  { configured, followsQuorum, primary, isProtected }: ServiceVoters,
): Promise<() => void> {
  const watch = isProtected === undefined ? undefined : SplitWatch.of(cluster)
  if (!followsQuorum) return (await watch?.listen(true, () => {})) ?? ((): void => {})
  if (configured instanceof ReplicaNodes) configured.driver = driver
  let last: Parameters<DecisionListener> | undefined
  const decide: DecisionListener = (ringSeq, isQuorate, members) => {
    last = [ringSeq, isQuorate, members]
    const { voters = [] } = driver.algorithm
    const isMinority = voters.length > 0 && countVoters(voters, new Set(members)) < majorityOf(voters)
    driver.quorumChanged(ringSeq, isQuorate && !(watch?.canSplit && !isProtected && isMinority))
  }
  const unwatchSplit = await watch?.listen(isProtected === true, () => last && decide(...last))
  const unlisten = await QuorumDecisions.of(cluster).listen(decide)
  const unwatch = RingPauses.of(cluster).watch()
  const unfollow = await primary?.follow(driver)
  return () => {
    unfollow?.()
    unlisten()
    unwatchSplit?.()
    unwatch()
  }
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
