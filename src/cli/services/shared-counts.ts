// Publishes counts of locks, jobs and other objects for the local daemon's metrics and status page. In: the replicas of
// the coordination services. Out: keys in the configuration map.

import { SHARED_COUNTS, SHARED_TIME_KEY, type SharedCounts, sharedCountKey } from '../../base/wire/shared-counts.js'
import type { Cluster } from '../../library/cluster/cluster.js'
import { LockKind } from '../../library/coordination/locks/kind.js'
import type { LockTable } from '../../library/coordination/locks/state.js'
import type { MapTable } from '../../library/coordination/maps/state.js'
import type { QueueTable } from '../../library/coordination/queues/state.js'
import type { AnyServiceReplica } from '../../library/coordination/service/service-replica.js'
import type { CheckpointTable } from '../../library/saforum/ckpt/state.js'
import type { ChannelTable } from '../../library/saforum/evt/state.js'
import type { LckTable } from '../../library/saforum/lck/state.js'
import type { MsgTable } from '../../library/saforum/msg/state.js'
import { messageQueueInfosOf } from '../../library/services/sa-overview.js'

const MS_PER_S = 1000

/** The running services, by name. */
type Replicas = ReadonlyMap<string, AnyServiceReplica>

/** Counts objects in the local replicas, which may be stale. */
function countsOf(replicas: Replicas): SharedCounts {
  const counts = Object.fromEntries(SHARED_COUNTS.map(name => [name, 0])) as Record<keyof SharedCounts, number>
  function read<Table>(service: string, count: (table: Table) => void): void {
    const replica = replicas.get(service)
    if (replica !== undefined) count(replica.machine)
  }
  read<LockTable>('locks', table => {
    const { holders, waiting } = table.count(LockKind.LOCK)
    counts.locks = holders
    counts.lock_waiters = waiting
    counts.leaders = table.count(LockKind.ELECTION).holders
  })
  read<QueueTable>('queues', table => {
    counts.jobs = table.jobs
    counts.dead_letters = table.deadJobs
  })
  read<MapTable>('maps', table => {
    counts.map_entries = table.size
  })
  read<MapTable>('events', table => {
    counts.retained_events = table.size
  })
  read<LckTable>('sa locks', table => {
    const { holders, waiting, orphans } = table.counts
    counts.locks += holders
    counts.lock_waiters += waiting
    counts.orphaned_locks = orphans
  })
  read<ChannelTable>('sa events', table => {
    counts.retained_events += table.size
  })
  read<CheckpointTable>('sa checkpoints', table => {
    counts.checkpoints = table.size
  })
  read<MsgTable>('sa messages', table => {
    for (const { messages } of messageQueueInfosOf(table)) counts.messages += messages
  })
  return counts
}

export async function publishSharedCounts(cluster: Cluster, replicas: Replicas): Promise<void> {
  const counts = countsOf(replicas)
  for (const name of SHARED_COUNTS) await cluster.cmap.set(sharedCountKey(name), { type: 'u32', value: counts[name] })
  await cluster.cmap.set(SHARED_TIME_KEY, { type: 'u32', value: Math.floor(Date.now() / MS_PER_S) })
}

/** Marks the counts as no longer valid when the coordination server exits. */
export async function deleteSharedCounts(cluster: Cluster): Promise<void> {
  await cluster.cmap.delete(SHARED_TIME_KEY)
}
