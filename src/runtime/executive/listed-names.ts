// The nodes of the nodelist, as the configuration map has them now.

import type { LiveMap } from '../../engine/services/cmap/live-map.js'

/** The node names by node id; '' for a node without a name. */
export function listedNames(map: Pick<LiveMap, 'get' | 'keys'>): Map<number, string> {
  const names = new Map<number, string>()
  for (const key of map.keys('nodelist.node.')) {
    const value = key.endsWith('.nodeid') ? map.get(key) : undefined
    if (value?.type !== 'u32') continue
    const name = map.get(key.replace(/nodeid$/, 'name'))
    names.set(value.value, name?.type === 'str' ? name.value : '')
  }
  return names
}
