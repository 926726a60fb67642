// The error of a node that is not in its cluster's node list, or whose disk has been replaced.

import { CsError } from '../../base/cs-errors.js'
import type { Wording } from '../../base/program-wording.js'
import { ClusterError, keepErrorNames } from '../../connection/core/errors.js'

/**
 * This node was removed from its cluster, was never added to it, has another `clusterName` than its peers, or has a
 * disk that another one has replaced.
 */
export class NotAMemberError extends ClusterError {
  /** The id of this node. */
  readonly nodeId: number
  /** False if the node was never a member, or if it is superseded. */
  readonly wasRemoved: boolean
  /** True if the node is listed, but the cluster has recorded another disk for it, or retired its address. */
  readonly isSuperseded: boolean = false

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

export function supersededError(
  nodeId: number,
  by: number,
  folder: string | undefined,
  wording: Wording,
): NotAMemberError {
  const message =
    `the disk of this host is superseded: node ${by} reports that another disk has replaced it as node ${nodeId}, ` +
    `so the state in ${folder} is outdated. To use this host again, ${wording.setAside}, and ` +
    `${wording.addAsNewNode}. Only if all other nodes are lost, start it alone and ${wording.forceRecovery}`
  return replacedError(nodeId, message)
}

export function retiredError(nodeId: number, address: string, wording: Wording): NotAMemberError {
  return replacedError(nodeId, retiredReason(nodeId, address, wording))
}

export function retiredReason(nodeId: number, address: string, wording: Wording): string {
  return (
    `the address ${address} is retired for node ${nodeId}, which has moved to another host, and this host lacks the ` +
    `state of the cluster. If it is to be node ${nodeId} again, stop that node, and ` +
    `${wording.setAddress(nodeId, address)}. Otherwise ${wording.addAsNewNode}`
  )
}

/** `fault` says which peer has another name. */
export function otherNameError(nodeId: number, fault: string, wording: Wording): NotAMemberError {
  const message =
    `${fault}, and must not continue without a majority of its own cluster. ` +
    `Give one of the clusters other addresses or another port. ${wording.otherClusterName}`
  return replacedError(nodeId, message, false)
}

function replacedError(nodeId: number, message: string, isSuperseded = true): NotAMemberError {
  const error = new NotAMemberError(nodeId, false)
  return Object.assign(error, {
    message,
    isSuperseded,
    stack: error.stack?.replace(error.message, () => message),
  })
}
