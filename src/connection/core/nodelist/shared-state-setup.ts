// Reads what decides the commit rules of the services. In: the configuration map of this node. Out: the input of
// engine/config/shared-state.ts.

import type { MapValue } from '../../../engine/config/map.js'
import { WIRE_KEY } from '../../../engine/config/quorum-split.js'
import { type SharedStateSetup, VSFTYPE_KEY } from '../../../engine/config/shared-state.js'
import type { ClusterHandle } from '../handle.js'
import { ConfiguredNodes } from './configured-nodes.js'
import { NODE_LIST } from './node-keys.js'

/** Undefined if the nodes could not be read from the configuration map. */
export async function readSetup(cluster: ClusterHandle): Promise<SharedStateSetup | undefined> {
  const configured = await ConfiguredNodes.of(cluster)
  const list = await configured.source()
  if (list === undefined) return undefined
  const map = new Map<string, MapValue>()
  for await (const [key, value] of cluster.cmap.entries('quorum.')) map.set(key, value)
  const voters = configured.lists?.voters.length ?? 0
  // The other keys change no commit rule of a longer list.
  if (voters > 2) return { list, voters, map }
  for await (const [key, value] of cluster.cmap.entries(NODE_LIST)) map.set(key, value)
  for (const key of [VSFTYPE_KEY, WIRE_KEY]) {
    const value = await cluster.cmap.get(key)
    if (value !== undefined) map.set(key, value)
  }
  return { list, voters, map }
}
