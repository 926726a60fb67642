// The one check of a server's feature level in a client. All later calls assume the lowest running level.

import { CsError } from '../../base/cs-errors.js'
import { ClusterError, withFate } from '../../connection/core/errors.js'
import { LOWEST_RUNNING_LEVEL, supportsLevel } from '../../replication/consensus/feature-rules.js'

export function oldServerError(service: string): Error {
  const fact = `the coordination server runs the service '${service}' below feature level ${LOWEST_RUNNING_LEVEL}`
  const advice = 'upgrade all nodes to 0.5.0 or later, and run corosync-services --finalize-upgrade'
  return withFate(new ClusterError(CsError.NOT_SUPPORTED, `${fact}; ${advice}`), 'no')
}

/** True if a state of this level could not apply the commands of this client. */
export function isOldServerLevel(reported: number | undefined): boolean {
  return !supportsLevel(reported ?? 0, LOWEST_RUNNING_LEVEL)
}
