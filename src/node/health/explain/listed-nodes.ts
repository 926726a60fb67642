// Reads the nodelist from a running node's configuration map.

import type { ConfigurationMap } from '../../../connection/core/cmap.js'

export interface NodelistEntry {
  readonly nodeId: number
  /** Undefined if the configuration does not name the node. */
  readonly name: string | undefined
  readonly votes: number
  readonly addresses: readonly string[]
  /** False with `shared_state: no`. */
  readonly isVoter: boolean
}

type Draft = { -readonly [Field in keyof NodelistEntry]: NodelistEntry[Field] } & { addresses: string[] }

/** Returns the nodes sorted by id. */
export async function listedNodes(map: ConfigurationMap): Promise<NodelistEntry[]> {
  const places = new Map<string, Draft>()
  for await (const [key, value] of map.entries('nodelist.node.')) {
    const [, , place = '', field = ''] = key.split('.')
    const node = places.get(place) ?? { nodeId: 0, name: undefined, votes: 1, addresses: [], isVoter: true }
    places.set(place, node)
    const link = /^ring([0-7])_addr$/.exec(field)?.[1]
    if (field === 'nodeid' && value.type === 'u32') node.nodeId = value.value
    if (field === 'name' && value.type === 'str') node.name = value.value
    if (field === 'quorum_votes' && value.type === 'u32') node.votes = value.value
    if (field === 'shared_state') node.isVoter = value.value !== 'no'
    if (link !== undefined && value.type === 'str') node.addresses[Number(link)] = value.value
  }
  return [...places.values()]
    .map(node => ({ ...node, addresses: Array.from(node.addresses, address => address ?? '') }))
    .sort((a, b) => a.nodeId - b.nodeId)
}

/** The nodes that have been members since the daemon started. They stand in for a nodelist. */
export async function seenNodes(map: ConfigurationMap): Promise<NodelistEntry[]> {
  const seen: NodelistEntry[] = []
  for await (const [key, { value }] of map.entries('runtime.members.')) {
    const nodeId = /^runtime\.members\.(\d+)\.ip$/.exec(key)?.[1]
    const addresses = Array.from(String(value).matchAll(/ip\(([^)]+)\)/g), match => match[1]!)
    if (nodeId !== undefined) seen.push({ nodeId: Number(nodeId), name: undefined, votes: 1, addresses, isVoter: true })
  }
  return seen.sort((a, b) => a.nodeId - b.nodeId)
}
