// Clients put and take jobs. Each `put` adds at most one job, which is delivered until it is done, and never after.
// Each delivery uses an attempt, unless its holder postpones it.

import assert from 'node:assert/strict'
import { OwnershipLostError, WaitTimeoutError } from '../../../src/connection/core/errors.js'
import type { Job } from '../../../src/coordination/queues/job.js'
import type { Cluster } from '../../../src/node/cluster/cluster.js'
import { Holders } from './holders.js'
import type { SessionWorkload, Site, Worker } from './site.js'

const QUEUE = 'q'
/** No job is still delayed when a history is verified. */
const MAX_BACKOFF_MS = 1000

interface JobRecord {
  id?: number
  isRefused?: boolean
  isDone?: boolean
  /** The calls of `done` that may have been applied. */
  completions: number
  /** The attempts that have reached the application, except those that it has tried to postpone. */
  readonly attempts: Set<number>
}

export class SessionJobs implements SessionWorkload {
  readonly acts = [(worker: Worker) => this.#put(worker), (worker: Worker) => this.#take(worker)]
  readonly #site: Site
  readonly #holders: Holders
  /** The value of a job is its index. */
  readonly #records: JobRecord[] = []

  constructor(site: Site) {
    this.#site = site
    this.#holders = new Holders(site)
  }

  async #put(worker: Worker): Promise<void> {
    if (this.#site.stage.prng.chance(0.5)) return
    const value = this.#records.push({ completions: 0, attempts: new Set() }) - 1
    try {
      this.#identify(value, await worker.client.queue(QUEUE).put(value, { maxBackoffMs: MAX_BACKOFF_MS }))
    } catch (error) {
      this.#records[value]!.isRefused = this.#site.failed(worker, error) === 'no'
    }
  }

  #identify(value: number, id: number): JobRecord {
    const record = this.#records[value]!
    record.id ??= id
    assert.equal(id, record.id, `the put of job ${value} is applied twice`)
    return record
  }

  #delivered({ value, id, attempts }: Job<number>): JobRecord {
    const record = this.#identify(value, id)
    assert.ok(!record.isDone, `job ${value} is delivered after it was done`)
    assert.ok(!record.attempts.has(attempts), `attempt ${attempts} of job ${value} is delivered twice`)
    record.attempts.add(attempts)
    return record
  }

  async #take(worker: Worker): Promise<void> {
    const { stage } = this.#site
    const askedAt = this.#site.stage.now
    const options = { waitMs: 8000, ...this.#holders.options() }
    const job = await worker.client.queue<number>(QUEUE).take(options)
    if (job.signal.aborted) return
    const record = this.#delivered(job)
    await this.#holders.hold({
      worker,
      name: `job ${job.value}`,
      held: job,
      rank: job.attempts,
      ttlMs: options.ttlMs,
      askedAt,
    })
    // After a loss, this must return no attempt.
    if (job.signal.aborted) return job.postpone()
    if (stage.prng.chance(0.1)) return job.putBack()
    if (stage.prng.chance(0.15)) {
      record.attempts.delete(job.attempts)
      stage.count('jobs postponed')
      return job.postpone(stage.prng.pick([0, MAX_BACKOFF_MS]))
    }
    record.completions++
    try {
      await job.done()
      assert.ok(!record.isDone, `job ${job.value} is done twice`)
      record.isDone = true
      stage.count('jobs done')
    } catch (error) {
      const isLost = error instanceof OwnershipLostError
      const isByTtl = isLost && options.ttlMs !== undefined
      if (isByTtl || this.#site.failed(worker, error) === 'no' || isLost) record.completions--
    }
  }

  async verify(cluster: Cluster): Promise<void> {
    const queue = cluster.queue<number>(QUEUE)
    try {
      for (;;) {
        const job = await queue.take({ waitMs: 0 })
        Object.assign(this.#delivered(job), { completions: 1, isDone: true })
        await job.done()
      }
    } catch (error) {
      if (!(error instanceof WaitTimeoutError)) throw error
    }
    for (const [value, { id, isRefused, completions }] of this.#records.entries()) {
      assert.ok(id === undefined || !isRefused, `job ${value} exists, although its put reported applied: 'no'`)
      assert.ok(id === undefined || completions > 0, `job ${value} is lost, or stays with a worker`)
    }
  }
}
