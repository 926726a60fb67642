// Clients compete for two locks. Tokens must grow in the order in which the clients see their grants.

import assert from 'node:assert/strict'
import type { Cluster } from '../../../src/node/cluster/cluster.js'
import { Holders } from './holders.js'
import type { SessionWorkload, Site, Worker } from './site.js'

export class SessionLocks implements SessionWorkload {
  readonly acts = ['a', 'b'].map(name => (worker: Worker) => this.#lock(worker, name))
  readonly #site: Site
  readonly #holders: Holders
  readonly #fences = new Map<string, number>()

  constructor(site: Site) {
    this.#site = site
    this.#holders = new Holders(site)
  }

  /** Waits for the end of a new cluster's pause. */
  async prepare(cluster: Cluster): Promise<void> {
    await cluster.lock('a', () => {})
  }

  async #lock(worker: Worker, name: string): Promise<void> {
    const askedAt = this.#site.stage.now
    const options = this.#holders.options()
    const lock = await worker.client.lock(name, options)
    if (lock.signal.aborted) return
    const isLatest = lock.fence > (this.#fences.get(name) ?? 0)
    assert.ok(isLatest, `lock ${name} has two holders: ${worker.name} gets an old token, with ttlMs ${options.ttlMs}`)
    this.#fences.set(name, lock.fence)
    this.#site.stage.occurred('grants', Number(/\d+/.exec(worker.client.server ?? '')))
    await this.#holders.hold({
      worker,
      name: `lock ${name}`,
      held: lock,
      rank: lock.fence,
      ttlMs: options.ttlMs,
      askedAt,
    })
    await lock.release()
  }

  async verify(cluster: Cluster): Promise<void> {
    const locks = await cluster.locks()
    assert.equal(locks.length, 0, `a lock stays held: ${JSON.stringify(locks)}`)
  }
}
