// Decides whether a node uses the address in its options for a peer, or the stored one. In: the given entries, those of
// the previous start, and the stored list. Out: an address for each node, and the entries to store for the next start.
//
// Options are rarely updated. Example: host 4 has replaced host 3, and node 1 restarts with its first `config.nodes`.
// If that won, node 1 would look for node 3 on the retired host.

import { findNode, type NodeEntry, type NodeList, retiredAddresses } from './node-list.js'

export interface GivenEntry {
  readonly nodeId: number
  readonly address: string
}

interface Override {
  readonly address: string
  /** `unrecorded` is an entry of the options that cannot be compared with the previous start. */
  readonly source: 'changed' | 'unrecorded' | 'call'
  /** A list above this version that moves the node wins. */
  version: number
}

export class GivenAddresses {
  readonly #self: number
  readonly #given: readonly GivenEntry[]
  readonly #overrides = new Map<number, Override>()
  #record: readonly GivenEntry[] | undefined

  constructor(self: number, given: readonly GivenEntry[], record: readonly GivenEntry[] | undefined) {
    this.#self = self
    this.#given = given.map(({ nodeId, address }) => ({ nodeId, address }))
    this.#record = record
    for (const { nodeId, address } of given) {
      const before = record?.find(each => each.nodeId === nodeId)?.address
      // rule: unchanged-entry-loses
      if (before === address) continue
      const source = before === undefined ? 'unrecorded' : 'changed'
      this.#overrides.set(nodeId, { address, source, version: Number.POSITIVE_INFINITY })
    }
  }

  /** The entries with which the next start compares its own. */
  get record(): readonly GivenEntry[] | undefined {
    return this.#record
  }

  addressFor(list: NodeList, node: NodeEntry): string {
    // The engine is bound to its given address.
    if (node.nodeId === this.#self) return this.#given.find(each => each.nodeId === this.#self)?.address ?? node.address
    const override = this.#overrideOf(node)
    if (override === undefined) return node.address
    const isRetired = retiredAddresses(list, node.nodeId).includes(override.address)
    // rule: retired-entry-loses
    if (isRetired && override.source === 'unrecorded') return node.address
    return override.address
  }

  /** The address that the list has for a node, or will have once a call of `setNodeAddress` is committed. */
  listedFor(list: NodeList, nodeId: number): string | undefined {
    const node = findNode(list, nodeId)
    const override = node && this.#overrideOf(node)
    return override?.source === 'call' ? override.address : node?.address
  }

  set(nodeId: number, address: string, version: number): void {
    this.#overrides.set(nodeId, { address, source: 'call', version })
  }

  /** An entry of the options has led to a host that is refused. Returns true if it was in use. */
  discard(nodeId: number, address: string): boolean {
    return this.#overrides.get(nodeId)?.address === address && this.#overrides.delete(nodeId)
  }

  /** The start is complete, so the moves of later lists win. */
  started(version: number): void {
    for (const override of this.#overrides.values()) override.version = Math.min(override.version, version)
  }

  /**
   * The node has reached a majority. Until then a changed entry stays changed, so that a second restart does not undo
   * new addresses that no list has yet. Returns true if `record` has changed.
   */
  reachedMajority(): boolean {
    const before = this.#record
    this.#record = this.#given
    return before !== this.#given && JSON.stringify(before) !== JSON.stringify(this.#given)
  }

  #overrideOf({ nodeId, movedAt }: NodeEntry): Override | undefined {
    const override = this.#overrides.get(nodeId)
    return override !== undefined && movedAt <= override.version ? override : undefined
  }
}
