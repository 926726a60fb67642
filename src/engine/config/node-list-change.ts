// Reads and replaces the nodelist in the map of a running node. In: the map, and a list that a program gives. Out: the
// keys to write, or the reason why the list is invalid. The caller applies them.

import { PROCESSOR_COUNT_MAX } from '../../base/wire/generation.js'
import { HOST_NAME_MAX, isHostName, numericAddress } from './addresses.js'
import type { MapValue } from './map.js'
import { KNET_NODE_ID_LIMIT } from './nodelist.js'
import type { PeerNode } from './peer-node.js'
import type { ReadableMap, TuningFacts } from './tuning.js'

export const NODELIST_PREFIX = 'nodelist.node.'
const NODE_ID_MAX = 0xffff_ffff

type Fields = Map<string, MapValue>

/** The configured address or name of each node on each link; '' where it has none. */
export function listedAddresses(map: ReadableMap): Map<number, string[]> {
  const textsOf = (fields: Fields): string[] => {
    const texts: string[] = []
    for (const [field, { value }] of fields) {
      const link = /^ring([0-7])_addr$/.exec(field)?.[1]
      if (link !== undefined) texts[Number(link)] = String(value)
    }
    return Array.from(texts, text => text ?? '')
  }
  return new Map([...fieldsByNode(map)].map(([nodeId, fields]) => [nodeId, textsOf(fields)]))
}

/** Returns why the local node `ownId` cannot use this list, or undefined if it can. */
export function nodeListProblem(nodes: readonly PeerNode[], ownId: number, facts: TuningFacts): string | undefined {
  if (nodes.length > PROCESSOR_COUNT_MAX) return `it has ${nodes.length} nodes; a ring can have ${PROCESSOR_COUNT_MAX}`
  if (!nodes.some(({ nodeId }) => nodeId === ownId)) return `it lacks this node, ${ownId}`
  if (nodes.every(({ sharedState }) => sharedState === false)) return 'no node holds a replica of the shared state'
  const idMax = facts.transport === 'knet' ? KNET_NODE_ID_LIMIT - 1 : NODE_ID_MAX
  for (const [i, { nodeId, address, name }] of nodes.entries()) {
    if (!Number.isInteger(nodeId) || nodeId < 1 || nodeId > idMax) return `node id ${nodeId} is not from 1 to ${idMax}`
    if (nodes.findIndex(other => other.nodeId === nodeId) !== i) return `node id ${nodeId} appears twice`
    if (name !== undefined && (name.length > HOST_NAME_MAX || !/^\P{Cc}+$/u.test(name))) {
      return `the name of node ${nodeId} must have 1 to ${HOST_NAME_MAX} printable characters`
    }
    if (nodeId === ownId) continue
    const family = numericAddress(address)?.family
    if (family === undefined && !isHostName(address)) {
      return `the address of node ${nodeId} is neither an IP address nor a host name`
    }
    if (family !== undefined && family !== facts.family) {
      return `node ${nodeId} has the IPv${family} address ${address}, but this node uses IPv${facts.family}`
    }
  }
  return undefined
}

/**
 * All keys below `nodelist.node.` for a valid list, and the other keys that change with it. A node that stays keeps the
 * keys that the list does not give. The local node also keeps its address.
 */
export function nodeListEntries(map: ReadableMap, nodes: readonly PeerNode[], ownId: number): Map<string, MapValue> {
  const before = fieldsByNode(map)
  const entries = new Map<string, MapValue>()
  const after = nodes.map(({ nodeId, address, name, sharedState }, position) => {
    const fields: Fields = new Map(before.get(nodeId))
    fields.set('nodeid', { type: 'u32', value: nodeId })
    if (nodeId === ownId) entries.set('nodelist.local_node_pos', { type: 'u32', value: position })
    else fields.set('ring0_addr', { type: 'str', value: address })
    if (name === undefined) fields.delete('name')
    else fields.set('name', { type: 'str', value: name })
    if (sharedState === false) fields.set('shared_state', { type: 'str', value: 'no' })
    else fields.delete('shared_state')
    for (const [field, value] of fields) entries.set(`${NODELIST_PREFIX}${position}.${field}`, value)
    return fields
  })
  // An explicit expected_votes overrides the list, so it has to move with it.
  const expected = Number(map.get('quorum.expected_votes')?.value ?? 0)
  const moved = Math.max(1, expected + votesOf(after) - votesOf([...before.values()]))
  if (expected > 0) entries.set('quorum.expected_votes', { type: 'u32', value: moved })
  // With two_node, any one or two nodes are quorate, so a larger cluster could split into two quorate parts.
  if (nodes.length > 2 && map.get('quorum.two_node')?.value) entries.set('quorum.two_node', { type: 'u8', value: 0 })
  return entries
}

function votesOf(nodes: readonly Fields[]): number {
  return nodes.reduce((sum, fields) => sum + Number(fields.get('quorum_votes')?.value ?? 1), 0)
}

function fieldsByNode(map: ReadableMap): Map<number, Fields> {
  const byPosition = new Map<string, Fields>()
  for (const key of map.keys(NODELIST_PREFIX)) {
    const [, position, field] = /^(\d+)\.(.+)$/.exec(key.slice(NODELIST_PREFIX.length)) ?? []
    const value = map.get(key)
    if (position === undefined || field === undefined || value === undefined) continue
    byPosition.set(position, (byPosition.get(position) ?? new Map()).set(field, value))
  }
  return new Map([...byPosition.values()].map(fields => [Number(fields.get('nodeid')?.value ?? 0), fields]))
}
