// The names and addresses of nodes (spec: ais 3.4), from this node's configuration map. In: the map and its changes.
// Out: synchronous lookups. If the map cannot be read, nodes are described without addresses. Must not know: which
// nodes are members.

import { isIP } from 'node:net'
import type { MapChange } from '../../connection/core/cmap.js'
import type { Tracking } from '../../connection/core/event-stream.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { NODE_LIST, type NodeKeys, readNodeKeys } from '../../connection/core/nodelist/node-keys.js'
import { RELOAD_KEY } from '../../engine/services/cfg/reload.js'

export class NodeDirectory {
  readonly #cluster: ClusterHandle
  readonly #changed: () => void
  #listed = new Map<number, NodeKeys>()
  #addresses = new Map<number, string>()
  #isStale = true
  #trackings: readonly Tracking<MapChange>[] = []

  /** `changed` is called when names or addresses may have changed. */
  constructor(cluster: ClusterHandle, changed: () => void) {
    this.#cluster = cluster
    this.#changed = changed
  }

  /** Starts tracking the nodelist. Never rejects. */
  async follow(): Promise<void> {
    const { cmap } = this.#cluster
    const started = await Promise.allSettled([cmap.track(NODE_LIST, { prefix: true }), cmap.track(RELOAD_KEY)])
    this.#trackings = started.flatMap(result => (result.status === 'fulfilled' ? [result.value] : []))
    for (const tracking of this.#trackings) this.#read(tracking).catch(() => {})
  }

  async stop(): Promise<void> {
    await Promise.allSettled(this.#trackings.map(tracking => tracking.stop()))
  }

  /** Looks up the missing names and addresses of these nodes. Never rejects. */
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
    // Skip a nodelist that is being reloaded, and may be incomplete. The end of the reload triggers another load.
    if ((await cmap.get(RELOAD_KEY))?.value === 1) return
    this.#isStale = false
    const nodes = await readNodeKeys(cmap)
    this.#listed = new Map(nodes.map(node => [Number(node.get('nodeid')), node]))
    this.#addresses.clear()
  }
}
