// Clients increment one counter, keep ephemeral entries, and watch both. Each increment has its own amount, so the
// map's history shows which were applied, how often, and in which order.

import assert from 'node:assert/strict'
import type { EntryChange } from '../../../src/coordination/maps/watchers.js'
import type { Cluster } from '../../../src/node/cluster/cluster.js'
import type { SessionWorkload, Site, Worker } from './site.js'

const MAP = 'm'
const COUNTER = 'counter'
/** Long enough to read the history on a node. */
const READ_MS = 50

type Change = EntryChange<number>

interface Increment {
  readonly worker: Worker
  result: number | 'no' | 'unknown'
}

function expiriesOf({ expiries }: Worker): number {
  return expiries.filter(service => service === 'maps').length
}

function textOf(changes: readonly Change[]): string {
  return changes.map(({ revision, key, before, value }) => `${revision} ${key} ${before} ${value}`).join('\n')
}

export class SessionMaps implements SessionWorkload {
  readonly acts = [(worker: Worker) => this.#pipeline(worker), (worker: Worker) => this.#register(worker)]
  readonly #site: Site
  /** By amount. */
  readonly #increments = new Map<number, Increment>()
  readonly #watches = new Map<Worker, { readonly start: number; readonly changes: Change[] }>()
  /** How many sessions of the client had expired before it set its entry. */
  readonly #registered = new Map<Worker, number>()
  #acknowledged = 0
  #start = 0
  #history: string | undefined

  constructor(site: Site) {
    this.#site = site
  }

  async prepare(cluster: Cluster): Promise<void> {
    await cluster.map(MAP).set(COUNTER, 0)
    this.#start = (await cluster.map(MAP).getEntry(COUNTER))!.version
  }

  async #pipeline(worker: Worker): Promise<void> {
    const { prng, scheduler } = this.#site.stage
    const calls: Promise<void>[] = []
    for (let left = prng.pick([1, 1, 2, 5]); left > 0; left--) {
      calls.push((prng.chance(0.85) ? this.#increment(worker) : this.#read(worker)).catch(scheduler.fail))
      if (prng.chance(0.4)) await scheduler.sleep(prng.pick([1, 5, 5, 700]))
    }
    await Promise.all(calls)
  }

  async #increment(worker: Worker): Promise<void> {
    const increment: Increment = { worker, result: 'unknown' }
    const amount = this.#increments.size + 1
    this.#increments.set(amount, increment)
    this.#site.stage.tell(`${worker.name} calls increment ${amount}`)
    try {
      increment.result = await worker.client.map<number>(MAP).increment(COUNTER, amount)
      this.#acknowledged = Math.max(this.#acknowledged, increment.result)
      this.#site.stage.report('increments', `increment ${amount} returns ${increment.result}`)
    } catch (error) {
      increment.result = this.#site.failed(worker, error)
    }
  }

  async #read(worker: Worker): Promise<void> {
    const least = this.#acknowledged
    try {
      assert.ok((await worker.client.map<number>(MAP).get(COUNTER))! >= least, `${worker.name} reads a stale value`)
    } catch (error) {
      this.#site.failed(worker, error)
    }
  }

  async #register(worker: Worker): Promise<void> {
    if (!this.#watches.has(worker)) await this.#watch(worker)
    if (this.#registered.get(worker) === expiriesOf(worker)) return
    this.#registered.delete(worker)
    const expiries = expiriesOf(worker)
    await worker.client.map(MAP).set(worker.name, 1, { ephemeral: true })
    // A write that was pending at an expiry may belong to either session.
    if (expiriesOf(worker) !== expiries) return this.#register(worker)
    this.#registered.set(worker, expiries)
  }

  async #watch(worker: Worker): Promise<void> {
    const site = this.#site
    const watch = await worker.client.map<number>(MAP).watch()
    const changes: Change[] = []
    this.#watches.set(worker, { start: watch.revision, changes })
    const follow = async (): Promise<void> => {
      for await (const change of watch) {
        changes.push(change)
        site.stage.count('watched changes')
      }
    }
    const ended = (error: unknown): void => site.check(worker.isClosing, `the watch of ${worker.name} ends: ${error}`)
    follow().then(ended, ended)
  }

  async verify(cluster: Cluster): Promise<void> {
    const { stage, workers } = this.#site
    const map = cluster.map<number>(MAP)
    const watch = await map.watch('', { afterRevision: this.#start })
    const history: Change[] = []
    stage.scheduler.sleep(READ_MS).then(() => watch.stop())
    for await (const change of watch) history.push(change)
    if (this.#history === undefined) {
      this.#history = textOf(history)
      this.#verifyIncrements(history.filter(({ key }) => key === COUNTER))
      this.#verifyWatches(history)
    } else assert.equal(textOf(history), this.#history, 'the replicas have different histories')
    const entries = await map.entries()
    for (const worker of workers.filter(each => each.isClosing || this.#registered.has(each))) {
      const isOwned = !worker.isClosing && this.#registered.get(worker) === expiriesOf(worker)
      assert.equal(entries.has(worker.name), isOwned, `the entry of ${worker.name} ${isOwned ? 'is lost' : 'stays'}`)
    }
  }

  #verifyIncrements(changes: readonly Change[]): void {
    const values = new Map<number, number>()
    const latest = new Map<Worker, number>()
    for (const { before, value } of changes) {
      const amount = value! - before!
      const { worker } = this.#increments.get(amount)!
      assert.ok(!values.has(amount), `increment ${amount} is applied twice`)
      assert.ok(amount > (latest.get(worker) ?? 0), `increment ${amount} of ${worker.name} is applied out of order`)
      values.set(amount, value!)
      latest.set(worker, amount)
    }
    for (const [amount, { result }] of this.#increments) {
      const actual = values.get(amount) ?? 'no'
      assert.ok(result === 'unknown' || result === actual, `increment ${amount} reports ${result}, not ${actual}`)
    }
  }

  #verifyWatches(history: readonly Change[]): void {
    for (const [{ name, isClosing }, { start, changes }] of this.#watches) {
      const due = history.filter(({ revision }) => revision > start).slice(0, isClosing ? changes.length : undefined)
      assert.equal(textOf(changes), textOf(due), `the watch of ${name} has a gap`)
    }
  }
}
