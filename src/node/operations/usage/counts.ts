// The totals of locks, jobs and other objects. In: the replicas of this process, which may be stale. Out: the counts of
// those services whose state it has.

import type { SharedCounts } from '../../../base/wire/shared-counts.js'
import type { ClusterHandle } from '../../../connection/core/handle.js'
import { LockKind } from '../../../coordination/locks/kind.js'
import { pausedRequestsOf } from '../../../coordination/locks/paused-requests.js'
import type { LockTable } from '../../../coordination/locks/state.js'
import { INTERNAL_MAPS } from '../../../coordination/maps/commands.js'
import type { MapTable } from '../../../coordination/maps/state.js'
import type { QueueTable } from '../../../coordination/queues/state.js'
import { type AnyServiceReplica, loadedReplicas } from '../../../coordination/service/service-replica.js'
import type { CheckpointTable } from '../../../saforum/ckpt/state.js'
import type { ChannelTable } from '../../../saforum/evt/state.js'
import type { LckTable } from '../../../saforum/lck/state.js'
import type { MsgTable } from '../../../saforum/msg/state.js'
import { messageQueueInfosOf } from '../sa-overview.js'

const COUNTERS: Readonly<Record<string, (table: never, cluster: ClusterHandle) => Partial<SharedCounts>>> = {
  locks(table: LockTable, cluster) {
    const { holders, waiting } = table.count(LockKind.LOCK)
    const paused = pausedRequestsOf(cluster).list(LockKind.LOCK).length
    return { locks: holders, lock_waiters: waiting + paused, leaders: table.count(LockKind.ELECTION).holders }
  },
  queues: (table: QueueTable) => ({ jobs: table.jobs, dead_letters: table.deadJobs }),
  maps: (table: MapTable) => ({
    map_entries: INTERNAL_MAPS.reduce((rest, name) => rest - table.entries(name).size, table.size),
  }),
  events: (table: MapTable) => ({ retained_events: table.size }),
  'sa locks': ({ counts }: LckTable) => ({
    locks: counts.holders,
    lock_waiters: counts.waiting,
    orphaned_locks: counts.orphans,
  }),
  'sa events': (table: ChannelTable) => ({ retained_events: table.size }),
  'sa checkpoints': (table: CheckpointTable) => ({ checkpoints: table.size }),
  'sa messages': (table: MsgTable) => ({
    messages: messageQueueInfosOf(table).reduce((sum, { messages }) => sum + messages, 0),
  }),
}

/** Undefined unless the replica runs in this process and has a state. Starts no service. */
export function replicaWithState(cluster: ClusterHandle, service: string): AnyServiceReplica | undefined {
  const replica = loadedReplicas(cluster).get(service)
  if (replica?.driver === undefined) return undefined
  return replica.isActive || replica.driver.status.stateId !== undefined ? replica : undefined
}

export function countsOf(cluster: ClusterHandle): Partial<SharedCounts> {
  const counts: Record<string, number> = {}
  for (const [service, count] of Object.entries(COUNTERS)) {
    const replica = replicaWithState(cluster, service)
    if (replica === undefined) continue
    for (const [name, value] of Object.entries(count(replica.machine as never, cluster)))
      counts[name] = (counts[name] ?? 0) + value
  }
  return counts
}
