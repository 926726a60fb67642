// The API of job queues. Delivery is at-least-once, to one worker at a time. state.ts is the state machine that holds
// the jobs, and service.ts tracks the jobs that this process has taken.

// biome-ignore-all lint/complexity/noArguments: surplus arguments are reported, and must not appear in the signatures.

import { checkOptions } from '../../core/options.js'
import { checkSurplusArguments } from '../../core/surplus-arguments.js'
import type { ValueFormat } from '../../core/values.js'
import {
  checkedPutOptions,
  DEAD_LETTER_CHECKS,
  type DeadLetterOptions,
  type DeadLetterSelection,
  type FailOptions,
  failureOf,
  type PutOptions,
  selectedIds,
  TAKE_CHECKS,
  type TakeOptions,
} from './options.js'
import { attemptsOf, deliveryEnd, PUT_BACK } from './records.js'
import type { JobClaim, Jobs } from './service.js'
import type { DeadLetterInfo, QueueInfo } from './store.js'

const LEFT_UNFINISHED = deliveryEnd('crashed', 'the worker left its loop or block without finishing the job')

export interface DeadLetter<Value> extends DeadLetterInfo {
  /** Undefined if the job is not JSON. A queue that is opened with `{ bytes: true }` lists its bytes. */
  readonly value: Value | undefined
}

export class Job<Value> {
  /** The job's id. Ids increase with every job. */
  readonly id: number
  readonly value: Value
  /** The number of deliveries so far, including this one. */
  readonly attempts: number
  /** Why the previous attempt failed. */
  readonly lastError: string | undefined
  readonly #jobs: Jobs
  readonly #claim: JobClaim

  /** Use `queue.take()` to get a job. */
  constructor(jobs: Jobs, claim: JobClaim, value: Value) {
    const job = claim.ticket!.job!
    this.id = job.id
    this.value = value
    this.attempts = attemptsOf(job)
    this.lastError = job.lastError
    this.#jobs = jobs
    this.#claim = claim
  }

  /** Aborts when the job may be redelivered; `signal.reason` says why. */
  get signal(): AbortSignal {
    return this.#claim.signal
  }

  /** Acknowledges the job, which is then never redelivered. If the call rejects, it may be. */
  done(): Promise<void> {
    return this.#jobs.acknowledge(this.#claim)
  }

  /**
   * Ends this attempt. The job is retried after its backoff, or becomes a dead letter if this was its last attempt.
   * Does nothing if the job is already done or lost.
   */
  async fail(error?: unknown, options?: FailOptions): Promise<void> {
    await this.#jobs.end(this.#claim, failureOf(error, options, this.#jobs.context))
  }

  /** Returns the job to the queue without a backoff, ahead of all newer jobs. The attempt counts. */
  async putBack(): Promise<void> {
    checkSurplusArguments(
      'job.putBack',
      arguments,
      [],
      this.#jobs.context,
      'For a delay, use fail(error, { delayMs }).',
    )
    await this.#jobs.end(this.#claim, PUT_BACK)
  }

  /** Restarts the time to live (`ttlMs`). Rejects with OwnershipLostError if the job may have been redelivered. */
  async renew(): Promise<void> {
    checkSurplusArguments(
      'job.renew',
      arguments,
      [],
      this.#jobs.context,
      'It restarts the ttlMs that was passed to take.',
    )
    await this.#jobs.renew(this.#claim)
  }

  /** Ends the attempt as a crash would, unless the job is done. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.#jobs.end(this.#claim, LEFT_UNFINISHED)
  }
}

export class JobQueue<Value> {
  readonly name: string
  readonly #jobs: Jobs
  readonly #format: ValueFormat<Value>

  /** Use `cluster.queue()` to create an instance. */
  constructor(jobs: Jobs, name: string, format: ValueFormat<Value>) {
    this.name = name
    this.#jobs = jobs
    this.#format = format
  }

  /** Adds a job and resolves with its id when it is committed. For a duplicate, the id is that of the original job. */
  async put(value: Value, options: PutOptions = {}): Promise<number> {
    checkSurplusArguments('queue.put', arguments, ['value', 'options'], this.#jobs.context)
    const checked = checkedPutOptions(options, this.#jobs.context)
    const job = { queue: this.name, value: this.#format.encode(value), ...checked }
    return (await this.#jobs.access.write('queue.put', job)).id
  }

  /**
   * Resolves with the next job, which no other worker has. Call `done` when it is finished. If this process exits
   * before that, the job is redelivered. A job that cannot be decoded becomes a dead letter, and the call continues.
   */
  async take(options: TakeOptions = {}): Promise<Job<Value>> {
    checkOptions(options, TAKE_CHECKS, 'queue.take', this.#jobs.context)
    return this.#jobs.take(this.name, options, (claim, bytes) => new Job(this.#jobs, claim, this.#format.decode(bytes)))
  }

  /** Yields jobs one at a time, indefinitely. Leaving the loop by an error or `break` ends the current attempt. */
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

  async info(): Promise<QueueInfo> {
    return this.#jobs.access.read(store => store.info(this.name))
  }

  /** Deletes the waiting and the delayed jobs. Dead letters and jobs that workers have taken remain. */
  async clear(): Promise<void> {
    checkSurplusArguments('queue.clear', arguments, [], this.#jobs.context, 'It deletes all waiting and delayed jobs.')
    await this.#jobs.access.write('queue.clear', { queue: this.name })
  }

  /** Forgets the deduplication ids of all jobs that are done or deleted. Resolves with their number. */
  async forgetDeduplicationIds(): Promise<number> {
    checkSurplusArguments('queue.forgetDeduplicationIds', arguments, [], this.#jobs.context, 'It forgets all of them.')
    return (await this.#jobs.access.write('queue.forgetDeduplicationIds', { queue: this.name })).count
  }

  /** The jobs that are no longer retried, ordered by id. */
  async deadLetters(options: DeadLetterOptions = {}): Promise<DeadLetter<Value>[]> {
    const { access, context } = this.#jobs
    checkOptions(options, DEAD_LETTER_CHECKS, 'queue.deadLetters', context)
    const { after, limit } = options
    const letters = await access.read(store => store.deadLetters(this.name, after, limit ?? undefined))
    return letters.map(letter => ({ ...letter, value: this.#tryDecode(letter.value) }))
  }

  /** Appends dead letters to the queue with their attempt counts reset. Resolves with the number that it found. */
  async requeueDeadLetters(ids: DeadLetterSelection): Promise<number> {
    checkSurplusArguments('queue.requeueDeadLetters', arguments, ['ids'], this.#jobs.context, 'Pass an array of ids.')
    return (await this.#jobs.access.write('queue.requeueDeadLetters', { queue: this.name, ids: selectedIds(ids) }))
      .count
  }

  /** Deletes dead letters. Resolves with the number that it found. */
  async removeDeadLetters(ids: DeadLetterSelection): Promise<number> {
    checkSurplusArguments('queue.removeDeadLetters', arguments, ['ids'], this.#jobs.context, 'Pass an array of ids.')
    return (await this.#jobs.access.write('queue.removeDeadLetters', { queue: this.name, ids: selectedIds(ids) })).count
  }

  #tryDecode(value: Uint8Array): Value | undefined {
    try {
      return this.#format.decode(value)
    } catch {
      return undefined
    }
  }
}
