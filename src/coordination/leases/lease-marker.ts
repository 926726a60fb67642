// Shows the engines that a service waits for the lease of a removed node; without that, `totem.remove_slow_nodes`
// removes no node. One member speaks for all replicas, so none joins while others may run an old log without leases.
// In: the level of a replica. Out: a membership in an idle process group, which ends with the process.

import type { ClusterHandle } from '../../connection/core/handle.js'
import { readRemovesSlowNodes } from '../../connection/core/ring-change-time.js'
import { leaseGroupOf } from '../../engine/services/cpg/shared-groups.js'
import { IdleGroup } from './idle-group.js'

/** Call `review` for each ring too, because a change of the key forms a new one. */
export class LeaseMarker extends IdleGroup {
  constructor(cluster: ClusterHandle, service: string, hasLeases: () => boolean) {
    super(cluster, leaseGroupOf(service), hasLeases, () => readRemovesSlowNodes(cluster))
  }
}
