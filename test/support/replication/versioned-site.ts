// Whole nodes of a test cluster, each with a replica whose code can be replaced, as a deployment does.

import type { TestContext } from 'node:test'
import { type CommandMeta, type Replica, type ReplicaOptions, replicate } from '../../../src/index.js'
import type { MachineMeta } from '../../../src/replication/application/types.js'
import { createTestCluster, type TestCluster } from '../../../src/testing/test-cluster.js'

export interface LedgerLine {
  readonly text: string
  readonly version: number
  readonly timeMs?: number
}

/** Records each command with its version and time. A snapshot names its version, which `restore` checks. */
export class Ledger {
  readonly supportedVersion?: number
  lines: LedgerLine[] = []
  /** The version of each call of `restore` and `membersChanged`. */
  readonly seen: { restore: number[]; membersChanged: number[] } = { restore: [], membersChanged: [] }

  constructor(supportedVersion: number) {
    if (supportedVersion > 0) this.supportedVersion = supportedVersion
  }

  apply(command: Uint8Array, meta: CommandMeta): LedgerLine {
    const timeMs = this.supportedVersion === undefined ? undefined : meta.timeMs
    const line = { text: Buffer.from(command).toString(), version: meta.version, ...(timeMs && { timeMs }) }
    this.lines.push(line)
    return line
  }

  snapshot({ version }: MachineMeta): string {
    return JSON.stringify([version, this.lines])
  }

  restore(snapshot: Uint8Array, { version }: MachineMeta): void {
    const [written, lines] = JSON.parse(Buffer.from(snapshot).toString())
    if (written !== version) throw new Error(`a snapshot of version ${written} is restored as version ${version}`)
    this.seen.restore.push(version)
    this.lines = lines
  }

  membersChanged(_: unknown, { version }: MachineMeta): void {
    this.seen.membersChanged.push(version)
  }
}

export interface Deployed {
  readonly ledger: Ledger
  readonly replica: Replica<LedgerLine>
}

export class VersionedSite {
  readonly test: TestCluster
  readonly logs: readonly string[]
  readonly #options: ReplicaOptions
  readonly #deployed = new Map<number, Deployed>()

  private constructor(test: TestCluster, logs: readonly string[], options: ReplicaOptions) {
    this.test = test
    this.logs = logs
    this.#options = options
  }

  static async create(t: TestContext, nodes = 3, options: ReplicaOptions = {}): Promise<VersionedSite> {
    const logs: string[] = []
    const test = await createTestCluster({ nodes, log: ({ message }, nodeId) => logs.push(`${nodeId}: ${message}`) })
    t.after(() => test.close())
    return new VersionedSite(test, logs, options)
  }

  on(nodeId: number): Deployed {
    return this.#deployed.get(nodeId)!
  }

  /** The versions of the open replicas. */
  get versions(): readonly number[] {
    return this.#open.map(({ replica }) => replica.version)
  }

  get #open(): readonly Deployed[] {
    return [...this.#deployed.values()].filter(({ replica }) => replica.state !== 'closed')
  }

  does<Value>(promise: Promise<Value>): Promise<Value> {
    return this.test.advanceUntil(promise)
  }

  /** Closes the node's replica, if any, and opens one that supports this version. */
  async open(nodeId: number, version: number, options: ReplicaOptions = {}): Promise<Replica<LedgerLine>> {
    const previous = this.#deployed.get(nodeId)?.replica
    if (previous !== undefined) await this.does(previous.close().catch(() => {}))
    const ledger = new Ledger(version)
    const all = { ...this.#options, ...options }
    const replica = await this.does(replicate(this.test.node(nodeId), 'ledger', ledger, all))
    this.#deployed.set(nodeId, { ledger, replica })
    return replica
  }

  /** Opens replicas of these versions on the nodes from 1 on, and waits for their state. */
  async start(versions: readonly number[], options: ReplicaOptions = {}): Promise<void> {
    for (const [i, version] of versions.entries()) await this.open(i + 1, version, options)
    await this.#settle()
  }

  /** Replaces the code on these nodes, one after the other. */
  async deploy(nodeIds: readonly number[], version: number, options: ReplicaOptions = {}): Promise<void> {
    for (const nodeId of nodeIds) {
      await this.does((await this.open(nodeId, version, options)).active())
      await this.#settle()
    }
  }

  async #settle(): Promise<void> {
    await this.does(Promise.all(this.#open.map(({ replica }) => replica.active())))
    await this.test.advance(1500)
  }

  submit(nodeId: number, text: string): Promise<LedgerLine> {
    return this.does(this.on(nodeId).replica.submit(text))
  }

  /** The lines of each open replica, once it has caught up. */
  async ledgers(): Promise<readonly (readonly LedgerLine[])[]> {
    await this.does(Promise.all(this.#open.map(({ replica }) => replica.sync())))
    return this.#open.map(({ ledger }) => ledger.lines)
  }

  async blockedReason(nodeId: number): Promise<string> {
    const status = await this.does(this.test.node(nodeId).upgradeStatus())
    return status.find(({ service }) => service === 'ledger')?.blockedReason ?? ''
  }
}
