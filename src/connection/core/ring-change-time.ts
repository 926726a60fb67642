// How long a ring takes to continue without a node, which is also how long that node takes to notice the partition.
// In: the timers of the ring, from the configuration map of this node. Out: their sum, and whether a slow node
// may be removed sooner.

import { removesUnheardNodes } from '../../base/unheard-nodes.js'
import type { ClusterHandle } from './handle.js'
import { isMapUnsupported } from './nodelist/node-keys.js'

export const RING_TIMER_KEYS = 'runtime.config.totem.'
export const SLOW_NODES_KEY = 'totem.remove_slow_nodes'
const OTHER_REMOVAL_KEYS = ['totem.remove_silent_hosts', 'totem.remove_dead_daemons']
/** Used if the node does not publish the ring's timeouts. It matches the default timeouts of an embedded node. */
export const DEFAULT_RING_CHANGE_MS = 2200

/** The value of `totem.remove_slow_nodes` that is in effect on this node. Rejects if the map cannot be read. */
export async function readSlowNodeRemoval(cluster: ClusterHandle): Promise<'yes' | 'auto' | 'no'> {
  const setting = await readSetting(cluster, SLOW_NODES_KEY)
  if (setting !== 'auto') return setting === 'yes' ? 'yes' : 'no'
  // rule: auto-covers-removals
  return removesUnheardNodes(setting, (await readRingChangeMs(cluster)) ?? 0) ? 'auto' : 'no'
}

/** True if `totem.remove_slow_nodes` has an effect on this node. Rejects if the map cannot be read. */
export async function readRemovesSlowNodes(cluster: ClusterHandle): Promise<boolean> {
  return (await readSlowNodeRemoval(cluster)) !== 'no'
}

/** True if a running node may be removed long before it notices its partition. Rejects if the map cannot be read. */
export async function readRemovesEarly(cluster: ClusterHandle): Promise<boolean> {
  const others = await Promise.all(OTHER_REMOVAL_KEYS.map(key => readSetting(cluster, key)))
  return others.includes('yes') || readRemovesSlowNodes(cluster)
}

async function readSetting({ cmap }: ClusterHandle, key: string): Promise<unknown> {
  try {
    return (await cmap.get(key))?.value
  } catch (error) {
    if (!isMapUnsupported(error)) throw error
    return undefined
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
