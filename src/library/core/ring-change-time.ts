// How long a ring takes to continue without a node, which is also how long that node takes to notice the partition.
// In: the timers of the ring, from the configuration map of this node. Out: their sum, and whether a slow node
// may be removed sooner.

import type { ClusterHandle } from './handle.js'
import { isMapUnsupported } from './nodelist/node-keys.js'

export const RING_TIMER_KEYS = 'runtime.config.totem.'
export const SLOW_NODES_KEY = 'totem.remove_slow_nodes'
/** Used if the node does not publish the ring's timeouts. It matches the default timeouts of an embedded node. */
export const DEFAULT_RING_CHANGE_MS = 2200

/** True if `totem.remove_slow_nodes` is set on this node. Rejects if the map cannot be read. */
export async function readRemovesSlowNodes({ cmap }: ClusterHandle): Promise<boolean> {
  try {
    return (await cmap.get(SLOW_NODES_KEY))?.value === 'yes'
  } catch (error) {
    if (!isMapUnsupported(error)) throw error
    return false
  }
}

/** The token timeout plus the consensus timeout. Undefined if the map lacks them; rejects if it cannot be read. */
export async function readRingChangeMs({ cmap }: ClusterHandle): Promise<number | undefined> {
  const names = ['token', 'consensus']
  const values = await Promise.all(names.map(async name => cmap.get(`${RING_TIMER_KEYS}${name}`))).catch(error => {
    if (!isMapUnsupported(error)) throw error
    return []
  })
  const sum = values.reduce((total, value) => total + Number(value?.value), 0)
  return sum > 0 ? sum : undefined
}
