// The node list of a cluster of embedded nodes: its layout, and the order between two lists. Version 0 is the list that
// a process was given. Every later version was committed by a majority, so a node may adopt it from any source.

import {
  type Decoded,
  FLAG,
  listOf,
  mapped,
  optional,
  recordOf,
  TEXT,
  U32,
  U53,
} from '../../connection/codecs/codecs.js'
import { type FormerNodes, packFormerNodes, unpackFormerNodes } from './retired.js'

/** A node of a cluster of embedded nodes, as `cluster.addNode()` takes it. */
export interface ClusterMember {
  readonly nodeId: number
  /** A numeric IP address, or a host name. */
  readonly address: string
  readonly name?: string
  /** If false, the node has no vote and holds no replica of the coordination services. It can still use them. */
  readonly sharedState?: boolean
}

const NODE = recordOf({
  nodeId: U32,
  address: TEXT,
  name: optional(TEXT),
  sharedState: FLAG,
  /** The node is being removed. It has no vote, but stays in the ring until no replica counts it. */
  isLeaving: FLAG,
  /** The version that set the address; 0 if it comes from a given list. */
  movedAt: U53,
})
export type NodeEntry = Decoded<typeof NODE>

export const LIST_ID = recordOf({
  /** Random, and chosen at the first change. Empty until then, unless the cluster was restored. */
  clusterId: TEXT,
  /** `totem.config_version`. */
  configVersion: U53,
  /** The era of the log that committed the list. A forced recovery raises it. */
  era: U32,
  version: U53,
})
export type ListId = Decoded<typeof LIST_ID>

export interface NodeList extends FormerNodes {
  readonly id: ListId
  readonly nodes: readonly NodeEntry[]
}

/** A list as all releases store and send it. `removed` also has the retired addresses (retired.ts). */
export const PACKED_LIST = recordOf({ id: LIST_ID, nodes: listOf(NODE), removed: listOf(U32) })
export type PackedList = Decoded<typeof PACKED_LIST>

export const LIST_RECORD = mapped(PACKED_LIST, { encode: packList, decode: unpackList })

export function packList(list: NodeList): PackedList {
  return { id: list.id, nodes: list.nodes, removed: packFormerNodes(list) }
}

export function unpackList({ id, nodes, removed }: PackedList): NodeList {
  return { id, nodes, ...unpackFormerNodes(removed) }
}

const RESTORED = 'restored-'

export function entryOf({ nodeId, address, name, sharedState }: ClusterMember, movedAt: number): NodeEntry {
  return { nodeId, address, name, sharedState: sharedState !== false, isLeaving: false, movedAt }
}

export function givenList(nodes: readonly ClusterMember[], configVersion: number, clusterId = ''): NodeList {
  return {
    id: { clusterId, configVersion, era: 0, version: 0 },
    nodes: nodes.map(node => entryOf(node, 0)),
    removed: [],
    retired: [],
  }
}

/** Positive if `a` is the newer list. */
export function compareLists(a: ListId, b: ListId): number {
  // Otherwise, if 3 adds 5 after a forced recovery, the list of the returning nodes 1 and 2 would remove it.
  return a.configVersion - b.configVersion || /* rule: recovered-list-wins */ a.era - b.era || a.version - b.version
}

/** The cluster id that a restore gives to the list of its node. Later restores have higher ids. */
export function restoredClusterId(restoredAt: number): string {
  return `${RESTORED}${`${restoredAt}`.padStart(20, '0')}`
}

/** True for the id of a restored cluster before its first change. A listed peer may replace that id. */
export function isProvisional({ clusterId, version }: ListId): boolean {
  return version === 0 && clusterId.startsWith(RESTORED)
}

export function areForeign(a: ListId, b: ListId): boolean {
  if (isProvisional(a) && isProvisional(b)) return false
  return a.clusterId !== '' && b.clusterId !== '' && a.clusterId !== b.clusterId
}

export function findNode({ nodes }: NodeList, nodeId: number): NodeEntry | undefined {
  return nodes.find(node => node.nodeId === nodeId)
}

/** Oldest first. The listed address is never retired, even if an older release has moved the node back to it. */
export function retiredAddresses(list: NodeList, nodeId: number): readonly string[] {
  const listed = findNode(list, nodeId)?.address
  return list.retired.flatMap(each => (each.nodeId === nodeId && each.address !== listed ? each.address : []))
}

export function hasVote({ sharedState, isLeaving }: NodeEntry): boolean {
  return sharedState && !isLeaving
}

export function listedVoters({ nodes }: NodeList): readonly number[] {
  return nodes.filter(hasVote).map(({ nodeId }) => nodeId)
}

export function leavingVoters({ nodes }: NodeList): readonly number[] {
  return nodes.filter(({ sharedState, isLeaving }) => sharedState && isLeaving).map(({ nodeId }) => nodeId)
}

export function memberOf({ nodeId, address, name, sharedState }: NodeEntry): ClusterMember {
  return { nodeId, address, ...(name === undefined ? {} : { name }), ...(sharedState ? {} : { sharedState }) }
}
