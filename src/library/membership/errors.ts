// The error of a node that is not in its cluster's node list.

import { CsError } from '../../base/cs-errors.js'
import { ClusterError, keepErrorNames } from '../core/errors.js'

/** This node was removed from its cluster, or was never added to it. */
export class NotAMemberError extends ClusterError {
  readonly nodeId: number
  /** False if the node was never a member. */
  readonly wasRemoved: boolean

  constructor(nodeId: number, wasRemoved: boolean) {
    super(
      CsError.ACCESS,
      wasRemoved
        ? `node ${nodeId} was removed from the cluster. To bring it back, call addNode on a member, or joinCluster with rejoin: true`
        : `node ${nodeId} is not in the stored node list of the cluster, which wins over config.nodes. Call addNode on a member first, or start this node with joinCluster`,
    )
    this.nodeId = nodeId
    this.wasRemoved = wasRemoved
  }
}
keepErrorNames({ NotAMemberError })
