// Finds a node that the members have followed to another address before the first change of the list. In: the list, and
// what the members of the ring have said. Out: the move to commit. The moved node may have a list in which it was
// always at its new address, so only its peers know which address to retire.

import { parseIp } from '../../engine/config/ip.js'
import type { GivenEntry } from './given-addresses.js'
import type { ListId, NodeEntry, NodeList } from './node-list.js'
import { isAt, type NodePlace, type Resolve } from './places.js'

/** The contents of a peer's last greeting. */
export interface Announcement extends NodePlace {
  readonly at: number
  /** True if the peer is in contact with a node that this node does not list. */
  readonly knowsOthers: boolean
}

export interface RingPeer {
  readonly node: NodeEntry
  /** The list that it has reported. */
  readonly id: ListId | undefined
  readonly heard: Announcement | undefined
  /** The numeric address that the engine uses. */
  readonly inUse: string | undefined
}

/**
 * After the first change, stored ids win over the given ones. So there is no move while a member is silent, as a C
 * daemon is, or while the nodes are being restarted with a longer list or another `config_version`.
 */
export function firstMoveOf(list: NodeList, peers: readonly RingPeer[], resolve: Resolve): GivenEntry | undefined {
  const isAlike = ({ id, heard }: RingPeer): boolean =>
    id?.configVersion === list.id.configVersion && !heard?.knowsOthers
  if (list.id.version > 0 || !peers.every(isAlike)) return undefined
  for (const { node, heard, inUse } of peers) {
    if (heard === undefined || heard.source !== inUse) continue
    // An older release does not state its name, and may still have the listed one.
    const address = heard.stated ?? (parseIp(node.address) && heard.source)
    if (address && isAt(heard, node.address, resolve) === false) return { nodeId: node.nodeId, address }
  }
  return undefined
}
