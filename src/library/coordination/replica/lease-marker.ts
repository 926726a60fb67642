// Shows the engines that a service waits for the lease of a removed node, which it does not at feature level 1. Until
// then, `totem.remove_slow_nodes` removes no node. In: the level of a replica. Out: a membership in an idle process
// group, which every node knows and which ends with the process. Older releases never join it.

import { leaseGroupOf } from '../../../engine/services/cpg/shared-groups.js'
import type { ClusterHandle } from '../../core/handle.js'
import { readRemovesSlowNodes } from '../../core/ring-change-time.js'
import { IdleGroup } from './idle-group.js'

/** Call `review` for each ring too, because a change of the key forms a new one. */
export class LeaseMarker extends IdleGroup {
  constructor(cluster: ClusterHandle, service: string, hasLeases: () => boolean) {
    super(cluster, leaseGroupOf(service), hasLeases, () => readRemovesSlowNodes(cluster))
  }
}
