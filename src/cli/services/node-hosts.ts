// Finds the node that an operator means. In: the node list, and an id or any name or address of a host. Out: one node
// or none; a host that fits several nodes is an error. Names are looked up on this machine, each once.

import { nodesInWords } from '../../connection/core/members.js'
import { U32_MAX } from '../../connection/core/validation/arguments.js'
import { parseIp } from '../../engine/config/ip.js'
import { isLoopbackHost } from '../../node/access/advertised-address.js'
import type { ListedNode, NodeListing } from '../../node/access/node-listing.js'
import { addressesOfName } from '../../runtime/executive/name-service.js'
import { wholeNumber } from '../getopt.js'
import { servicesFailure } from './options.js'

const LOOKUP_MS = 3000

export function isNodeId(text: string): boolean {
  return /^\s*[+-]?\d*$/.test(text)
}

export function nodeIdOf(text: string): number {
  const nodeId = wholeNumber(text, 1, U32_MAX)
  if (nodeId === undefined) throw servicesFailure(`ID must be a number from 1 to ${U32_MAX}, not '${text}'`)
  return nodeId
}

export function nodeText({ nodeId, address }: Pick<ListedNode, 'nodeId' | 'address'>): string {
  return `node ${nodeId} (${address})`
}

export function notMemberFailure(text: string, { nodes }: NodeListing): Error {
  const subject = isNodeId(text) ? `node ${text}` : text
  return servicesFailure(`${subject} is not a member of the cluster, which has ${nodes.map(nodeText).join(', ')}`)
}

/** True for a loopback host, if every running node uses a network. */
export function isUnreachableLoopback(host: string, { nodes }: NodeListing): boolean {
  const addresses = nodes.filter(({ isRunning }) => isRunning).map(node => node.currentAddress ?? node.address)
  return isLoopbackHost(host) && addresses.every(address => parseIp(address) !== undefined && !isLoopbackHost(address))
}

export function isSameName(a: string, b: string): boolean {
  return canonical(a) === canonical(b)
}

function canonical(host: string): string {
  return parseIp(host)?.text ?? host.toLowerCase().replace(/\.$/, '')
}

export class NodeHosts {
  readonly #lookUp: (name: string) => Promise<readonly string[]>
  readonly #found = new Map<string, Promise<readonly string[]>>()

  constructor(
    lookUp = async (name: string): Promise<readonly string[]> =>
      (await addressesOfName(name, { timeoutMs: LOOKUP_MS })).found,
  ) {
    this.#lookUp = lookUp
  }

  /** The numeric addresses of a host; none if its name does not resolve. */
  addressesOf(host: string): Promise<readonly string[]> {
    const name = canonical(host)
    if (!this.#found.has(name)) this.#found.set(name, parseIp(name) ? Promise.resolve([name]) : this.#lookUp(name))
    return this.#found.get(name)!
  }

  /** True if one of `others` is that host. */
  async isAmong(host: string, others: readonly (string | undefined)[]): Promise<boolean> {
    const known = others.filter(other => other !== undefined)
    if (known.length === 0) return false
    if (known.some(other => isSameName(other, host))) return true
    const [own, ...theirs] = await Promise.all([host, ...known].map(each => this.addressesOf(each)))
    return theirs.flat().some(address => own!.some(each => isSameName(each, address)))
  }

  /** `text` is an id or a host. */
  async find(text: string, { nodes }: NodeListing): Promise<ListedNode | undefined> {
    if (isNodeId(text)) {
      const id = nodeIdOf(text)
      return nodes.find(({ nodeId }) => nodeId === id)
    }
    const listed = nodes.filter(({ address }) => isSameName(address, text))
    const named = listed.length > 0 ? listed : nodes.filter(({ name }) => name === text)
    const fits = async ({ address, currentAddress, isRunning }: ListedNode): Promise<boolean> => {
      // Another host may have got the last address of a node that is down, so its name wins if that resolves.
      const isStale = !isRunning && (await this.addressesOf(address)).length > 0
      return this.isAmong(text, isStale ? [address] : [address, currentAddress])
    }
    const found = named.length > 0 ? named : await filterAsync(nodes, fits)
    if (found.length <= 1) return found[0]
    const ids = nodesInWords(found.map(({ nodeId }) => nodeId))
    throw servicesFailure(`${text} is ambiguous, because it fits ${ids}; use an id or an address of 'node list'`)
  }

  /** Like `find`, for a node that is to leave. A name that has left the list may now lead to another member. */
  async findLeaving(text: string, listing: NodeListing): Promise<ListedNode | undefined> {
    const node = await this.find(text, listing)
    if (node === undefined || isNodeId(text) || isSameName(node.address, text) || node.name === text) return node
    const former = [
      ...listing.removed.map(({ address }) => address ?? ''),
      ...listing.nodes.flatMap(({ retiredAddresses = [] }) => retiredAddresses),
    ]
    if (!former.some(address => isSameName(address, text))) return node
    const fact = `${text} is no longer listed, but leads to ${nodeText(node)}`
    throw servicesFailure(`the node list was not changed: ${fact}. If you mean that node, use its id`)
  }

  /**
   * The node at a host to which node `nodeId` is to move. Through a tunnel, this machine may resolve all names to one
   * address, so the server decides whether a name leads to another member that runs.
   */
  async findAtTarget(host: string, nodeId: number, listing: NodeListing): Promise<ListedNode | undefined> {
    const found = await this.find(host, listing).catch(() => undefined)
    return (
      listing.nodes.find(({ address }) => isSameName(address, host)) ??
      (found?.nodeId === nodeId || !found?.isRunning ? found : undefined)
    )
  }

  /** The ids that a host had before it was removed, the latest first, and then those that other hosts have taken. */
  async formerIds(host: string, { nodes, removed }: NodeListing): Promise<readonly number[]> {
    const former = [
      ...removed.map(({ nodeId, address }) => ({ nodeId, addresses: [address] })).reverse(),
      ...nodes.map(({ nodeId, retiredAddresses = [] }) => ({ nodeId, addresses: retiredAddresses })),
    ]
    return (await filterAsync(former, ({ addresses }) => this.isAmong(host, addresses))).map(({ nodeId }) => nodeId)
  }
}

export async function filterAsync<Item>(
  items: readonly Item[],
  passes: (item: Item) => Promise<boolean>,
): Promise<readonly Item[]> {
  const results = await Promise.all(items.map(passes))
  return items.filter((_, index) => results[index])
}
