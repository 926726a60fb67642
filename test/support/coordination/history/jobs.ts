// Producers and workers of one queue. A job is delivered until it is acknowledged or dead, but not before its delay or
// backoff has passed, and twice only for a documented cause (holds.ts). A repeated put adds no job.

import assert from 'node:assert/strict'
import { WaitTimeoutError } from '../../../../src/connection/core/errors.js'
import type { Job, JobQueue } from '../../../../src/index.js'
import type { Client } from './deployment.js'
import { Holds } from './holds.js'
import { mayForget } from './setup.js'
import type { Act, Stage, Workload } from './stage.js'

const QUEUE = 'jobs'
/** The replicas agree on the time by messages, which take time. */
const SLACK_MS = 500
/** A job that is due becomes available within this time. */
const DUE_MS = 2500
const DELAYS_MS = [1000, 6000, 30_000] as const
/** The default backoff then stays below the longest delay. */
const RETRIES_MAX = 5
const BACKOFF_MS = 2000
const LOSS_BACKOFF_MS = 10_000
const MAX_BACKOFF_MS = 6000
/** Longer than any history. */
const DEDUPLICATION_MS = 100 * 3_600_000

/** The stack is sent too, so its length must not depend on how the history is run. */
const FAILURE = Object.assign(new Error('failed'), { stack: 'Error: failed' })

interface Tracked {
  readonly value: number
  readonly options: { delayMs?: number; maxAttempts?: number; deduplicationId?: string }
  readonly attempts: Set<number>
  id: number | undefined
  isPut: boolean
  /** The earliest time of the deliveries after that many attempts. */
  notBefore: { readonly attempts: number; readonly at: number }
  /** The latest time at which its delay ends. */
  dueAt: number
  /** `maybe`: the result of `done` is not known. */
  done: 'no' | 'maybe' | 'yes'
}

export class JobWorkload implements Workload {
  readonly acts: readonly Act[] = [
    client => (this.#stage.prng.chance(0.2) ? this.#inspect(client) : this.#put(client)),
    client => this.#work(client),
    client => this.#work(client),
  ]
  readonly #stage: Stage
  readonly #holds: Holds
  /** The jobs, indexed by value. */
  readonly #jobs: Tracked[] = []
  /** Jobs before this one were lost with the memory of all nodes. */
  #first = 0
  #highestId = 0
  /** False once a downtime was measured with the wall clock, which may be wrong. */
  #areTimesExact = true

  constructor(stage: Stage) {
    this.#stage = stage
    this.#holds = new Holds(stage)
  }

  stoppedAll(): void {
    const { setup } = this.#stage
    if (mayForget(setup)) this.#first = this.#jobs.length
    if (setup.hasWrongClocks) this.#areTimesExact = false
  }

  async #put(client: Client): Promise<void> {
    const stage = this.#stage
    const repeatable = this.#jobs.slice(this.#first).filter(({ options }) => options.deduplicationId !== undefined)
    const isRepeated = repeatable.length > 0 && stage.prng.chance(0.25)
    const job = isRepeated ? stage.prng.pick(repeatable.slice(-3)) : this.#newJob()
    const before = this.#highestId
    const options = {
      ...job.options,
      ...(job.options.deduplicationId && { deduplicationMs: DEDUPLICATION_MS }),
      backoffMs: BACKOFF_MS,
      maxBackoffMs: MAX_BACKOFF_MS,
    }
    const id = await stage.call(client, 'put', queueOf(client).put(job.value, job.value % 2 ? options : job.options))
    stage.count(isRepeated ? 'repeated puts' : 'puts')
    assert.ok(job.options.deduplicationId !== undefined || id > before, `job ${id} comes after job ${before}`)
    this.#highestId = Math.max(id, this.#highestId)
    this.#identify(job, id)
    job.isPut = true
    job.dueAt = Math.min(job.dueAt, stage.now + (job.options.delayMs ?? 0))
  }

  /** Jobs with odd values have a backoff, and may have an id for deduplication. */
  #newJob(): Tracked {
    const { prng, now } = this.#stage
    const value = this.#jobs.length
    const options = {
      ...(prng.chance(0.3) && { delayMs: prng.pick(DELAYS_MS) }),
      ...(prng.chance(0.4) && { maxAttempts: 1 + prng.int(2) }),
      ...(value % 2 === 1 && prng.chance(0.7) && { deduplicationId: `${value}` }),
    }
    const notBefore = { attempts: 0, at: now + (options.delayMs ?? 0) }
    const dueAt = Number.POSITIVE_INFINITY
    this.#jobs.push({ value, options, attempts: new Set(), id: undefined, isPut: false, notBefore, dueAt, done: 'no' })
    return this.#jobs[value]!
  }

  #identify(job: Tracked, id: number): void {
    job.id ??= id
    assert.equal(id, job.id, `job ${job.value} was added twice`)
  }

  async #work(client: Client): Promise<void> {
    const stage = this.#stage
    const { prng, deployment } = stage
    const ttlMs = prng.chance(0.3) ? prng.pick([20, 2000, 9000]) : undefined
    const waitMs = prng.pick([0, 20, 3000, 20_000])
    const askedAt = stage.now
    const taking = queueOf(client).take({ waitMs, ...(ttlMs && { ttlMs }) })
    const job = await (waitMs ? stage.call(client, 'take', taking, waitMs) : taking)
    const tracked = this.#delivered(job, ttlMs !== undefined && client.blocked.last >= askedAt)
    const hold = this.#holds.add({
      client,
      name: `job ${job.value}`,
      held: job,
      attempts: job.attempts,
      ttlMs,
      askedAt,
    })
    for (let i = prng.pick([0, 0, 1, 2, 6]); i > 0; i--) {
      await stage.pause()
      this.#holds.checkStillValid(hold)
    }
    this.#holds.end(hold)
    const calledAt = stage.now
    const outcome =
      job.attempts > RETRIES_MAX ? 'done' : prng.pick(['done', 'done', 'done', 'fail', 'putBack'] as const)
    if (outcome === 'putBack' && job.value % 3 === 0) {
      if (!job.signal.aborted) tracked.attempts.delete(job.attempts)
      await stage.call(client, 'postpone', job.postpone())
    } else if (outcome === 'putBack') await stage.call(client, outcome, job.putBack())
    else if (outcome === 'done') await stage.call(client, outcome, acknowledge(job, tracked))
    else {
      await stage.call(client, outcome, job.fail(FAILURE))
      // Otherwise the job may have been lost before it failed.
      if (job.signal.aborted || ttlMs !== undefined || deployment.disturbed.last >= askedAt) return
      const factor = 2 ** (job.attempts - 1)
      const backoffMs = job.value % 2 ? Math.min(BACKOFF_MS * factor, MAX_BACKOFF_MS) : 1000 * factor
      tracked.notBefore = { attempts: job.attempts, at: calledAt + backoffMs }
      stage.count('backoffs')
    }
  }

  /** `mayBeOvertaken`: the job may have expired while in flight to a blocked worker. */
  #delivered({ value, id, attempts }: Job<number>, mayBeOvertaken = false): Tracked {
    const job = this.#jobs[value]!
    this.#stage.count(attempts > 1 ? 'redeliveries' : 'deliveries')
    this.#identify(job, id)
    assert.ok(job.done !== 'yes' || mayBeOvertaken, `job ${value} was done, and comes again`)
    assert.ok(attempts <= (job.options.maxAttempts ?? attempts), `job ${value} has too many attempts`)
    assert.ok(!job.attempts.has(attempts), `attempt ${attempts} of job ${value} is delivered twice`)
    job.attempts.add(attempts)
    const isChecked = this.#areTimesExact || this.#stage.setup.wrongClockNode !== undefined
    const earlyMs = attempts > job.notBefore.attempts && isChecked ? job.notBefore.at - this.#stage.now : 0
    assert.ok(earlyMs <= SLACK_MS, `job ${value} is delivered ${earlyMs} ms early`)
    return job
  }

  /** Restarts and state transfers do not extend a delay. */
  async #inspect(client: Client): Promise<void> {
    const stage = this.#stage
    const since = stage.now - DUE_MS
    const { delayed } = await stage.call(client, 'info', queueOf(client).info())
    if (stage.deployment.disturbed.last >= since || !this.#areTimesExact) return
    for (const { id } of delayed.filter(({ attempts }) => attempts === 0)) {
      const job = this.#jobs.find(job => job.id === id)
      assert.ok(job === undefined || job.dueAt > since, `job ${job?.value} is still delayed after its time`)
    }
  }

  async finish(client: Client): Promise<void> {
    const queue = queueOf(client)
    await this.#drain(queue)
    for (const { value, attempts } of await queue.deadLetters({ limit: this.#jobs.length + 1 })) {
      const job = this.#jobs[value!]!
      this.#stage.count('dead letters')
      assert.ok(job.done !== 'yes', `job ${value} was done, and is dead`)
      assert.equal(attempts, job.options.maxAttempts, `job ${value} is dead after ${attempts} attempts`)
      job.attempts.clear()
      job.notBefore = { attempts: 0, at: 0 }
    }
    await queue.requeueDeadLetters('all')
    await this.#drain(queue)
    for (const { value, isPut, done } of this.#jobs.slice(this.#first)) {
      assert.ok(!isPut || done !== 'no', `job ${value} is lost`)
    }
  }

  async #drain(queue: JobQueue<number>): Promise<void> {
    for (;;) {
      const { jobs, taken, delayed } = await queue.info()
      assert.equal(taken.length, 0, 'a job stays with a worker that has finished')
      if (jobs.length + delayed.length === 0) return
      // After a downtime that a wrong clock has measured, a delay may be much longer.
      if (jobs.length === 0 && !this.#areTimesExact) await queue.clear().then(() => this.#excuse(delayed))
      const backoffsMs = delayed.map(({ attempts }) => LOSS_BACKOFF_MS * 2 ** (attempts - 2))
      const takes = Array.from({ length: jobs.length + (this.#areTimesExact ? delayed.length : 0) }, async () => {
        const job = await queue.take({ waitMs: Math.max(...DELAYS_MS, ...backoffsMs) + DUE_MS }).catch(error => {
          assert.ok(!(error instanceof WaitTimeoutError), 'jobs are left that no worker gets')
          throw error
        })
        await acknowledge(job, this.#delivered(job))
      })
      await Promise.all(takes)
    }
  }

  #excuse(deleted: readonly { readonly id: number }[]): void {
    for (const job of this.#jobs) if (deleted.some(({ id }) => id === job.id)) job.done = 'maybe'
  }
}

function queueOf({ cluster }: Client): JobQueue<number> {
  return cluster.queue<number>(QUEUE)
}

async function acknowledge(job: Job<number>, tracked: Tracked): Promise<void> {
  if (tracked.done === 'no') tracked.done = 'maybe'
  await job.done()
  tracked.done = 'yes'
}
