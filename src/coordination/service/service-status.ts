// Whether a coordination service is ready on this node, and where its state is kept. In: the driver of a replica. Out:
// a plain object for applications, for the clients of the coordination server, and for the command line.

import { escapeControls } from '../../base/printable.js'
import { REPLICATED_SERVICES, SESSION_SERVICES } from '../../base/service-traits.js'
import { nodesInWords } from '../../connection/core/members.js'
import { majorityOf } from '../../replication/consensus/voters.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import type { ServiceBackend } from './service-backend.js'

/** Whether a coordination service is ready on this node, and where its state is stored. */
export interface ServiceStatus {
  /** The name of the service, such as `locks`, `maps` or `queues`. */
  readonly service: string
  /**
   * True if this node has the state and its vote, and the service would survive the stop of another node. Also true
   * with a `warning`.
   */
  readonly isReady: boolean
  /** Why `isReady` is false, as text for an operator. */
  readonly notReadyReason?: string
  /** Set if the service needs a forced recovery, but no voter reports data in it. Its calls wait. */
  readonly warning?: string
  /** `disk`: acknowledged writes survive a power cut of all nodes. `unknown`: this node does not have the state. */
  readonly storage: 'disk' | 'memory only' | 'unknown'
  /** Why `storage` is `memory only`, as text for an operator. */
  readonly memoryOnlyReason?: string
}

/** The duties of the replica in this process, from the configuration. */
export interface ReplicaExpectations {
  readonly nodeId: number
  /** The nodes that must become voters. Empty if the application chooses them. */
  readonly voters: readonly number[]
  /** The voters whose absence does not count against readiness. */
  readonly unawaited?: readonly number[]
  /** False if another process keeps this node's copy on disk. */
  readonly mustStore: boolean
  /** True if this embedded node, server or agent runs without a state directory. */
  readonly isMemoryOnly?: boolean
  /** Why the directory could not be opened. */
  readonly failure?: string | undefined
  /** Why the replica refuses the writes of applications. */
  readonly refusal?: string | undefined
}

export function unavailableStatus(service: string, notReadyReason: string): ServiceStatus {
  return { service, isReady: false, notReadyReason, storage: 'unknown' }
}

/** Returns the status as a client sees it, for a coordination server that does not report its own. */
export function clientStatus(service: string, { state, identity }: ServiceBackend<unknown>): ServiceStatus {
  if (state !== 'active') return unavailableStatus(service, 'the coordination server has no majority')
  if (identity?.isDurable === true) return { service, isReady: true, storage: 'disk' }
  const memoryOnlyReason = 'the coordination server of this node does not report why'
  return { service, isReady: true, storage: 'memory only', memoryOnlyReason }
}

export function replicaStatus(
  service: string,
  driver: ReplicaDriver<unknown>,
  expected: ReplicaExpectations,
): ServiceStatus {
  const { isDurable, memoryOnlyReason, stateId } = driver.status
  const own = replicaReadiness(driver, expected)
  const notReadyReason = own.notReadyReason ?? (own.warning ? undefined : whyNoNodeMayStop(driver, expected))
  const readiness = notReadyReason === undefined ? { isReady: true, ...own } : { isReady: false, notReadyReason }
  if (isDurable) return { service, ...readiness, storage: 'disk' }
  if (stateId === undefined) return { service, ...readiness, storage: 'unknown' }
  const reason = [memoryOnlyReason, expected.failure].filter(text => text !== undefined).join(': ')
  return { service, ...readiness, storage: 'memory only', memoryOnlyReason: reason }
}

/** The definition of a ready replica, for health checks, metrics and `ready()` alike. Empty if all is well. */
export function replicaReadiness(
  driver: ReplicaDriver<unknown>,
  expected: ReplicaExpectations,
): Pick<ServiceStatus, 'notReadyReason' | 'warning'> {
  const reason = whyNotReady(driver, expected)
  if (reason === undefined) return {}
  const hasDiskError = expected.failure !== undefined || driver.diskError !== undefined
  if (hasDiskError || !driver.algorithm.blockingReason?.isUnused) return { notReadyReason: reason }
  const effects = 'calls wait, and no node is ready while a voter is down'
  return { warning: `no voter reports data, but until a forced recovery, ${effects}: ${reason}` }
}

function whyNotReady(driver: ReplicaDriver<unknown>, expected: ReplicaExpectations): string | undefined {
  const { nodeId, mustStore } = expected
  const { state, blockingReason, control, voters = [] } = driver.algorithm
  const { isReady, isDurable, missingVoters, settledVoters } = driver.status
  // A state that works in memory needs no directory. `memoryOnlyReason` and a metric report the failure.
  const failure = (isDurable || state !== 'active' ? expected.failure : undefined) ?? driver.diskError?.message
  if (failure !== undefined) return `this node cannot write the state to disk: ${failure}`
  if (state !== 'active') return blockingReason?.text ?? 'this node does not have the state yet'
  if (expected.refusal !== undefined) return expected.refusal
  // A replica without `control` runs the optimistic algorithm, which has no voters.
  if (expected.voters.includes(nodeId) && control !== undefined && !settledVoters?.includes(nodeId)) {
    const lacksDirectory = isDurable && expected.isMemoryOnly
    if (!voters.includes(nodeId))
      return `this node is not a voter yet${lacksDirectory ? ', because it has no state directory' : ''}`
    const cause = missingVoters.length === 0 ? '' : `; it waits for ${nodesInWords(missingVoters)}`
    return blockingReason?.text ?? `a change of the voters is not committed yet${cause}`
  }
  if (missingVoters.includes(nodeId) && isDurable && expected.isMemoryOnly)
    return 'this node is a voter of a state on disk, but has no state directory; restart it with one'
  if (missingVoters.includes(nodeId))
    return `this node does not ${isDurable ? 'have the latest state on disk' : 'hold the state'} yet`
  return isReady || (isDurable && !mustStore) ? undefined : 'this node is still catching up'
}

function whyNoNodeMayStop(driver: ReplicaDriver<unknown>, expected: ReplicaExpectations): string | undefined {
  const { control, members, voters = [] } = driver.algorithm
  const { isDurable, missingVoters: absent, stalledVoters } = driver.status
  const missingVoters = [...new Set([...absent, ...stalledVoters])]
  if (control === undefined || voters.length - missingVoters.length > majorityOf(voters)) return undefined
  const awaited = missingVoters.filter(voter => !expected.unawaited?.includes(voter))
  if (awaited.length > 0) {
    const stopped = awaited.filter(id => !members.some(({ nodeId }) => nodeId === id))
    const cause = stopped.length > 0 ? `, but no replica runs on ${nodesInWords(stopped)}` : ''
    const verb = isDurable ? 'store' : 'hold'
    return `${nodesInWords(awaited)} must ${verb} the state before another node may stop${cause}`
  }
  const joining = expected.voters.filter(id => !voters.includes(id) && members.some(({ nodeId }) => nodeId === id))
  return joining.length === 0 ? undefined : `${nodesInWords(joining)} must vote before another node may stop`
}

export const ALL_SERVICES = 'all services'

/**
 * Names the services that share one cause. Most users have never seen the availability manager and the SA Forum
 * services, so several of those are named only if the cause is theirs alone. Other names, such as those of an
 * application's replicas, are kept. `all` are the services that were examined.
 */
export function servicesInWords(names: readonly string[], all: readonly string[] = REPLICATED_SERVICES): string {
  if (all.every(name => names.includes(name)))
    return [ALL_SERVICES, ...names.filter(name => !all.includes(name))].join(', ')
  const rare = names.filter(name => all.includes(name) && !SESSION_SERVICES.includes(name))
  if (rare.length < 2 || !names.some(name => SESSION_SERVICES.includes(name))) return names.join(', ')
  return `${names.filter(name => !rare.includes(name)).join(', ')} and ${rare.length} other services`
}

/** One line for each warning, with the services that have it. */
export function warningLines(
  services: readonly { readonly name: string; readonly warning?: string }[],
): readonly string[] {
  return linesByText(services.flatMap(({ name, warning }) => (warning === undefined ? [] : [[name, warning] as const])))
}

/** One line for each text, with the services that it is about: `locks, maps: TEXT`. */
export function linesByText(
  texts: readonly (readonly [service: string, text: string])[],
  all?: readonly string[],
): readonly string[] {
  const services = new Map<string, string[]>()
  for (const [service, text] of texts) services.set(text, [...(services.get(text) ?? []), service])
  return Array.from(services, ([text, names]) => `${escapeControls(servicesInWords(names, all))}: ${text}`)
}
