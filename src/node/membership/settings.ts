// The settings that all nodes of a cluster share, which a member passes to a node that joins. They never have a key.

import { checkDescription, type NodeDescription } from '../../connection/embedded/node-description.js'

export type ClusterSettings = Omit<NodeDescription, 'nodeId' | 'nodes'>

/** The cluster of a `corosync-node` without peers. No other node has its key. */
export const PRIVATE_CLUSTER_NAME = 'standalone-private'

/** The `encryption` option of each node sets the first three. Only nodes and files up to 0.5.0 have the last one. */
const OMITTED_KEYS = ['key', 'keyfile', 'secauth', 'token_pacing']

export function settingsOf({
  port,
  token,
  continueAfterMs,
  removeSlowNodes,
  clusterName,
  totem,
  quorum,
}: ClusterSettings): ClusterSettings {
  const shared = Object.entries(totem ?? {}).filter(([name]) => !OMITTED_KEYS.includes(name))
  // JSON drops the fields that are undefined.
  return JSON.parse(
    JSON.stringify({
      port,
      token,
      continueAfterMs,
      removeSlowNodes,
      clusterName,
      totem: Object.fromEntries(shared),
      quorum,
    }),
  )
}

/** Throws if the text is not JSON, or a field has the wrong type. */
export function parseSettings(text: string): ClusterSettings {
  const settings = settingsOf(JSON.parse(text))
  checkDescription({ ...settings, nodeId: 1, nodes: [] })
  return settings
}
