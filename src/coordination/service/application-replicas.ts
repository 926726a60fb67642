// The replicas of `replicate()` in the terms of the coordination services, so that readiness, stop checks and metrics
// treat both alike. In: the registry of this process. Out: one list, and the status of each replica.

import { escapeControls } from '../../base/printable.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import {
  type ApplicationReplica,
  applicationReplicas,
  followedVoters,
  stoppedReplicas,
  whyHung,
  whyStopped,
} from '../../replication/registry.js'
import { type UncoveredReplica, uncoveredLine } from '../../replication/uncovered.js'
import { REPLICA_PREFIX } from '../../runtime/observe/metrics.js'
import { type ReplicaExpectations, replicaStatus, type ServiceStatus, unavailableStatus } from './service-status.js'

export interface ListedReplica {
  /** With a prefix, which keeps it apart from the names of services. */
  readonly name: string
  readonly hasMajority: boolean
  /** Undefined if it has stopped. */
  readonly open: ApplicationReplica | undefined
  readonly expected: ReplicaExpectations
  /** Why it applies no commands: it has stopped, or hangs. The cure is a restart, so this never forbids one. */
  readonly fault: string | undefined
  /** Never fails readiness: without a majority on either side, no node would be left to serve. */
  readonly difference: string | undefined
}

/** The replicas that the application has opened in this process, and not closed. */
export function listReplicas(cluster: ClusterHandle): readonly ListedReplica[] {
  const { nodeId } = cluster
  const open = applicationReplicas(cluster)
  const stopped = [...stoppedReplicas(cluster)].filter(([name]) => !open.has(name))
  return [
    ...Array.from(open, ([name, replica]) => ({
      name: replicaLabel(name),
      hasMajority: replica.driver.algorithm.control !== undefined,
      open: replica,
      expected: { nodeId, voters: followedVoters(replica) ?? [], mustStore: true },
      fault: whyHung(replica),
      difference: replica.comparison.unresolvedDifference,
    })),
    ...stopped.map(([name, replica]) => ({
      name: replicaLabel(name),
      hasMajority: replica.hasMajority,
      open: undefined,
      expected: { nodeId, voters: [], mustStore: true },
      fault: escapeControls(whyStopped(replica)),
      difference: replica.comparison.unresolvedDifference,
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
export function applicationStatus(cluster: ClusterHandle): readonly ServiceStatus[] {
  return listReplicas(cluster)
    .filter(({ hasMajority }) => hasMajority)
    .map(({ name, open, expected, fault }) =>
      open === undefined || fault !== undefined
        ? unavailableStatus(name, fault ?? '')
        : replicaStatus(name, open.driver, { ...expected, unawaited: votersNeverSeen(open) }),
    )
}

/** Such a replica takes no part in the stop checks: it cannot probe, and its restart takes nothing away. */
export function whyHungWithoutState(replica: ApplicationReplica): string | undefined {
  return replica.driver.algorithm.state === 'waiting' ? whyHung(replica) : undefined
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
