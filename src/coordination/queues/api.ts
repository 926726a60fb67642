// The API of job queues. Delivery is at-least-once, to one worker at a time. state.ts is the state machine that holds
// the jobs, and service.ts tracks the jobs that this process has taken.

// biome-ignore-all lint/complexity/noArguments: surplus arguments are reported, and must not appear in the signatures.

import {
  CALL_CHECKS,
  type CallOptions,
  signalIn,
  trailingSignal,
} from '../../connection/core/validation/call-options.js'
import { STRICT } from '../../connection/core/validation/ignored-input.js'
import { checkOptions } from '../../connection/core/validation/options.js'
import { checkSurplusArguments } from '../../connection/core/validation/surplus-arguments.js'
import type { ValueFormat } from '../../connection/core/validation/values.js'
import { Job } from './job.js'
import {
  checkJobId,
  DEAD_LETTER_CHECKS,
  type DeadLetterOptions,
  type DeadLetterSelection,
  type PutOptions,
  selectedIds,
  TAKE_CHECKS,
  type TakeOptions,
} from './options.js'
import type { JobCounts } from './records.js'
import type { Jobs } from './service.js'
import type { DeadLetterInfo, JobDetails, QueueInfo } from './store.js'
import { type JobHandler, QueueWorker, type WorkOptions } from './worker.js'

/** A job that is no longer retried, with its value, from `queue.deadLetters`. */
export interface DeadLetter<Value> extends DeadLetterInfo {
  /** Undefined if the job is not JSON. A queue that is opened with `{ bytes: true }` lists its bytes. */
  readonly value: Value | undefined
  /** The messages and codes of the last error and its causes, and the first stack frames, in several lines. */
  readonly lastErrorDetails?: string
}

/**
 * A replicated job queue, from `client.queue()` or `cluster.queue()`. Add jobs with `put`, and run them with `work`.
 *
 * Delivery is at-least-once: a job is redelivered until a worker acknowledges it, or until it becomes a dead letter.
 * **A job may run twice**, so make it idempotent.
 */
export class JobQueue<Value> {
  /** The name of the queue. */
  readonly name: string
  readonly #jobs: Jobs
  readonly #format: ValueFormat<Value>

  /** Use `cluster.queue()` to create an instance. */
  constructor(jobs: Jobs, name: string, format: ValueFormat<Value>) {
    this.name = name
    this.#jobs = jobs
    this.#format = format
  }

  /**
   * Adds a job, and resolves with its id when a majority has committed it. For a duplicate, the id is that of the
   * original job. Without `maxAttempts`, a job that fails is retried indefinitely.
   *
   * @throws {@link NoQuorumError} if no majority was available in time. The job was not added.
   * @throws {@link ResultUnknownError} if the job may have been added. With a `deduplicationId`, repeating it is safe.
   * @example
   * ```ts
   * const id = await client.queue<number>('invoices').put(4711, { maxAttempts: 5, deduplicationId: 'invoice-4711' })
   * ```
   */
  put(value: Value, options?: PutOptions & CallOptions): Promise<number>
  put(...given: unknown[]): Promise<number> {
    return this.#jobs.put(this.#jobs.access, this.name, this.#format, given)
  }

  /**
   * Waits for the next job. End it with `job.done()` or `job.fail()`; `work` does that for you. If this process exits
   * or loses the job before that, it is redelivered. A job that cannot be decoded becomes a dead letter, and the call
   * continues.
   *
   * @throws {@link WaitTimeoutError} if no job arrived within `waitMs`.
   * @throws {@link NoQuorumError} or {@link ResultUnknownError} if no majority was available in time. Call it again.
   * @example
   * ```ts
   * await using job = await client.queue<string>('mail').take({ ttlMs: 60_000 }) // retried if the block throws
   * console.log(job.value)
   * await job.done()
   * ```
   */
  async take(options: TakeOptions = {}): Promise<Job<Value>> {
    checkOptions(options, TAKE_CHECKS, 'queue.take', this.#jobs.context)
    return this.#jobs.take(this.name, options, (claim, bytes) => new Job(this.#jobs, claim, this.#format.decode(bytes)))
  }

  /**
   * Takes jobs one at a time, indefinitely. End each with `job.done()` or `job.fail()`. Leaving the loop by an error or
   * `break` ends the current attempt.
   */
  async *[Symbol.asyncIterator](): AsyncGenerator<Job<Value>, void, undefined> {
    for (;;) {
      const job = await this.take()
      let isLeft = true
      try {
        yield job
        isLeft = false
      } finally {
        if (isLeft) await job[Symbol.asyncDispose]()
      }
    }
  }

  /**
   * Starts a worker, which runs `handler` for each job until `stop()`. A job is done when the handler returns, and
   * fails when it throws. The worker continues after an outage; a daemon's client needs `reconnect` for that.
   *
   * **A job may run twice**, even at the same time if this worker has lost it. So make the handler idempotent, pass
   * `job.signal` to what it awaits, and write through `job.map()`. Failed and lost jobs are reported to `onError`.
   * The map of a lock checks only that lock, and the map of a job only that job. To apply a job once, record its id in
   * the same transaction as its effect.
   *
   * @throws {@link ClosedError} if the client or cluster is closed.
   * @example
   * ```ts
   * const worker = client.queue<string>('pages').work(
   *   async job => {
   *     const { status } = await fetch(job.value, { signal: job.signal })
   *     await job.map<number>('statuses').set(job.value, status)
   *   },
   *   { concurrency: 4, onError: (error, job) => console.error(job?.id, error) },
   * )
   * process.once('SIGTERM', async () => {
   *   await worker.stop({ waitMs: 5000, postpone: true })
   *   await client.close()
   * })
   * ```
   */
  work(handler: JobHandler<Value>, options: WorkOptions<Value> = {}): QueueWorker {
    checkSurplusArguments('queue.work', arguments, ['handler', 'options'], this.#jobs.context)
    return new QueueWorker(this.#jobs, this.name, this.#format, handler, options)
  }

  /** The number of jobs in each state. Unlike `info`, it is fast for a queue of any length. */
  counts(options?: CallOptions): Promise<JobCounts>
  /** The same without options, so that the method can be passed as a callback. */
  counts(): Promise<JobCounts>
  async counts(): Promise<JobCounts> {
    const signal = trailingSignal('queue.counts', arguments, [], this.#jobs.context, 'It counts all states.')
    return this.#jobs.access.read(store => store.counts(this.name), signal)
  }

  /** Reads a job without taking it. Undefined if it is done or deleted. Its value is undefined if it is not JSON. */
  get(id: number, options?: CallOptions): Promise<JobDetails<Value | undefined> | undefined>
  /** The same without options, so that the method can be passed as a callback. */
  get(id: number): Promise<JobDetails<Value | undefined> | undefined>
  async get(id: number): Promise<JobDetails<Value | undefined> | undefined> {
    const signal = trailingSignal('queue.get', arguments, ['id'], this.#jobs.context)
    checkJobId('id', id)
    const job = await this.#jobs.access.read(store => store.get(this.name, id), signal)
    return job && { ...job, value: this.#tryDecode(job.value) }
  }

  /** Deletes a pending or delayed job. Resolves with false if it is taken, a dead letter, or does not exist. */
  cancel(id: number, options?: CallOptions): Promise<boolean>
  /** The same without options, so that the method can be passed as a callback. */
  cancel(id: number): Promise<boolean>
  async cancel(id: number): Promise<boolean> {
    const signal = trailingSignal('queue.cancel', arguments, ['id'], this.#jobs.context)
    checkJobId('id', id)
    return (await this.#jobs.access.write('queue.cancel', { queue: this.name, id }, { signal })).cancelled
  }

  /** Lists the jobs in each state, without their values, and the waiting workers. For numbers, `counts` is faster. */
  info(options?: CallOptions): Promise<QueueInfo>
  /** The same without options, so that the method can be passed as a callback. */
  info(): Promise<QueueInfo>
  async info(options?: CallOptions): Promise<QueueInfo> {
    const signal = signalIn(options, 'queue.info', this.#jobs.context)
    return this.#jobs.access.read(store => store.info(this.name), signal)
  }

  /** Deletes the waiting and the delayed jobs. Dead letters and jobs that workers have taken remain. */
  clear(options?: CallOptions): Promise<void>
  /** The same without options, so that the method can be passed as a callback. */
  clear(): Promise<void>
  async clear(): Promise<void> {
    // A filter that is ignored would delete all jobs, so `strict: false` does not apply.
    const signal = trailingSignal('queue.clear', arguments, [], STRICT, 'It deletes all waiting and delayed jobs.')
    await this.#jobs.access.write('queue.clear', { queue: this.name }, { signal })
  }

  /**
   * Forgets the deduplication ids of all jobs that are done or deleted. Resolves with their number. A repeated `put`
   * then adds its job again.
   */
  forgetDeduplicationIds(options?: CallOptions): Promise<number>
  /** The same without options, so that the method can be passed as a callback. */
  forgetDeduplicationIds(): Promise<number>
  async forgetDeduplicationIds(): Promise<number> {
    const signal = trailingSignal(
      'queue.forgetDeduplicationIds',
      arguments,
      [],
      this.#jobs.context,
      'It forgets all of them.',
    )
    return (await this.#jobs.access.write('queue.forgetDeduplicationIds', { queue: this.name }, { signal })).count
  }

  /** The jobs that are no longer retried, ordered by id. */
  async deadLetters(options: DeadLetterOptions & CallOptions = {}): Promise<DeadLetter<Value>[]> {
    const { access, context } = this.#jobs
    checkOptions(options, { ...DEAD_LETTER_CHECKS, ...CALL_CHECKS }, 'queue.deadLetters', context)
    const { after, limit } = options
    const signal = options.signal ?? undefined
    const letters = await access.read(store => store.deadLetters(this.name, after, limit ?? undefined), signal)
    return letters.map(letter => ({ ...letter, value: this.#tryDecode(letter.value) }))
  }

  /**
   * Appends dead letters to the queue with their attempt counts reset. Resolves with the number that it found. They
   * keep their ids and options.
   */
  requeueDeadLetters(ids: DeadLetterSelection, options?: CallOptions): Promise<number>
  /** The same without options, so that the method can be passed as a callback. */
  requeueDeadLetters(ids: DeadLetterSelection): Promise<number>
  async requeueDeadLetters(ids: DeadLetterSelection): Promise<number> {
    const signal = trailingSignal(
      'queue.requeueDeadLetters',
      arguments,
      ['ids'],
      this.#jobs.context,
      'Pass an array of ids.',
    )
    return (
      await this.#jobs.access.write('queue.requeueDeadLetters', { queue: this.name, ids: selectedIds(ids) }, { signal })
    ).count
  }

  /** Deletes dead letters. Resolves with the number that it found. */
  removeDeadLetters(ids: DeadLetterSelection, options?: CallOptions): Promise<number>
  /** The same without options, so that the method can be passed as a callback. */
  removeDeadLetters(ids: DeadLetterSelection): Promise<number>
  async removeDeadLetters(ids: DeadLetterSelection): Promise<number> {
    const signal = trailingSignal(
      'queue.removeDeadLetters',
      arguments,
      ['ids'],
      this.#jobs.context,
      'Pass an array of ids.',
    )
    return (
      await this.#jobs.access.write('queue.removeDeadLetters', { queue: this.name, ids: selectedIds(ids) }, { signal })
    ).count
  }

  #tryDecode(value: Uint8Array): Value | undefined {
    try {
      return this.#format.decode(value)
    } catch {
      return undefined
    }
  }
}
