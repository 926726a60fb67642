// Exports memory-only states that have diverged, which a restart would lose. In: the replicas of this process. Out:
// their snapshots. These replicas commit nothing, so neither a majority nor a pause is needed.

import { CsError } from '../../base/cs-errors.js'
import { ClusterError } from '../../connection/core/errors.js'
import type { AnyServiceReplica } from '../service/service-replica.js'
import type { ServiceSnapshot } from './backup-snapshots.js'

/** Precedes the services in a backup request. A server of an older release refuses it as an unknown service. */
export const DIVERGED_QUERY = '?diverged'

/** Throws if there is none. The caller must close the snapshots. */
export function snapshotDiverged(replicas: ReadonlyMap<string, AnyServiceReplica>): ServiceSnapshot[] {
  const snapshots = [...replicas].flatMap(([service, { divergedMachine: machine }]) =>
    machine === undefined ? [] : { service, featureLevel: machine.level, restoredAt: 0, state: machine.openBackup() },
  )
  if (snapshots.length > 0) return snapshots
  const advice = 'For a state on disk, stop the node and use --stopped-node'
  throw new ClusterError(CsError.NOT_EXIST, `this node has no diverged state in memory. ${advice}`)
}
