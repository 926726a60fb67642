// The replicas of `replicate()` in the terms of the coordination services, so that readiness, stop checks and metrics
// treat both alike. In: the registry of this process. Out: one list, and the status of each replica.

import { escapeControls } from '../../../base/printable.js'
import { REPLICA_PREFIX } from '../../../runtime/observe/metrics.js'
import type { ClusterHandle } from '../../core/handle.js'
import { ConfiguredNodes } from '../../core/nodelist/configured-nodes.js'
import {
  type ApplicationReplica,
  applicationReplicas,
  stoppedReplicas,
  whyHung,
  whyStopped,
} from '../../replication/registry.js'
import { type UncoveredReplica, uncoveredLine } from '../../replication/uncovered.js'
import {
  type ReplicaExpectations,
  replicaStatus,
  type ServiceStatus,
  unavailableStatus,
} from '../replica/service-status.js'

/**
 * How long a replica waits for its vote before it is ready without one. By default the voters do not change while a
 * replica runs the previous release, or has fixed voters.
 */
export const VOTE_WAIT_MS = 10_000

export interface ListedReplica {
  /** With a prefix, which keeps it apart from the names of services. */
  readonly name: string
  readonly hasMajority: boolean
  /** Undefined if it has stopped. */
  readonly open: ApplicationReplica | undefined
  readonly expected: ReplicaExpectations
  /** Why it applies no commands: it has stopped, or hangs. The cure is a restart, so this never forbids one. */
  readonly fault: string | undefined
}

/** The replicas that the application has opened in this process, and not closed. */
export async function listReplicas(cluster: ClusterHandle): Promise<readonly ListedReplica[]> {
  const { nodeId } = cluster
  const open = applicationReplicas(cluster)
  const isConfigured = [...open.values()].some(({ voters }) => voters === 'configuration')
  const configured = (isConfigured && (await ConfiguredNodes.of(cluster)).lists?.voters) || []
  const expectedVoters = ({ voters, registration, driver }: ApplicationReplica): readonly number[] => {
    if (voters === 'configuration') return configured
    const now = driver.timers.now()
    return voters === 'nodes' && now - (registration.activeAt ?? now) < VOTE_WAIT_MS ? [nodeId] : []
  }
  const stopped = [...stoppedReplicas(cluster)].filter(([name]) => !open.has(name))
  return [
    ...Array.from(open, ([name, replica]) => ({
      name: replicaLabel(name),
      hasMajority: replica.driver.algorithm.control !== undefined,
      open: replica,
      expected: { nodeId, voters: expectedVoters(replica), mustStore: true },
      fault: whyHung(replica),
    })),
    ...stopped.map(([name, replica]) => ({
      name: replicaLabel(name),
      hasMajority: replica.hasMajority,
      open: undefined,
      expected: { nodeId, voters: [], mustStore: true },
      fault: escapeControls(whyStopped(replica)),
    })),
  ]
}

export function replicaLabel(name: string): string {
  return REPLICA_PREFIX + name
}

/**
 * The status for `ready()`. It does not wait for a voter that has never run the replica: an application on three of
 * five nodes would never start.
 */
export async function applicationStatus(cluster: ClusterHandle): Promise<readonly ServiceStatus[]> {
  return (await listReplicas(cluster))
    .filter(({ hasMajority }) => hasMajority)
    .map(({ name, open, expected, fault }) =>
      open === undefined || fault !== undefined
        ? unavailableStatus(name, fault ?? '')
        : replicaStatus(name, open.driver, { ...expected, unawaited: votersNeverSeen(open) }),
    )
}

export function votersNeverSeen({ driver, registration }: ApplicationReplica): readonly number[] {
  const recorded = driver.status.directories?.recorded ?? []
  const wasSeen = (voter: number): boolean =>
    registration.nodes.has(voter) || recorded.some(({ nodeId }) => nodeId === voter)
  return (driver.algorithm.voters ?? []).filter(voter => !wasSeen(voter))
}

/** For an operation whose result has no place for these names. */
export function logUncovered(cluster: ClusterHandle, operation: string, replicas: readonly UncoveredReplica[]): void {
  for (const replica of replicas) cluster.context.alert('warning', `In ${operation}, ${uncoveredLine(replica)}.`)
}
