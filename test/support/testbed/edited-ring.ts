// A ring whose configuration files a test edits and reloads.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import type { ServiceCluster } from './service-cluster.js'
import { until } from './testbed.js'

const SETTLE_MS = 20_000

export class EditedRing {
  readonly cluster: ServiceCluster

  constructor(cluster: ServiceCluster) {
    this.cluster = cluster
  }

  /** Changes the files of these nodes; all by default. */
  edit(change: (text: string) => string, nodes: readonly number[] = this.cluster.nodes): void {
    for (const node of nodes) {
      const { configFile } = this.cluster.host(node)
      const before = readFileSync(configFile, 'utf8')
      const after = change(before)
      assert.notEqual(after, before, 'an edit that changes nothing')
      writeFileSync(configFile, after)
    }
  }

  /** The exit code of `corosync-cfgtool -R` on this node. */
  async reload(node = 1): Promise<number | null> {
    return (await this.cluster.host(node).run('corosync-cfgtool', ['-R'])).code
  }

  async key(node: number, key: string): Promise<string | undefined> {
    return (await this.cluster.host(node).cmap(key)).get(key)
  }

  /** Waits until this key has this value on these nodes: each reads its own file in its own time. */
  async expect(key: string, value: string | undefined, nodes: readonly number[] = this.cluster.nodes): Promise<void> {
    for (const node of nodes) {
      let seen: string | undefined
      await until(
        `${key} = ${value} on node ${node}`,
        SETTLE_MS,
        async () => {
          seen = await this.key(node, key)
          return seen === value ? true : undefined
        },
        () => `${seen}\n${this.cluster.log(node).slice(-3000)}`,
      )
    }
  }

  /** Waits for a line of what quorumtool shows, on these nodes. */
  async quorum(line: RegExp, nodes: readonly number[] = this.cluster.nodes): Promise<void> {
    for (const node of nodes) {
      let shown = ''
      await until(
        `${line} on node ${node}`,
        SETTLE_MS,
        async () => {
          shown = (await this.cluster.host(node).run('corosync-quorumtool', ['-s'])).stdout
          return line.test(shown) ? true : undefined
        },
        () => shown,
      )
    }
  }
}

export const token = (text: string, value: string) => text.replace(/token: \S+/, `token: ${value}`)

/** Removes this node's section from the nodelist. */
export function withoutNode(text: string, node: number): string {
  return text.replace(new RegExp(`  node \\{\\n    nodeid: ${node}\\n[^}]*\\}\\n`), '')
}
