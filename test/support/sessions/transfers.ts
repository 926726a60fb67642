// Under a lock, clients read two balances, and write both in one transaction without conditions. No transfer may be
// lost, although a holder may be paused at any step, together with its clocks.

import assert from 'node:assert/strict'
import type { Cluster } from '../../../src/library/cluster/cluster.js'
import type { Focus } from '../coordination/history/setup.js'
import type { SessionWorkload, Site, Worker } from './site.js'

export const TRANSFERS: Focus = { transfers: 'marked', services: ['locks', 'maps'], isTolerable: false }
const TTL_MS = 500

export class SessionTransfers implements SessionWorkload {
  readonly acts = [(worker: Worker) => this.#transfer(worker)]
  readonly #site: Site
  /** By the amount of each transfer, which is unique. */
  readonly #fates: ('yes' | 'no' | 'unknown')[] = []

  constructor(site: Site) {
    this.#site = site
  }

  /** Waits for the end of a new cluster's pause. */
  async prepare(cluster: Cluster): Promise<void> {
    await cluster.lock('bank', () => {})
  }

  async #transfer(worker: Worker): Promise<void> {
    const { stage, maxLeaseMs, transfers } = this.#site
    const hasTtl = stage.prng.chance(0.5)
    const pause = (): Promise<void> | undefined => this.#pause(worker, (hasTtl ? TTL_MS : maxLeaseMs) + 2500)
    await worker.client.lock('bank', hasTtl ? { ttlMs: TTL_MS } : {}, async lock => {
      const accounts = transfers === 'plain' ? worker.client.map<number[]>('accounts') : lock.map<number[]>('accounts')
      await pause()
      const [from = [], to = []] = await Promise.all([accounts.get('from'), accounts.get('to')])
      await pause()
      if (!lock.isHeld) return
      const amount = this.#fates.push('unknown') - 1
      const writes = [
        { key: 'from', value: [...from, amount] },
        { key: 'to', value: [...to, amount] },
      ]
      this.#fates[amount] = await accounts.transaction({ writes }).then(
        () => 'yes',
        error => this.#site.failed(worker, error),
      )
      stage.report(
        `transfers applied: ${this.#fates[amount]}`,
        `${worker.name} transfers ${amount}: ${this.#fates[amount]}`,
      )
    })
  }

  #pause({ name, process }: Worker, ms: number): Promise<void> | undefined {
    const { stage } = this.#site
    const { scheduler, prng } = stage
    if (!prng.chance(0.05)) return undefined
    stage.report('paused holders', `${name} is paused for ${ms} ms`)
    scheduler.block(process)
    scheduler.after(ms, undefined, () => {
      if (prng.chance(0.5)) scheduler.holdClock(process, ms)
      scheduler.unblock(process, false)
    })
    return scheduler.sleep(0)
  }

  async verify(cluster: Cluster): Promise<void> {
    const { from = [], to = [] } = Object.fromEntries(await cluster.map<number[]>('accounts').entries())
    for (const [amount, fate] of this.#fates.entries()) {
      assert.ok(fate !== 'yes' || from.includes(amount), `the transfer ${amount} is lost`)
      assert.ok(fate !== 'no' || !from.includes(amount), `the refused transfer ${amount} is applied`)
    }
    assert.deepEqual(from, to, 'the balances do not add up')
  }
}
