// The replicas of `replicate()` in this process, for readiness, stop checks, backups and the other operations.

import { FeatureKey } from '../core/context.js'
import type { ClusterHandle } from '../core/handle.js'
import type { ApplicationMachine } from './application/machine.js'
import type { ReplicaDriver } from './driver.js'

export interface ApplicationReplica {
  readonly driver: ReplicaDriver<unknown>
  readonly machine: ApplicationMachine<unknown>
  /** The voters follow all listed nodes, those without `shared_state: no`, or only `addVoter` and `removeVoter`. */
  readonly voters: 'nodes' | 'configuration' | 'fixed'
}

const REPLICAS = new FeatureKey<Map<string, ApplicationReplica>>()

/** The open replicas, by name. */
export function applicationReplicas(cluster: ClusterHandle): Map<string, ApplicationReplica> {
  return cluster.context.feature(REPLICAS, () => new Map())
}
