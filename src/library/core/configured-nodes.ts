// The configured nodes, and those that vote on coordination services (`shared_state`). In: the configuration map of
// this node, and its changes. Out: both lists, kept up to date.

import type { ClusterHandle } from './handle.js'
import { NODE_LIST, type NodeKeys, readNodeKeys } from './node-keys.js'

/** Lists stay the same objects until they change. */
export interface NodeLists {
  readonly nodes: readonly number[]
  /** The nodes that vote on coordination services. */
  readonly voters: readonly number[]
}

export class ConfiguredNodes {
  readonly #cluster: ClusterHandle
  #lists: NodeLists | undefined
  #isLoading = false
  #isStale = false
  /** Deferred actions, by their purpose. */
  readonly #waiting = new Map<string, () => void>()

  private constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
  }

  /** One instance for each cluster handle. Never rejects. */
  static of(cluster: ClusterHandle): Promise<ConfiguredNodes> {
    return cluster.context.feature('configured nodes', () => new ConfiguredNodes(cluster).#start())
  }

  /** Undefined as long as the map could not be read. */
  get lists(): NodeLists | undefined {
    return this.#lists
  }

  /** Runs `act` when this node is a voter, or now if that is unknown. Only one action waits for each `purpose`. */
  whenVoting(purpose: string, act: () => void): void {
    if (this.#isVoting) act()
    else this.#waiting.set(purpose, act)
  }

  get #isVoting(): boolean {
    return this.#lists?.voters.includes(this.#cluster.nodeId) ?? true
  }

  async #start(): Promise<this> {
    const changes = await this.#cluster.cmap.track(NODE_LIST, { prefix: true }).catch(() => undefined)
    await this.#load()
    const follow = async () => {
      for await (const _ of changes ?? []) this.#load()
    }
    follow().catch(() => {})
    return this
  }

  /** Never rejects: after an error, the last lists remain. */
  async #load(): Promise<void> {
    this.#isStale = true
    if (this.#isLoading) return
    this.#isLoading = true
    while (this.#isStale) {
      this.#isStale = false
      await this.#read().catch(() => {})
    }
    this.#isLoading = false
  }

  /** A reload may come between two keys, so two reads must return the same. */
  async #read(): Promise<void> {
    let before: string | undefined = ''
    for (;;) {
      const lists = await this.#readOnce()
      const text: string | undefined = JSON.stringify(lists)
      if (text !== before) {
        before = text
        continue
      }
      if (lists !== undefined && text !== JSON.stringify(this.#lists)) this.#lists = lists
      break
    }
    if (!this.#isVoting) return
    for (const act of this.#waiting.values()) act()
    this.#waiting.clear()
  }

  /** Undefined when a node has no id. */
  async #readOnce(): Promise<NodeLists | undefined> {
    const nodes = await readNodeKeys(this.#cluster.cmap)
    if (nodes.length === 0 || !nodes.every(node => node.has('nodeid'))) return undefined
    const idOf = (node: NodeKeys) => Number(node.get('nodeid'))
    const sorted = nodes.toSorted((a, b) => idOf(a) - idOf(b))
    return { nodes: sorted.map(idOf), voters: sorted.filter(node => node.get('shared_state') !== 'no').map(idOf) }
  }
}
