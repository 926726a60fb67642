// A job that this process has taken. In: the calls of the application. Out: how its delivery ends, to service.ts.

// biome-ignore-all lint/complexity/noArguments: surplus arguments are reported, and must not appear in the signatures.

import { checkSurplusArguments } from '../../core/validation/surplus-arguments.js'
import { type FailOptions, failureOf } from './options.js'
import { attemptsOf, deliveryEnd, PUT_BACK } from './records.js'
import type { JobClaim, Jobs } from './service.js'

const LEFT_UNFINISHED = deliveryEnd('crashed', 'the worker left its loop or block without finishing the job')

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

  /** False once this attempt is over, and as soon as this process knows that the job is lost. */
  get isHeld(): boolean {
    return this.#jobs.isHeld(this.#claim)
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
