// Reads the nodelist from the configuration map. In: the map. Out: the keys of each node. The read is not atomic: a
// caller that needs a consistent list must handle a concurrent reload.

import { CsError } from '../../../base/cs-errors.js'
import { ClusterError } from '../errors.js'
import type { ClusterHandle } from '../handle.js'

export const NODE_LIST = 'nodelist.node.'

/** The values of one node by field name, without the prefix `nodelist.node.N.`. */
export type NodeKeys = ReadonlyMap<string, unknown>

/** Returns the keys of each node, in the order of the nodelist. */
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

/** True if the error says that this handle has no configuration map at all, like that of a managed component. */
export function isMapUnsupported(error: unknown): boolean {
  return error instanceof ClusterError && error.number === CsError.NOT_SUPPORTED
}
