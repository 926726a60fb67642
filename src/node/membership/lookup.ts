// Finds the membership driver of a cluster handle, without loading its code in a process that has none.

import { CsError } from '../../base/cs-errors.js'
import { FeatureKey } from '../../connection/core/context.js'
import { ClusterError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { MembershipDriver } from './driver.js'

const MEMBERSHIP = new FeatureKey<{ membership?: MembershipDriver }>()

/** Throws if the node list of this cluster handle cannot be changed. */
export function membershipOf(cluster: ClusterHandle): MembershipDriver {
  const { membership } = membershipSlotOf(cluster)
  if (membership !== undefined) return membership
  throw new ClusterError(
    CsError.NOT_SUPPORTED,
    'only a unicast node from joinCluster, or from startNode with a description, can change its node list. ' +
      'With corosync.conf, edit the file on all nodes, then reload each daemon and restart each embedded node',
  )
}

export function membershipSlotOf(cluster: ClusterHandle): { membership?: MembershipDriver } {
  return cluster.context.feature(MEMBERSHIP, () => ({}))
}
