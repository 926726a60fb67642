// Jobs that programs put into a shared queue and work on. A job whose `put` was answered has to be handed out until its
// `done` is answered, and not afterwards. In: calls of programs. Throws when a job is lost or comes too often.

import assert from 'node:assert/strict'
import type { JobQueue } from '../../../src/library/coordination/queues/api.js'
import { ClusterError, WaitTimeoutError } from '../../../src/library/core/errors.js'
import type { Prng } from '../../../src/sim/prng.js'

export class SharedJobs {
  #last = 0
  #highestId = 0
  readonly #put = new Set<number>()
  readonly #maybeDone = new Set<number>()
  readonly #done = new Set<number>()

  /** All nodes have lost their memory. */
  forget(): void {
    this.#put.clear()
  }

  get done(): number {
    return this.#done.size
  }

  async put(queue: JobQueue<number>): Promise<void> {
    const job = ++this.#last
    const before = this.#highestId
    const id = await queue.put(job)
    assert.ok(id > before, `job ${id} comes after job ${before}`)
    this.#highestId = Math.max(id, this.#highestId)
    this.#put.add(job)
  }

  async work(queue: JobQueue<number>, prng: Prng, pause: () => Promise<void>): Promise<void> {
    const job = await queue.take({ waitMs: prng.int(100), ...(prng.chance(0.3) && { ttlMs: 1 + prng.int(200) }) })
    assert.ok(!this.#done.has(job.value), `job ${job.value} was done, and comes again`)
    for (let i = prng.int(4); i > 0; i--) await pause()
    if (prng.chance(0.2)) return job.putBack()
    // If the answer is lost, the job may be done or come again.
    this.#maybeDone.add(job.value)
    await job.done()
    this.#done.add(job.value)
  }

  /** All that is left is there to be had. */
  async finish(queue: JobQueue<number>): Promise<void> {
    for (;;) {
      try {
        const job = await queue.take({ waitMs: 0 })
        assert.ok(!this.#done.has(job.value), `job ${job.value} was done, and comes again`)
        this.#maybeDone.add(job.value)
        await job.done()
      } catch (error) {
        if (error instanceof WaitTimeoutError) break
        if (!(error instanceof ClusterError)) throw error
      }
    }
    for (const job of this.#put) assert.ok(this.#maybeDone.has(job), `job ${job} is lost`)
    const { jobs, taken } = await queue.info()
    assert.equal(jobs.length + taken.length, 0, 'jobs are left that nobody gets')
  }
}
