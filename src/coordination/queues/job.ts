// A job that this process has taken. In: the calls of the application. Out: how its delivery ends, to service.ts.

// biome-ignore-all lint/complexity/noArguments: surplus arguments are reported, and must not appear in the signatures.

import { abortableWait } from '../../connection/core/abortable.js'
import { type CallOptions, signalIn, trailingSignal } from '../../connection/core/validation/call-options.js'
import { reportIgnored } from '../../connection/core/validation/ignored-input.js'
import { Holder } from './holder.js'
import { type FailOptions, failureOf, postponementOf } from './options.js'
import { attemptsOf, type DeliveryEnd, deliveryEnd, PUT_BACK } from './records.js'
import type { JobClaim, Jobs } from './service.js'

const LEFT_UNFINISHED = deliveryEnd('crashed', 'the worker left its loop or block without finishing the job')

/**
 * One delivery of a job, from `queue.take` or `queue.work`. End it with `done` or `fail`, unless `work` does.
 *
 * **It can be lost**, like a lock, and is then redelivered. `signal` aborts, but the handler is not
 * interrupted. Write through `map()` and `queue()`, so that a lost attempt cannot overwrite the next one.
 */
export class Job<Value> extends Holder {
  /** The job's id. Ids increase with every job. */
  readonly id: number
  /** The value that was passed to `put`. */
  readonly value: Value
  /** The number of deliveries so far, including this one, but none that was postponed. */
  readonly attempts: number
  /** Why the previous attempt failed. */
  readonly lastError: string | undefined
  readonly #jobs: Jobs
  readonly #claim: JobClaim

  /** Use `queue.take()` to get a job. */
  constructor(jobs: Jobs, claim: JobClaim, value: Value) {
    super(jobs.data, () => jobs.heldClaim([claim], claim.signal))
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

  /**
   * Acknowledges the job, which is then never redelivered. If the call rejects, it may be. It first waits for the
   * pending writes through `map()` and `queue()`.
   *
   * @throws {@link OwnershipLostError} if the job is lost, or this attempt has already ended.
   * @throws {@link ResultUnknownError} if the call was interrupted. Do not repeat it: the attempt is over either way.
   */
  done(options?: CallOptions): Promise<void>
  /** The same without options, so that the method can be passed as a callback. */
  done(): Promise<void>
  async done(options?: CallOptions): Promise<void> {
    if (options instanceof Error)
      reportIgnored(
        'COROSYNC_UNKNOWN_OPTION',
        'job.done',
        this.#jobs.context,
        () => 'job.done takes no error. Use fail.',
      )
    const signal = signalIn(options, 'job.done', this.#jobs.context)
    await this.afterCalls(signal, () => this.#jobs.acknowledge(this.#claim, signal))
  }

  /**
   * Ends this attempt. The job is retried after its backoff, or becomes a dead letter if this was its last attempt.
   * Does nothing if the job is already done or lost.
   */
  async fail(error?: unknown, options?: FailOptions & CallOptions): Promise<void> {
    await this.#handBack(async () =>
      this.#end(failureOf(error, options, this.#jobs.context), options?.signal ?? undefined),
    )
  }

  /** Returns the job to the queue without a backoff, ahead of all newer jobs. The attempt counts. */
  putBack(options?: CallOptions): Promise<void>
  /** The same without options, so that the method can be passed as a callback. */
  putBack(): Promise<void>
  async putBack(): Promise<void> {
    const advice = 'For a delay, use fail(error, { delayMs }).'
    await this.#handBack(async () =>
      this.#end(PUT_BACK, trailingSignal('job.putBack', arguments, [], this.#jobs.context, advice)),
    )
  }

  /**
   * Returns the job to the queue for `delayMs`, without using an attempt. Call it only if the job is safe to run again.
   * Does nothing if the job is already done or lost.
   */
  async postpone(delayMs?: number, options?: CallOptions): Promise<void> {
    await this.#handBack(async () =>
      this.#end(postponementOf(delayMs), signalIn(options, 'job.postpone', this.#jobs.context)),
    )
  }

  /** A worker must not acknowledge the job afterwards, even if the call is refused and was not awaited. */
  #handBack(call: () => Promise<void>): Promise<void> {
    const result = call()
    this.#jobs.handBacks.set(this.#claim, result)
    return result
  }

  #end(end: DeliveryEnd, signal: AbortSignal | undefined): Promise<void> {
    return abortableWait(
      signal,
      this.afterCalls(signal, () => this.#jobs.end(this.#claim, end)),
    )
  }

  /**
   * Restarts the time to live (`ttlMs`) that was passed to `take` or `work`.
   *
   * @throws {@link OwnershipLostError} if the job may have been redelivered, or this attempt has already ended.
   */
  renew(options?: CallOptions): Promise<void>
  /** The same without options, so that the method can be passed as a callback. */
  renew(): Promise<void>
  async renew(): Promise<void> {
    const signal = trailingSignal(
      'job.renew',
      arguments,
      [],
      this.#jobs.context,
      'It restarts the ttlMs that was passed to take.',
    )
    await this.#jobs.renew(this.#claim, signal)
  }

  /** Ends the attempt as a crash would, unless the job is done. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.#end(LEFT_UNFINISHED, undefined)
  }
}
