// Checks a node before it enters the list. Every node must be able to apply a committed list, so these checks are
// stricter than those of a configuration file.

import {
  checkBoolean,
  checkText,
  checkWhole,
  U32_MAX,
  wrongArgument,
} from '../../connection/core/validation/arguments.js'
import { parseIp } from '../../engine/config/ip.js'
import type { ClusterMember } from './node-list.js'

const HOST_NAME = /^(?![\d.]+$)\w(?:[\w.-]{0,251}[\w.])?$/
const NODE_NAME = /^[\w.@-]{1,128}$/
/** knet has 16 bits for a node id. */
export const KNET_NODE_ID_MAX = 65535

export function checkNodeId(name: string, value: unknown, max = U32_MAX): void {
  checkWhole(name, value, 1, max)
}

export function checkAddress(name: string, value: unknown): void {
  checkText(name, value)
  const ip = parseIp(value)
  if (ip === undefined && !HOST_NAME.test(value)) {
    throw wrongArgument(name, 'an IP address or a host name, without a port', value)
  }
  const isMulticast = ip !== undefined && ip.bytes[0]! >= (ip.family === 4 ? 224 : 255)
  if (isMulticast || ip?.bytes.every(byte => byte === 0)) throw wrongArgument(name, 'the address of one host', value)
}

/** Equal addresses get the same text. */
export function normalAddress(address: string): string {
  return parseIp(address)?.text ?? address
}

export function checkNodeName(name: string, value: unknown): void {
  checkText(name, value)
  if (!NODE_NAME.test(value)) throw wrongArgument(name, '1 to 128 letters, digits and the characters . _ - @', value)
}

export const MEMBER_CHECKS = {
  nodeId: checkNodeId,
  address: checkAddress,
  name: checkNodeName,
  sharedState: checkBoolean,
}

/** The ids and addresses that this cluster's transport supports. */
export interface MemberLimits {
  readonly nodeIdMax: number
  /** The numeric address of this node. */
  readonly ownAddress: string
}

/** Throws a TypeError. Returns the node with its address in normal form. */
export function checkedMember(node: ClusterMember, { nodeIdMax, ownAddress }: MemberLimits): ClusterMember {
  const { nodeId, address, name, sharedState } = node
  checkNodeId('nodeId', nodeId, nodeIdMax)
  checkAddress('address', address)
  if (typeof name === 'string') checkNodeName('name', name)
  const [family, own] = [parseIp(address)?.family, parseIp(ownAddress)?.family]
  if (family !== undefined && family !== own) throw wrongArgument('address', `IPv${own}, like the other nodes`, address)
  return {
    nodeId,
    address: normalAddress(address),
    ...(typeof name === 'string' && { name }),
    ...(sharedState === false && { sharedState }),
  }
}
