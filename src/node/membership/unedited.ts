// The rules for a list that has had no change but moves that the members have followed. In: such a list, the nodes in a
// node's own options, and what its peers have said. Out: the first move to commit, and the list that this node uses.
//
// Example: a cluster is managed through `config.nodes` alone, and one host gets a new address. The list stores that
// move to retire the old address. If its ids won from then on, a later edit of `config.nodes` would have no effect.

import { parseIp } from '../../engine/config/ip.js'
import type { GivenEntry } from './given-addresses.js'
import { findNode, type ListId, type NodeEntry, type NodeList } from './node-list.js'
import { isAt, type NodePlace, type Resolve } from './places.js'

/**
 * The mark is a retired address of this id, which no node has. It names the version for which it holds, so that any
 * change by an older release ends it.
 */
const MARK_ID = 0

/** True until a node is added or removed, or an address is set by a call. */
export function isUnedited({ id, retired }: NodeList): boolean {
  return id.version === 0 || retired.some(({ nodeId, address }) => nodeId === MARK_ID && address === `${id.version}`)
}

export function markedList(list: NodeList, isStillUnedited: boolean): NodeList {
  const retired = list.retired.filter(({ nodeId }) => nodeId !== MARK_ID)
  if (isStillUnedited) retired.push({ nodeId: MARK_ID, address: `${list.id.version}` })
  return { ...list, retired }
}

/** `list` with the nodes of `own`, if neither has been edited. It keeps the addresses of the nodes that have moved. */
export function withOwnNodes(list: NodeList, own: NodeList, self: number): NodeList {
  const applies = list.id.version > 0 && list.id.configVersion === own.id.configVersion
  if (!applies || !isUnedited(list) || !isUnedited(own)) return list
  const nodes = own.nodes.map(node => {
    const known = findNode(list, node.nodeId)
    // A node commits its own move when it finds another address in its entry.
    if (known === undefined || (known.movedAt === 0 && node.nodeId !== self)) return node
    return { ...node, address: known.address, movedAt: known.movedAt }
  })
  return { ...list, nodes: nodes.toSorted((a, b) => a.nodeId - b.nodeId) }
}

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
 * A move that the members have followed at version 0. Only they know which address to retire, because the moved node
 * may have a list in which it was always at its new one.
 *
 * For an older release, stored ids then win over the given ones. So there is no move while a member is silent, as a C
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
