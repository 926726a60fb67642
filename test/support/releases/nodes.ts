// Embedded nodes of one release on loopback, in this process, with one state directory.

import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { Cluster, NodeDescription, StartOptions } from '../../../src/index.js'
import { FEATURE_LEVEL } from '../../../src/replication/consensus/feature-rules.js'
import { DAMAGED_PREFIX, fileNumber } from '../../../src/replication/storage/file-names.js'
import { eventually } from '../processes/eventually.js'
import { freePort } from '../processes/free-port.js'
import { type Release, THIS_BUILD } from './release.js'

export const WAIT = { waitMs: 60_000 }

/** A replica sets aside what it cannot read and gets the state from its peers, which would hide an incompatibility. */
export function assertNothingSetAside(folder: string): void {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  assert.deepEqual(
    files.filter(file => file.includes(DAMAGED_PREFIX)),
    [],
  )
}

/** The names and digests of all snapshots and logs below this folder. */
export function storedFiles(folder: string): string[] {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter(
    file => fileNumber(basename(file)) !== undefined,
  )
  assert.notDeepEqual(files, [])
  return files.sort().map(
    file =>
      `${file} ${createHash('sha256')
        .update(readFileSync(join(folder, file)))
        .digest('hex')}`,
  )
}

export class Nodes {
  readonly release: Release
  readonly stateDir: string
  /** The log lines at the level `error`. */
  readonly errors: string[] = []
  readonly #port: number
  readonly #running: Cluster[] = []

  static async create(release: Release, stateDir: string): Promise<Nodes> {
    mkdirSync(stateDir, { recursive: true })
    return new Nodes(release, stateDir, await freePort())
  }

  private constructor(release: Release, stateDir: string, port: number) {
    this.release = release
    this.stateDir = stateDir
    this.#port = port
  }

  options(
    nodeId: number,
    listed: readonly number[] = [1, 2, 3],
  ): Omit<StartOptions, 'config'> & { config: NodeDescription } {
    const nodes = listed.map(id => ({ nodeId: id, address: `127.0.0.${id}` }))
    return {
      config: { nodeId, nodes, port: this.#port, clusterName: 'shop', token: 10_000, totem: { hold: 180 } },
      stateDir: this.stateDir,
      engine: 'dgram',
      handOverMs: 0,
      logLevel: 'error',
      log: ({ message }) => this.errors.push(`node ${nodeId}: ${message}`),
    }
  }

  async start(nodeId: number, listed?: readonly number[], more: Partial<StartOptions> = {}): Promise<Cluster> {
    const cluster = await this.release.library.startNode({ ...this.options(nodeId, listed), ...more })
    this.#running.push(cluster)
    return cluster
  }

  startAll(): Promise<Cluster[]> {
    return Promise.all([1, 2, 3].map(nodeId => this.start(nodeId)))
  }

  async ready(): Promise<void> {
    const results = await Promise.allSettled(this.#running.map(cluster => cluster.ready(WAIT)))
    const reasons = results.flatMap((result, i) =>
      result.status === 'rejected' ? `node ${this.#running[i]!.nodeId}: ${result.reason}` : [],
    )
    if (reasons.length > 0) assert.fail([...reasons, 'The log:', ...this.errors].join('\n'))
  }

  /** An earlier release recovers only the services that have read their directories, so this may repeat the call. */
  async recover(cluster: Cluster): Promise<void> {
    await eventually('the recovery of all services', async () => {
      await cluster.forceRecovery()
      return (await cluster.serviceStatus()).every(({ isReady }) => isReady)
    })
  }

  /** Waits until all services have the feature level of this checkout. */
  async switched(): Promise<void> {
    for (const cluster of this.#running) {
      const isUpgraded = async () => (await cluster.upgradeStatus()).every(each => each.featureLevel === FEATURE_LEVEL)
      await eventually('the switch of the feature level', isUpgraded)
    }
  }

  /** Restarts all three nodes, so that they read files to which two releases have written. */
  async restart(): Promise<Cluster[]> {
    if (this.release.build === THIS_BUILD) await this.switched()
    await this.close()
    const clusters = await this.startAll()
    await this.ready()
    return clusters
  }

  async close(): Promise<void> {
    await Promise.all(this.#running.splice(0).map(cluster => cluster.close()))
  }
}
