// Publishes counts of locks, jobs and other objects for the local daemon's metrics and status page. In: the replicas of
// the coordination services. Out: keys in the configuration map.

import { SHARED_COUNTS, SHARED_TIME_KEY, sharedCountKey } from '../../base/wire/shared-counts.js'
import type { Cluster } from '../../node/cluster/cluster.js'
import { countsOf } from '../../node/operations/usage/counts.js'

const MS_PER_S = 1000

export async function publishSharedCounts(cluster: Cluster): Promise<void> {
  const counts = countsOf(cluster)
  for (const name of SHARED_COUNTS)
    await cluster.cmap.set(sharedCountKey(name), { type: 'u32', value: counts[name] ?? 0 })
  await cluster.cmap.set(SHARED_TIME_KEY, { type: 'u32', value: Math.floor(Date.now() / MS_PER_S) >>> 0 })
}

/** Marks the counts as no longer valid when the coordination server exits. */
export async function deleteSharedCounts(cluster: Cluster): Promise<void> {
  await cluster.cmap.delete(SHARED_TIME_KEY)
}
