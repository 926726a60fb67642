// The part of a backup that has the replicas of `replicate()`. In: a running cluster. Out: a snapshot of each open
// majority replica of this process, and the names of all others. Each snapshot is taken at an index of its own.

import { CsError } from '../../base/cs-errors.js'
import { ClusterError, NoQuorumError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { Timer } from '../../connection/core/timers.js'
import { closeSnapshots, type ServiceSnapshot } from '../../coordination/snapshots/backup-snapshots.js'
import { syncReplica } from '../../replication/commands.js'
import { type ApplicationReplica, applicationReplicas, whyUnfit } from '../../replication/registry.js'
import { type UncoveredReplica, uncoveredReplicas } from '../../replication/uncovered.js'
import { replicaSnapshot } from '../backup/saved-replicas.js'

/** How often a backup that waits for a replica checks whether its state machine hangs. */
const CHECK_MS = 1000

export interface ReplicaSnapshots {
  /** The caller must close them. */
  readonly snapshots: readonly ServiceSnapshot[]
  readonly uncovered: readonly UncoveredReplica[]
}

export const NO_REPLICAS: ReplicaSnapshots = { snapshots: [], uncovered: [] }

/** Rejects if an open replica has no snapshot to give, so that a backup without it does not replace one that has it. */
export async function snapshotReplicas(cluster: ClusterHandle): Promise<ReplicaSnapshots> {
  const open = [...applicationReplicas(cluster)]
  const omitted = new Map((await uncoveredReplicas(cluster)).map(({ name, reason }) => [name, reason]))
  for (const name of applicationReplicas(cluster).keys()) omitted.set(name, 'it was opened during the backup')
  const snapshots: ServiceSnapshot[] = []
  try {
    for (const [name, replica] of open) {
      omitted.delete(name)
      if (replica.driver.algorithm.control === undefined) omitted.set(name, 'its quorum is no majority')
      else snapshots.push(await snapshotOf(name, replica))
    }
  } catch (error) {
    closeSnapshots(snapshots)
    throw error
  }
  return { snapshots, uncovered: Array.from(omitted, ([name, reason]) => ({ name, reason })) }
}

async function snapshotOf(name: string, replica: ApplicationReplica): Promise<ServiceSnapshot> {
  const { driver } = replica
  const refusal = `the replica '${name}' cannot be backed up`
  const check = (): void => {
    const reason = whyUnfit(replica)
    // rule: backup-refuses-unfit-replica
    if (reason !== undefined) throw new Error(reason)
  }
  const take = async (): Promise<ServiceSnapshot> => {
    // rule: backup-syncs-replica
    await syncReplica(driver)
    const control = driver.algorithm.control!
    const excerpt = { ...control.committedLog, entries: [] }
    const { restoredAt } = control.status
    const state = await new Promise<ServiceSnapshot['state']>((resolve, reject) => control.snapshot(resolve, reject))
    return replicaSnapshot(name, { excerpt, state, restoredAt })
  }
  const taken = take()
  try {
    for (;;) {
      let timer: Timer | undefined
      const pause = new Promise<void>(resolve => {
        timer = driver.timers.after(CHECK_MS, resolve)
      })
      const snapshot = await Promise.race([taken, pause]).finally(() => timer?.cancel())
      check()
      if (snapshot !== undefined) return snapshot
    }
  } catch (error) {
    taken.then(({ state }) => state.close()).catch(() => {})
    if (error instanceof NoQuorumError) throw new NoQuorumError(0, 0, `${refusal}: ${error.reason}`)
    throw new ClusterError(CsError.FAILED_OPERATION, `${refusal}: ${(error as Error)?.message ?? error}`, {
      cause: error,
    })
  }
}
