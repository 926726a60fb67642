// The nodes that the configuration map lists. In: the map. Out: the keys of each node. A reload may come in between:
// whoever needs a whole list has to see to that.

import type { ClusterHandle } from './handle.js'

export const NODE_LIST = 'nodelist.node.'

/** The keys of a node, without its position. */
export type NodeKeys = ReadonlyMap<string, unknown>

/** In the order of the list. */
export async function readNodeKeys(cmap: ClusterHandle['cmap']): Promise<readonly NodeKeys[]> {
  return [...(await readKeyGroups(cmap, NODE_LIST)).values()]
}

/** The keys `PREFIX.NAME.FIELD`, by name and field. `prefix` ends with a dot. */
export async function readKeyGroups(cmap: ClusterHandle['cmap'], prefix: string): Promise<Map<string, NodeKeys>> {
  const groups = new Map<string, Map<string, unknown>>()
  for await (const [key, { value }] of cmap.entries(prefix)) {
    const [name = '', field = ''] = key.slice(prefix.length).split('.')
    groups.set(name, (groups.get(name) ?? new Map()).set(field, value))
  }
  return groups
}
