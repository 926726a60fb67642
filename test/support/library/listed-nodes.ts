// The configuration map of a node, as far as it lists nodes, for cluster handles on the fake ring.

import type { MapValue } from '../../../src/engine/config/map.js'
import type { Cluster } from '../../../src/node/cluster/cluster.js'

/** `shared_state` by node id; undefined where the file does not say it. */
export type ListedNodes = Readonly<Record<number, 'yes' | 'no' | undefined>>

export class ListedNodesMap {
  #entries: (readonly [string, MapValue])[] = []
  readonly #followers = new Set<() => void>()
  /** Called before each key is read. */
  beforeKey: () => void = () => {}

  constructor(nodes: ListedNodes) {
    this.reload(nodes)
  }

  /** Simulates a reload of the configuration file. */
  reload(nodes: ListedNodes): void {
    this.set(
      Object.entries(nodes).flatMap(([nodeId, shared], i) => [
        [`nodelist.node.${i}.nodeid`, { type: 'u32', value: Number(nodeId) }] as const,
        [`nodelist.node.${i}.ring0_addr`, { type: 'str', value: `10.0.0.${nodeId}` }] as const,
        ...(shared === undefined ? [] : [[`nodelist.node.${i}.shared_state`, { type: 'str', value: shared }] as const]),
      ]),
    )
  }

  set(entries: (readonly [string, MapValue])[]): void {
    this.#entries = entries
    for (const tell of this.#followers) tell()
  }

  /** From now on, the cluster handle reads this map. `settings` are further keys. */
  serve(cluster: Cluster, settings: Readonly<Record<string, number | string>> = {}): void {
    const map = this
    const cmap = {
      async *entries(prefix: string): AsyncGenerator<readonly [string, MapValue]> {
        for (let i = 0; i < map.#entries.length; i++) {
          map.beforeKey()
          const entry = map.#entries[i]
          if (entry?.[0].startsWith(prefix)) yield entry
        }
      },
      async get(key: string): Promise<MapValue | undefined> {
        const value = settings[key]
        if (typeof value === 'string') return { type: 'str', value }
        return value === undefined ? undefined : { type: 'u32', value }
      },
      async trackInternally(): Promise<AsyncIterable<unknown>> {
        return map.#changes()
      },
      track: async (): Promise<AsyncIterable<unknown>> => map.#changes(),
      close(): void {},
    }
    Object.defineProperty(cluster, 'cmap', { value: cmap })
  }

  async *#changes(): AsyncGenerator<unknown> {
    let changes = 0
    let tell = () => {}
    this.#followers.add(() => {
      changes++
      tell()
    })
    for (;;) {
      while (changes > 0) {
        changes--
        yield undefined
      }
      await new Promise<void>(resolve => {
        tell = resolve
      })
    }
  }
}
