// Reads and writes a map of the cluster, and checks what its users may expect. Every read has every acknowledged write,
// unless the procedure has put that at risk. A loss is reported, and nothing else is reported as one. The feature level
// stays at the hold of any voter, and only a process that has stalled is accused of that.

import assert from 'node:assert/strict'
import { ClusterError } from '../../../../src/connection/core/errors.js'
import { FEATURE_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import type { Client, Host } from '../../coordination/history/deployment.js'
import type { Stage } from '../../coordination/history/stage.js'

const MAP = 'audit'
const RETRY_MS = 200
/** Long enough for a membership change, a busy process, the replacement of a leader and the takeover from a disk. */
export const SERVE_MS = 20_000
/** A process that is accused now has been silent within this time. */
const SILENCE_MS = 10_000

export class Audit {
  /** The hosts that are configured to hold the feature level. */
  readonly holding: Set<Host>
  /** The clients whose service has stopped with an error. */
  readonly halted = new WeakSet<Client>()
  readonly #stage: Stage
  readonly #kept = new Set<string>()
  #atRisk: string[] = []
  #keys = 0
  #mayReportLoss = false
  #mustReportLoss = false
  #hasReportedLoss = false

  constructor(stage: Stage) {
    this.#stage = stage
    this.holding = new Set(stage.setup.engine!.heldLevel === undefined ? [] : stage.deployment.hosts)
  }

  get isUnused(): boolean {
    return this.#keys === 0
  }

  /** To be called in the process of each new client. */
  started(client: Client): void {
    const { cluster, name } = client
    const { scheduler, deployment } = this.#stage
    const check = (holds: boolean, fault: string): unknown =>
      holds || scheduler.fail(new assert.AssertionError({ message: fault }))
    cluster.on('stateLost', ({ message }) => {
      this.#hasReportedLoss = true
      this.#stage.count('reported losses')
      check(this.#mayReportLoss, `${name} reports a loss without a cause: ${message}`)
    })
    const { logger } = cluster.context
    cluster.context.logger = record => {
      logger?.(record)
      if (record.message.includes('has stopped on this node')) this.halted.add(client)
      if (!record.message.includes('does not respond')) return
      const hasStalled = deployment.clients.some(({ blocked }) => blocked.last > scheduler.now - SILENCE_MS)
      check(hasStalled, `${name} accuses a process that responds: ${record.message}`)
    }
  }

  /** These writes may be lost. `isReported` is false if no process that has seen them survives. */
  mayLose(isReported: boolean, keys: readonly string[] = [...this.#kept]): void {
    for (const key of keys) this.#kept.delete(key)
    this.#atRisk.push(...keys)
    this.#mayReportLoss = true
    this.#mustReportLoss = isReported
  }

  /** Reads and writes. Resolves with the key that it has written, unless the node does not serve in time. */
  async tryServe(host: Host, ms = 4000): Promise<string | undefined> {
    return this.#within(host, ms, async ({ cluster, name }, isLate) => {
      const expected = [...this.#kept]
      const entries = await cluster.map(MAP).entries()
      const lost = expected.find(key => this.#kept.has(key) && !entries.has(key))
      assert.ok(lost === undefined, `the acknowledged write ${lost} is lost on ${name}`)
      if (isLate()) return undefined
      const key = `${++this.#keys}`
      await cluster.map(MAP).set(key, true)
      if (isLate()) return undefined
      this.#kept.add(key)
      this.#stage.fault('acknowledged writes', `${name} has written ${key}`)
      await this.#checkHold(host)
      return key
    })
  }

  async serve(host: Host, ms = SERVE_MS): Promise<string> {
    return (await this.tryServe(host, ms)) ?? assert.fail(`node ${host.nodeId} does not serve within ${ms} ms`)
  }

  /** Reads, without a check: the other side of a split brain may have written. */
  async browse(host: Host): Promise<void> {
    await this.#within(host, 4000, ({ cluster }) => cluster.map(MAP).entries())
  }

  /** To be called when all nodes are ready. Resolves with the writes that were at risk, and are lost. */
  async settle(host: Host): Promise<readonly string[]> {
    const entries = await this.#within(host, SERVE_MS, ({ cluster }) => cluster.map(MAP).entries())
    assert.ok(entries !== undefined, `node ${host.nodeId} does not serve although it is ready`)
    const lost = this.#atRisk.filter(key => !entries.has(key))
    const isSilent = lost.length > 0 && this.#mustReportLoss && !this.#hasReportedLoss
    assert.ok(!isSilent, `the write ${lost[0]} is gone, and no process reports a loss`)
    for (const key of this.#atRisk) if (entries.has(key)) this.#kept.add(key)
    this.#atRisk = []
    this.#mayReportLoss = this.#mustReportLoss = this.#hasReportedLoss = false
    return lost
  }

  async #checkHold({ client }: Host): Promise<void> {
    const { deployment, setup } = this.#stage
    const holder = [...this.holding].find(host => deployment.isVoter(host))
    if (holder === undefined) return
    const { heldLevel = FEATURE_LEVEL } = setup.engine!
    for (const { featureLevel } of await client!.cluster.upgradeStatus())
      assert.ok(featureLevel <= heldLevel, `the level is ${featureLevel}, but node ${holder.nodeId} holds ${heldLevel}`)
  }

  /** Repeats a call in the host's process until it succeeds. */
  #within<Result>(
    host: Host,
    ms: number,
    call: (client: Client, isLate: () => boolean) => Promise<Result>,
  ): Promise<Result | undefined> {
    const { deployment, scheduler } = this.#stage
    const client = host.client!
    const deadline = scheduler.now + ms
    const isLate = (): boolean => scheduler.now >= deadline
    return new Promise(resolve => {
      scheduler.at(deadline, undefined, () => resolve(undefined))
      deployment.runIn(client.process, async () => {
        while (!isLate()) {
          try {
            const result = await call(client, isLate)
            return scheduler.after(0, undefined, () => resolve(result))
          } catch (error) {
            if (!(error instanceof ClusterError)) throw error
            this.#stage.tell(`${client.name} gets ${error.name}: ${error.message}`)
            await scheduler.sleep(RETRY_MS)
          }
        }
        return undefined
      })
    })
  }
}
