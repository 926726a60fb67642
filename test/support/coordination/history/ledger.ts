// Clients write keys that are never written again, so that no later write hides a lost one. Each acknowledged key must
// exist at the end, whichever nodes have lost their power or their disks.

import assert from 'node:assert/strict'
import type { Client } from './deployment.js'
import { mayForget } from './setup.js'
import type { Act, Stage, Workload } from './stage.js'

const MAP = 'ledger'

export class Ledger implements Workload {
  readonly acts: readonly Act[] = [client => this.#write(client)]
  readonly #stage: Stage
  readonly #acknowledged: string[] = []
  #keys = 0

  constructor(stage: Stage) {
    this.#stage = stage
  }

  stoppedAll(): void {
    if (mayForget(this.#stage.setup)) this.#acknowledged.length = 0
  }

  async #write({ cluster, host }: Client): Promise<void> {
    const key = `${++this.#keys}`
    await cluster.map(MAP).set(key, 1)
    this.#acknowledged.push(key)
    this.#stage.occurred('acknowledgements', host.nodeId)
  }

  async finish({ cluster }: Client): Promise<void> {
    const entries = await cluster.map(MAP).entries()
    for (const key of this.#acknowledged) assert.ok(entries.has(key), `the acknowledged write ${key} is lost`)
  }
}
