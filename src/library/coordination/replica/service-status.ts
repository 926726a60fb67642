// Whether a coordination service is ready on this node, and where its state is kept. In: the driver of a replica. Out:
// a plain object for applications, for the clients of the coordination server, and for the command line.

import { nodesInWords } from '../../core/members.js'
import { majorityOf } from '../../replication/consensus/voters.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import type { ServiceBackend } from '../common/service-backend.js'

export interface ServiceStatus {
  readonly service: string
  /** True if this node has the state, and the service would survive the stop of another node. */
  readonly isReady: boolean
  readonly notReadyReason?: string
  /** `disk`: acknowledged writes survive a power cut of all nodes. `unknown`: this node does not have the state. */
  readonly storage: 'disk' | 'memory only' | 'unknown'
  readonly memoryOnlyReason?: string
}

/** The directory of the replica in this process. */
export interface DirectoryFacts {
  /** True if this process is responsible for keeping the node's copy on disk. */
  readonly isExpected: boolean
  /** Why the directory could not be opened. */
  readonly failure: string | undefined
}

export function unavailableStatus(service: string, notReadyReason: string): ServiceStatus {
  return { service, isReady: false, notReadyReason, storage: 'unknown' }
}

/** Returns the status as a client sees it, for a coordination server that does not report its own. */
export function clientStatus(service: string, { state, identity }: ServiceBackend<unknown>): ServiceStatus {
  if (state !== 'active') return unavailableStatus(service, 'the coordination server has no majority')
  if (identity?.isDurable === true) return { service, isReady: true, storage: 'disk' }
  const memoryOnlyReason = 'the coordination server of this node is of an older release'
  return { service, isReady: true, storage: 'memory only', memoryOnlyReason }
}

export function replicaStatus(service: string, driver: ReplicaDriver<unknown>, facts: DirectoryFacts): ServiceStatus {
  const { isDurable, memoryOnlyReason, stateId } = driver.status
  const notReadyReason = whyNotReady(driver, facts)
  const readiness = notReadyReason === undefined ? { isReady: true } : { isReady: false, notReadyReason }
  if (isDurable) return { service, ...readiness, storage: 'disk' }
  if (stateId === undefined) return { service, ...readiness, storage: 'unknown' }
  const reason = [memoryOnlyReason, facts.failure].filter(text => text !== undefined).join(': ')
  return { service, ...readiness, storage: 'memory only', memoryOnlyReason: reason }
}

function whyNotReady(driver: ReplicaDriver<unknown>, { isExpected, failure }: DirectoryFacts): string | undefined {
  const { state, blockingReason, voters = [] } = driver.algorithm
  const { isReady, isDurable, missingVoters } = driver.status
  if (state !== 'active') return blockingReason?.text ?? 'this node does not have the state yet'
  if (isDurable && isExpected && (failure !== undefined || driver.diskError !== undefined)) {
    return `this node cannot write the state to disk: ${failure ?? driver.diskError?.message}`
  }
  if (!isReady && isExpected) return 'this node has not written the state to disk yet'
  if (missingVoters.length === 0 || voters.length - missingVoters.length > majorityOf(voters)) return undefined
  return `${nodesInWords(missingVoters)} must ${isDurable ? 'store' : 'hold'} the state before another node may stop`
}

/** One line for each text, with the services that it is about: `locks, maps: TEXT`. */
export function linesByText(texts: readonly (readonly [service: string, text: string])[]): readonly string[] {
  const services = new Map<string, string[]>()
  for (const [service, text] of texts) services.set(text, [...(services.get(text) ?? []), service])
  return Array.from(services, ([text, names]) => `${names.join(', ')}: ${text}`)
}
