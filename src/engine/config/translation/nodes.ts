// Extracts the nodes of an old file for the new file's nodelist. In: the interface sections and information about the
// host. Out: the nodes with their ids, names and addresses, as far as the file provides them. The result is the same on
// every host whose file lists the same members.

import { addressBytes, numericAddress, resolveAddress, sameAddress } from '../addresses.js'
import { sameNetwork } from '../ip.js'
import { LEGACY_IP_VERSION } from '../legacy-members.js'
import { type HostInfo, type HostInterface, matchInterface } from '../localnode.js'

/** The addresses in an old interface section. */
export interface OldInterface {
  readonly link: number
  readonly bindnetaddr?: string
  readonly members: readonly string[]
}

export interface FoundNode {
  readonly nodeId: number
  readonly name?: string
  readonly isLocal: boolean
  /** The ringN_addr values, indexed by ring. An entry is undefined if the old file does not provide that address. */
  readonly addresses: readonly (string | undefined)[]
}

/** The highest node id that knet allows. */
export const NODE_ID_MAX = 65535

interface NodeAddress {
  /** The address or host name as written in the file. */
  readonly text: string
  readonly numeric: string
}

/** Lists the nodes of an old file. `nodeId` is the id that the file assigns to this host, if any. */
export function findNodes(
  interfaces: readonly OldInterface[],
  host: HostInfo,
  nodeId: number | undefined,
): readonly FoundNode[] {
  const own = interfaces.map(each => ownInterface(each, host))
  const lists = interfaces.map((each, i) => addressesOn(each, own[i], host))
  const first = lists[0] ?? []
  const local = first.findIndex(({ numeric }) => isAddressOf(own[0], numeric))
  // Assume that two rings list their members in the same order if this host has the same index in both lists.
  const isParallel = (list: readonly NodeAddress[], i: number) =>
    list.length === first.length && list.findIndex(({ numeric }) => isAddressOf(own[i], numeric)) === local
  const nodes = first.map((address, place) => {
    const isLocal = place === local
    const addresses = lists.map((list, i) => {
      if (i === 0) return address.text
      return isLocal ? own[i]?.address : isParallel(list, i) ? list[place]?.text : undefined
    })
    return { isLocal, address, addresses }
  })
  const ids = chooseIds(
    nodes.map(({ address, isLocal }) => ({ address: address.numeric, given: isLocal ? nodeId : undefined })),
    own[0],
  )
  return nodes
    .map(({ address, addresses, isLocal }, i) => {
      const name = isLocal ? host.hostname : hostNameOf(address, host)
      return { nodeId: ids[i]!, ...(name === undefined ? {} : { name }), isLocal, addresses }
    })
    .sort((a, b) => a.nodeId - b.nodeId)
}

/** The interface of this host that the section selects; undefined if the file is from another host. */
function ownInterface({ bindnetaddr, members }: OldInterface, host: HostInfo): HostInterface | undefined {
  const resolve = (text: string) => resolveAddress(text, LEGACY_IP_VERSION, name => host.resolve(name))?.address
  if (bindnetaddr !== undefined) return matchInterface(resolve(bindnetaddr) ?? '', host.interfaces)
  const addresses = members.map(resolve)
  return host.interfaces.find(own => addresses.some(address => sameAddress(address ?? '', own.address)))
}

/** The members of the section and this host, without duplicates. */
function addressesOn({ members }: OldInterface, own: HostInterface | undefined, host: HostInfo): NodeAddress[] {
  const found: NodeAddress[] = []
  for (const text of [...members, ...(own === undefined ? [] : [own.address])]) {
    const numeric = resolveAddress(text, LEGACY_IP_VERSION, name => host.resolve(name))?.address ?? text
    if (!found.some(other => other.numeric === numeric)) found.push({ text, numeric })
  }
  return found
}

function isAddressOf(own: HostInterface | undefined, address: string): boolean {
  return own !== undefined && sameAddress(own.address, address)
}

/** Returns a node's host name. It includes the domain only if this host's name does. */
export function hostNameOf({ text, numeric }: NodeAddress, host: HostInfo): string | undefined {
  const name = numericAddress(text) === undefined ? text : host.reverse?.(numeric)
  return host.hostname.includes('.') ? name : name?.replace(/\..*/, '')
}

/**
 * Chooses node ids. Each id is the host part of the address, such as 3 for 10.0.0.3, so all hosts choose the same ids
 * independently. If that is impossible, ids are assigned in address order.
 */
export function chooseIds(
  nodes: readonly { readonly address: string; readonly given?: number | undefined }[],
  own: HostInterface | undefined,
): readonly number[] {
  const fixed = nodes.map(({ given }) => (given !== undefined && given <= NODE_ID_MAX ? given : undefined))
  const parts = nodes.map(({ address }, i) => fixed[i] ?? hostPart(address, own))
  if (!parts.includes(undefined) && new Set(parts).size === parts.length) return parts as number[]
  const taken = new Set(fixed)
  const ids = [...fixed]
  let next = 1
  const order = nodes.map((_, i) => i).sort((a, b) => compareAddresses(nodes[a]!.address, nodes[b]!.address))
  for (const i of order) {
    if (ids[i] !== undefined) continue
    while (taken.has(next)) next++
    ids[i] = next++
  }
  return ids as number[]
}

function hostPart(address: string, own: HostInterface | undefined): number | undefined {
  const bytes = addressBytes(address)
  const ownBytes = own === undefined ? undefined : addressBytes(own.address)
  if (bytes === undefined || ownBytes === undefined || !sameNetwork(bytes, ownBytes, own!.prefix)) return undefined
  const last = bytes.length - 2
  let bits = own!.prefix
  const rest = bytes.map(byte => {
    const masked = bits >= 8 ? 0 : byte & (0xff >> Math.max(0, bits))
    bits -= 8
    return masked
  })
  const part = (rest[last]! << 8) | rest[last + 1]!
  return part === 0 || rest.subarray(0, last).some(byte => byte !== 0) ? undefined : part
}

function compareAddresses(a: string, b: string): number {
  const [left, right] = [addressBytes(a), addressBytes(b)]
  if (left === undefined || right === undefined) return a < b ? -1 : 1
  const at = left.findIndex((byte, i) => byte !== right[i])
  return left.length !== right.length ? left.length - right.length : at < 0 ? 0 : left[at]! - right[at]!
}
