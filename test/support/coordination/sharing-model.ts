// Clients on three nodes lock, count and consume a queue while their ring partitions and merges at random. One client
// crashes during the run. In: a seed. Throws if two clients write with the same fencing token, an increment or a job is
// lost, or a lock is never released.

import assert from 'node:assert/strict'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Cluster } from '../../../src/library/cluster/cluster.js'
import { ClusterError } from '../../../src/library/core/errors.js'
import { Prng } from '../../../src/sim/prng.js'
import { type FakeCluster, fakeCluster, turn } from '../library/fake-cluster.js'
import { FakeCpg } from '../library/fake-cpg.js'
import { SharedResource } from './shared-resource.js'

const NODES = [1, 2, 3] as const
const STEPS = 60
const PATIENCE_MS = 20_000

export class SharingModel {
  readonly #prng: Prng
  readonly #cpg: FakeCpg
  readonly #clusters: Cluster[]
  readonly #nodes = new Map<Cluster, FakeCluster>()
  readonly #programs: Promise<void>[] = []
  readonly #resource = new SharedResource('the lock')
  #isOver = false
  #attempts = 0
  readonly #counted: number[] = []
  #jobs = 0
  readonly #put = new Set<number>()
  readonly #maybeDone = new Set<number>()
  readonly #done = new Set<number>()

  /** `programs` replaces the default clients, which each have an embedded node. */
  constructor(seed: number, cpg = new FakeCpg(), programs?: readonly Cluster[]) {
    this.#prng = new Prng(seed, 'sharing')
    this.#cpg = cpg
    this.#clusters = programs?.slice() ?? NODES.map(node => this.#start(node))
    cpg.reconfigure([NODES])
  }

  #start(nodeId: number): Cluster {
    const fake = fakeCluster(this.#cpg, nodeId)
    this.#nodes.set(fake.cluster, fake)
    return fake.cluster
  }

  async run(): Promise<void> {
    await this.#used(this.#clusters)
    for (const cluster of this.#clusters) this.#begin(cluster)
    for (let i = 0; i < STEPS; i++) {
      if (i === STEPS / 2) await this.#replaceOne()
      await this.#step()
    }
    this.#isOver = true
    this.#cpg.reconfigure([NODES])
    await this.#settled(Promise.all(this.#programs))
    await this.#settled(this.#judge())
  }

  /** Resolves when the services have a state everywhere. */
  async #used(clusters: readonly Cluster[]): Promise<void> {
    await this.#settled(Promise.all(clusters.flatMap(c => [c.locks(), c.map('m').entries(), c.queue('q').info()])))
  }

  #begin(cluster: Cluster): void {
    const acts = [this.#lock, this.#count, this.#fill, this.#work]
    for (const act of acts) {
      const program = this.#repeat(cluster, () => act.call(this, cluster))
      program.catch(() => {})
      this.#programs.push(program)
    }
  }

  /** Crashes a client, whose locks and jobs must pass to others, and starts a new one on its node. */
  async #replaceOne(): Promise<void> {
    const at = this.#prng.int(this.#clusters.length)
    const dying = this.#nodes.get(this.#clusters[at]!)
    if (dying === undefined) return
    this.#cpg.reconfigure([NODES])
    // At most one node may lose its state at a time.
    await this.#used(this.#clusters)
    const { cluster, node, listener } = dying
    this.#nodes.delete(cluster)
    this.#cpg.crash(node)
    listener.ended(undefined)
    const next = this.#start(node.id)
    this.#clusters[at] = next
    this.#cpg.reconfigure([NODES])
    await this.#used(this.#clusters)
    this.#begin(next)
  }

  async #step(): Promise<void> {
    const prng = this.#prng
    if (prng.chance(0.15)) {
      const sides: number[][] = [[], [], []]
      for (const node of NODES) sides[prng.int(prng.chance(0.5) ? 2 : 3)]!.push(node)
      this.#cpg.reconfigure(prng.chance(0.4) ? [NODES] : sides, bound => prng.int(bound))
    }
    // Some nodes are ahead of the others.
    for (let i = prng.int(60); i > 0; i--) {
      const node = prng.pick(this.#cpg.alive)
      this.#cpg.number(node)
      this.#cpg.deliver(node)
      if (prng.chance(0.3)) await nextTurn()
    }
    if (prng.chance(0.5)) for (let i = prng.int(30); i > 0; i--) await turn(this.#cpg)
  }

  async #settled<Result>(work: Promise<Result>): Promise<Result> {
    let isDone = false
    const end = () => {
      isDone = true
    }
    work.then(end, end)
    const limit = performance.now() + PATIENCE_MS
    while (!isDone) {
      assert.ok(performance.now() < limit, 'the programs do not get on')
      await turn(this.#cpg)
    }
    return work
  }

  async #repeat(cluster: Cluster, act: () => Promise<void>): Promise<void> {
    while (!this.#isOver && this.#clusters.includes(cluster)) {
      await act().catch(tolerate)
      await nextTurn()
    }
  }

  async #lock(cluster: Cluster): Promise<void> {
    const lock = await cluster.lock('l', this.#prng.chance(0.3) ? { waitMs: 1 + this.#prng.int(5) } : {})
    for (let i = this.#prng.int(10); i > 0; i--) {
      this.#resource.write(lock.fence, lock)
      await nextTurn()
    }
    await lock.release()
  }

  async #count(cluster: Cluster): Promise<void> {
    this.#attempts++
    const count = await cluster.map<number>('m').update('n', n => (n ?? 0) + 1)
    this.#counted.push(count!)
  }

  async #fill(cluster: Cluster): Promise<void> {
    const job = ++this.#jobs
    await cluster.queue<number>('q').put(job)
    this.#put.add(job)
  }

  async #work(cluster: Cluster): Promise<void> {
    const job = await cluster.queue<number>('q').take({ waitMs: 5 })
    assert.ok(!this.#done.has(job.value), `job ${job.value} was done, and comes again`)
    if (this.#prng.chance(0.2)) return job.putBack()
    // If the reply is lost, the job may be either done or redelivered.
    this.#maybeDone.add(job.value)
    await job.done()
    this.#done.add(job.value)
  }

  async #judge(): Promise<void> {
    const [cluster] = this.#clusters as [Cluster]
    assert.equal(new Set(this.#counted).size, this.#counted.length, 'two have counted the same')
    const count = (await cluster.map<number>('m').get('n')) ?? 0
    assert.ok(count >= this.#counted.length && count <= this.#attempts, `${count} for ${this.#counted.length} answers`)
    const queue = cluster.queue<number>('q')
    for (;;) {
      const { jobs, taken } = await queue.info()
      if (jobs.length + taken.length === 0) break
      if (jobs.length > 0) await this.#work(cluster).catch(tolerate)
    }
    for (const job of this.#put) assert.ok(this.#maybeDone.has(job), `job ${job} is lost`)
    assert.deepEqual(await cluster.locks(), [])
  }
}

/** Ignores ClusterError, which clients must expect. */
function tolerate(error: unknown): void {
  if (!(error instanceof ClusterError)) throw error
}
