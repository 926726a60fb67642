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

/** A replica that the application has not closed, and that has no running driver. */
export interface StoppedReplica {
  readonly machine: ApplicationMachine<unknown>
  readonly hasMajority: boolean
  /** Why it has ended. Undefined while it restarts after an outage. */
  readonly error: Error | undefined
}

const STOPPED = new FeatureKey<Map<string, StoppedReplica>>()
const REPLICAS = new FeatureKey<Map<string, ApplicationReplica>>()

/** The open replicas, by name. */
export function applicationReplicas(cluster: ClusterHandle): Map<string, ApplicationReplica> {
  return cluster.context.feature(REPLICAS, () => new Map())
}

/** A replica that has failed stays here until its name is opened again, or the application calls its `close`. */
export function stoppedReplicas(cluster: ClusterHandle): Map<string, StoppedReplica> {
  return cluster.context.feature(STOPPED, () => new Map())
}

export function whyStopped({ error }: StoppedReplica): string {
  return error === undefined ? 'it is restarting after an outage' : `it has stopped: ${error.message}`
}

/** Why the state of an open replica cannot be relied on. */
export function whyUnfit(_: ApplicationReplica): string | undefined {
  return undefined
}
