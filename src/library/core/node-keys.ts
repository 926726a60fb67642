// The nodes that the configuration map lists. In: the map. Out: the keys of each node. A reload may come in between:
// whoever needs a whole list has to see to that.

import type { ClusterHandle } from './handle.js'

export const NODE_LIST = 'nodelist.node.'

/** The keys of a node, without its position. */
export type NodeKeys = ReadonlyMap<string, unknown>

/** In the order of the list. */
export async function readNodeKeys(cmap: ClusterHandle['cmap']): Promise<readonly NodeKeys[]> {
  const nodes = new Map<string, Map<string, unknown>>()
  for await (const [key, { value }] of cmap.entries(NODE_LIST)) {
    const [position = '', field = ''] = key.slice(NODE_LIST.length).split('.')
    nodes.set(position, (nodes.get(position) ?? new Map()).set(field, value))
  }
  return [...nodes.values()]
}
