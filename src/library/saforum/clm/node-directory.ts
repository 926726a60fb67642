// Names and addresses of nodes (spec: ais 3.4), from the configuration map of this node. In: the map, and each change
// of it. Out: what is known of a node, at once. A node whose map cannot be read still has nodes, without addresses.
// Must not know: who is a member.

import { isIP } from 'node:net'
import { RELOAD_KEY } from '../../../engine/services/cfg/reload.js'
import type { MapChange } from '../../core/cmap.js'
import type { Tracking } from '../../core/event-stream.js'
import type { ClusterHandle } from '../../core/handle.js'
import { NODE_LIST, type NodeKeys, readNodeKeys } from '../../core/node-keys.js'

export class NodeDirectory {
  readonly #cluster: ClusterHandle
  readonly #changed: () => void
  #listed = new Map<number, NodeKeys>()
  #addresses = new Map<number, string>()
  #isStale = true
  #trackings: readonly Tracking<MapChange>[] = []

  /** `changed`: names may differ from now on. */
  constructor(cluster: ClusterHandle, changed: () => void) {
    this.#cluster = cluster
    this.#changed = changed
  }

  /** Never rejects. */
  async follow(): Promise<void> {
    const { cmap } = this.#cluster
    const started = await Promise.allSettled([cmap.track(NODE_LIST, { prefix: true }), cmap.track(RELOAD_KEY)])
    this.#trackings = started.flatMap(result => (result.status === 'fulfilled' ? [result.value] : []))
    for (const tracking of this.#trackings) this.#read(tracking).catch(() => {})
  }

  async stop(): Promise<void> {
    await Promise.allSettled(this.#trackings.map(tracking => tracking.stop()))
  }

  /** Finds out about these nodes what is not known yet. Never rejects. */
  async learn(nodeIds: readonly number[]): Promise<void> {
    if (this.#isStale) await this.#load().catch(() => {})
    // A node that comes back may have another address.
    for (const nodeId of this.#addresses.keys()) if (!nodeIds.includes(nodeId)) this.#addresses.delete(nodeId)
    const unknown = nodeIds.filter(nodeId => !this.#addresses.has(nodeId))
    const found = await Promise.allSettled(unknown.map(nodeId => this.#cluster.cfg.addresses(nodeId)))
    for (const [index, result] of found.entries()) {
      const address = result.status === 'fulfilled' ? result.value[0] : undefined
      if (address !== undefined) this.#addresses.set(unknown[index]!, address)
    }
  }

  describe(nodeId: number): { readonly name: string; readonly address: string } {
    const node = this.#listed.get(nodeId)
    const [name, listed] = ['name', 'ring0_addr'].map(field => `${node?.get(field) ?? ''}`) as [string, string]
    const address = this.#addresses.get(nodeId) ?? (isIP(listed) === 0 ? '' : listed)
    return { name: name || listed || address || `${nodeId}`, address }
  }

  async #read(changes: Tracking<MapChange>): Promise<void> {
    for await (const _ of changes) {
      this.#isStale = true
      this.#changed()
    }
  }

  async #load(): Promise<void> {
    const { cmap } = this.#cluster
    // Half of a new list would be news that is taken back at once. The end of the reload is a change, too.
    if ((await cmap.get(RELOAD_KEY))?.value === 1) return
    this.#isStale = false
    const nodes = await readNodeKeys(cmap)
    this.#listed = new Map(nodes.map(node => [Number(node.get('nodeid')), node]))
    this.#addresses.clear()
  }
}
