// Under a lock, clients read two balances, and write both in one transaction without conditions. No transfer may be
// lost, although a holder may be paused at any step, together with its clocks. With a lock for each account, a
// transfer takes two of them, and a deposit one.

import assert from 'node:assert/strict'
import type { Cluster } from '../../../src/node/cluster/cluster.js'
import type { Focus } from '../coordination/history/setup.js'
import type { SessionWorkload, Site, Worker } from './site.js'

export const TRANSFERS: Focus = { transfers: 'marked', services: ['locks', 'maps'], isTolerable: false }
export const SET_TRANSFERS: Focus = { ...TRANSFERS, transfers: 'sets' }
const TTL_MS = 500
const ACCOUNTS = ['ada', 'bob', 'cy', 'di', 'ed']

interface Transfer {
  readonly keys: readonly string[]
  fate: 'yes' | 'no' | 'unknown'
}

export class SessionTransfers implements SessionWorkload {
  readonly acts = [(worker: Worker) => this.#transfer(worker)]
  readonly #site: Site
  /** By the amount of each transfer, which is unique. */
  readonly #transfers: Transfer[] = []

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
    const keys = transfers === 'sets' ? this.#chooseAccounts() : ['from', 'to']
    const name = transfers !== 'sets' ? 'bank' : keys.length === 1 ? keys[0]! : keys
    await worker.client.lock(name, hasTtl ? { ttlMs: TTL_MS } : {}, async lock => {
      const accounts = transfers === 'plain' ? worker.client.map<number[]>('accounts') : lock.map<number[]>('accounts')
      await pause()
      const balances = await Promise.all(keys.map(key => accounts.get(key)))
      await pause()
      if (!lock.isHeld) return
      const transfer: Transfer = { keys, fate: 'unknown' }
      const amount = this.#transfers.push(transfer) - 1
      const writes = keys.map((key, index) => ({ key, value: [...(balances[index] ?? []), amount] }))
      transfer.fate = await accounts.transaction({ writes }).then(
        () => 'yes',
        error => this.#site.failed(worker, error),
      )
      stage.report(`transfers applied: ${transfer.fate}`, `${worker.name} transfers ${amount}: ${transfer.fate}`)
    })
  }

  /** One to three, in any order. */
  #chooseAccounts(): string[] {
    const { prng } = this.#site.stage
    return [...new Set(Array.from({ length: prng.pick([1, 2, 2, 3]) }, () => prng.pick(ACCOUNTS)))]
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
    const balances = await cluster.map<number[]>('accounts').entries()
    for (const [amount, { keys, fate }] of this.#transfers.entries()) {
      const applied = keys.filter(key => balances.get(key)?.includes(amount)).length
      assert.ok(fate !== 'yes' || applied === keys.length, `the transfer ${amount} is lost`)
      assert.ok(fate !== 'no' || applied === 0, `the refused transfer ${amount} is applied`)
      assert.ok(applied === 0 || applied === keys.length, 'the balances do not add up')
    }
  }
}
