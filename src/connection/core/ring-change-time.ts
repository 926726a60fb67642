// How long a ring takes to continue without a node, which is also how long that node takes to notice the partition.
// In: the timers of the ring, from the configuration map of this node. Out: their sum, and whether a slow node
// may be removed sooner.

import type { ClusterHandle } from './handle.js'
import { isMapUnsupported } from './nodelist/node-keys.js'

export const RING_TIMER_KEYS = 'runtime.config.totem.'
export const SLOW_NODES_KEY = 'totem.remove_slow_nodes'
const EARLY_REMOVAL_KEYS = [SLOW_NODES_KEY, 'totem.remove_silent_hosts', 'totem.remove_dead_daemons']
/** Used if the node does not publish the ring's timeouts. It matches the default timeouts of an embedded node. */
export const DEFAULT_RING_CHANGE_MS = 2200

/** True if `totem.remove_slow_nodes` is set on this node. Rejects if the map cannot be read. */
export function readRemovesSlowNodes(cluster: ClusterHandle): Promise<boolean> {
  return readSwitch(cluster, SLOW_NODES_KEY)
}

/** True if a running node may be removed long before it notices its partition. Rejects if the map cannot be read. */
export async function readRemovesEarly(cluster: ClusterHandle): Promise<boolean> {
  return (await Promise.all(EARLY_REMOVAL_KEYS.map(key => readSwitch(cluster, key)))).includes(true)
}

async function readSwitch({ cmap }: ClusterHandle, key: string): Promise<boolean> {
  try {
    return (await cmap.get(key))?.value === 'yes'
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
