// The rules for changing the node list. In: the current list, a change, and what the node that makes it can see. Out:
// the next list, or an error. The caller commits the result by compare-and-set, and calls again after a conflict.

import { CsError, type CsErrorCode } from '../../base/cs-errors.js'
import { PROCESSOR_COUNT_MAX } from '../../base/wire/generation.js'
import { ClusterError } from '../../connection/core/errors.js'
import { nodesInWords } from '../../connection/core/members.js'
import { countVoters, majorityOf } from '../../replication/consensus/voters.js'
import {
  type ClusterMember,
  entryOf,
  findNode,
  hasVote,
  listedVoters,
  type NodeList,
  retiredAddresses,
} from './node-list.js'
import { withAddress, withoutAddress } from './retired.js'
import { isUnedited, markedList } from './unedited.js'

/** The list remembers this many removed ids, which keeps it within a few datagrams. */
export const REMOVED_MAX = 1024

export type ListChange =
  /** With `isRunning`, the node itself has asked to join, so it counts as present. */
  | { readonly kind: 'add'; readonly node: ClusterMember; readonly isRunning?: boolean }
  /** With `isRunning`, the node itself reports the address, so another node that is listed there has left it. */
  | { readonly kind: 'move'; readonly nodeId: number; readonly address: string; readonly isRunning?: boolean }
  /** A move that the members have followed. It applies only to a list that has never changed. */
  | { readonly kind: 'follow'; readonly nodeId: number; readonly address: string }
  /** A node reports that it runs at another address. `previous` is that of its last start, if it is known. */
  | {
      readonly kind: 'announce'
      readonly nodeId: number
      readonly address: string
      readonly previous: string | undefined
    }
  /** The first step of a removal, which takes the node's vote. */
  | { readonly kind: 'remove'; readonly nodeId: number }
  /** The second step. It applies only to the list for which `droppableNodes` has returned these nodes. */
  | { readonly kind: 'drop'; readonly nodeIds: readonly number[]; readonly version: number }

export interface ChangeFacts {
  /** The nodes in the ring. */
  readonly present: readonly number[]
  /** The voters and the era of the log that will commit the change. */
  readonly voters: readonly number[]
  readonly era: number
  /** The id that the cluster gets if this is its first change. */
  readonly clusterId: string
}

type Contents = Omit<NodeList, 'id'>

/** Returns `list` itself if the change has no effect. Throws a ClusterError if the change is refused. */
export function changedList(list: NodeList, change: ListChange, facts: ChangeFacts): NodeList {
  const version = list.id.version + 1
  const contents = contentsAfter(list, change, facts, version)
  if (contents === undefined) return list
  const { clusterId, configVersion, era } = list.id
  const id = { clusterId: clusterId || facts.clusterId, configVersion, era: Math.max(era, facts.era), version }
  const next = { ...contents, id, nodes: contents.nodes.toSorted((a, b) => a.nodeId - b.nodeId) }
  return markedList(next, isUnedited(list) && (change.kind === 'follow' || change.kind === 'announce'))
}

function contentsAfter(list: NodeList, change: ListChange, facts: ChangeFacts, version: number): Contents | undefined {
  switch (change.kind) {
    case 'add':
      return added(
        list,
        change.node,
        change.isRunning ? [...facts.present, change.node.nodeId] : facts.present,
        version,
      )
    case 'move':
      if (!change.isRunning) checkFree(list, change.nodeId, change.address)
      return moved(list, change.nodeId, change.address, version)
    case 'follow':
      return list.id.version === 0 ? moved(list, change.nodeId, change.address, version) : undefined
    case 'announce':
      return announced(list, change, version)
    case 'remove':
      return leaving(list, change.nodeId, facts)
    case 'drop':
      // Otherwise a node that was added again meanwhile would be dropped although it votes.
      // rule: drop-from-reviewed-list
      if (change.version !== list.id.version) return undefined
      return {
        nodes: list.nodes.filter(({ nodeId }) => !change.nodeIds.includes(nodeId)),
        removed: [...list.removed, ...change.nodeIds].slice(-REMOVED_MAX),
        retired: list.nodes.filter(({ nodeId }) => change.nodeIds.includes(nodeId)).reduce(withAddress, list.retired),
      }
  }
}

function added(list: NodeList, node: ClusterMember, present: readonly number[], version: number): Contents | undefined {
  const { nodeId, address, name } = node
  const entry = entryOf(node, version)
  const known = findNode(list, nodeId)
  if (known !== undefined && !known.isLeaving) {
    if (known.address !== address) {
      const advice =
        "'corosync-services node set-address' changes its address, as does setNodeAddress in an application"
      throw refusal(CsError.EXIST, `node ${nodeId} exists at ${known.address}; ${advice}`)
    }
    if (known.sharedState === entry.sharedState && (name === undefined || name === known.name)) return undefined
    throw refusal(CsError.EXIST, `node ${nodeId} exists with another name or sharedState; remove it first`)
  }
  checkFree(list, nodeId, address)
  const others = list.nodes.filter(other => other !== known)
  const namesake = others.find(other => name !== undefined && other.name === name)
  if (namesake !== undefined) throw refusal(CsError.EXIST, `node ${namesake.nodeId} has the name '${name}'`)
  if (others.length >= PROCESSOR_COUNT_MAX) {
    throw refusal(CsError.NO_SPACE, `a cluster may have at most ${PROCESSOR_COUNT_MAX} nodes`)
  }
  const retired = withoutAddress(known === undefined ? list.retired : withAddress(list.retired, known), entry)
  const next = { ...list, nodes: [...others, entry], removed: list.removed.filter(id => id !== nodeId), retired }
  // A single node could never grow otherwise. It stays the only voter of its replicas until the second has the state.
  if (hasVote(entry) && listedVoters(list).length > 1) checkMajority(next, present, `with node ${nodeId}`)
  return next
}

function moved(list: NodeList, nodeId: number, address: string, version: number): Contents | undefined {
  const known = findNode(list, nodeId)
  if (known === undefined) throw notListed(list, nodeId)
  if (known.address === address) return undefined
  const nodes = list.nodes.map(node => (node === known ? { ...node, address, movedAt: version } : node))
  const others = withoutAddress(list.retired, { nodeId, address })
  return { ...list, nodes, retired: /* rule: move-retires-address */ withAddress(others, known) }
}

/** A disk that returns before its replacement has started must not retire the address of that replacement. */
function announced(
  list: NodeList,
  { nodeId, address, previous }: Extract<ListChange, { kind: 'announce' }>,
  version: number,
): Contents | undefined {
  const next = moved(list, nodeId, address, version)
  const isUnused = retiredAddresses(list, nodeId).includes(address) && previous !== findNode(list, nodeId)?.address
  return next && isUnused ? { ...next, retired: withoutAddress(list.retired, { nodeId, address }) } : next
}

function leaving(list: NodeList, nodeId: number, { present, voters }: ChangeFacts): Contents | undefined {
  const known = findNode(list, nodeId)
  if (known === undefined && !list.removed.includes(nodeId)) throw notListed(list, nodeId)
  if (known === undefined || known.isLeaving) return undefined
  const next = { ...list, nodes: list.nodes.map(node => (node === known ? { ...node, isLeaving: true } : node)) }
  const rest = listedVoters(next)
  if (rest.length === 0) throw refusal(CsError.INVALID_PARAM, `node ${nodeId} is the last voter`)
  // A node that is down counts for no majority, so its removal cannot lose one.
  if (!hasVote(known) || !present.includes(nodeId)) return next
  // Suppose that 3 is down, and 2 is removed. 1 alone would be no majority of 1 and 3.
  // rule: removal-keeps-majority
  checkMajority(next, present, `without node ${nodeId}`)
  const awaited = rest.filter(id => !present.includes(id) && !voters.includes(id))
  if (awaited.length === 0) return next
  throw refusal(CsError.TRY_AGAIN, `${nodesInWords(awaited)} must join or be removed before node ${nodeId} can leave`)
}

/** Throws if another node has that address. */
export function checkFree(list: NodeList, nodeId: number, address: string): void {
  const other = list.nodes.find(node => node.address === address && node.nodeId !== nodeId)
  if (other !== undefined) throw refusal(CsError.EXIST, `node ${other.nodeId} has the address ${address}`)
}

function checkMajority(list: NodeList, present: readonly number[], when: string): void {
  const voters = listedVoters(list)
  const count = countVoters(voters, new Set(present))
  if (count >= majorityOf(voters)) return
  const down = nodesInWords(voters.filter(voter => !present.includes(voter)))
  throw refusal(
    CsError.TRY_AGAIN,
    `${when}, only ${count} of ${voters.length} voters would be running, which is not a majority (down: ${down})`,
  )
}

/**
 * The leaving nodes that no replica counts any more. `voterLists` has the voters of each local replica that follows the
 * list, read after a `sync`, or undefined for one whose voters may still change.
 */
export function droppableNodes(
  { nodes }: NodeList,
  voterLists: readonly (readonly number[] | undefined)[],
): readonly number[] {
  const ids = nodes.filter(({ isLeaving }) => isLeaving).map(({ nodeId }) => nodeId)
  // rule: drop-after-voters-follow
  return ids.filter(nodeId => voterLists.every(voters => voters !== undefined && !voters.includes(nodeId)))
}

/** An id that no node has or had. */
export function unusedNodeId({ nodes, removed }: NodeList, max: number): number {
  const used = new Set([...nodes.map(({ nodeId }) => nodeId), ...removed])
  const next = Math.max(...used) + 1
  if (next <= max) return next
  let nodeId = 1
  while (used.has(nodeId)) nodeId++
  return nodeId
}

export function notListed({ nodes }: NodeList, nodeId: number): ClusterError {
  const listed = nodesInWords(nodes.map(node => node.nodeId))
  return refusal(CsError.NOT_EXIST, `node ${nodeId} is not a member of the cluster, which has ${listed}`)
}

export function refusal(number: CsErrorCode, reason: string): ClusterError {
  const error = new ClusterError(number, `the node list was not changed: ${reason}`)
  error.applied = 'no'
  return error
}
