// Runs a handler for the jobs of one queue, several at a time, through outages and until it is stopped. In: the handler
// and its options. Out: requests for jobs, the end of each delivery, and reports of errors.

import { CsError } from '../../base/cs-errors.js'
import { RateLimitedLog } from '../../base/log-rate-limit.js'
import { escapeControls } from '../../base/printable.js'
import { ClosedError, ClusterError } from '../../connection/core/errors.js'
import { afterLongDelay, type Timer } from '../../connection/core/timers.js'
import {
  checkAmount,
  checkBoolean,
  checkFunction,
  checkWhole,
  wrongArgument,
} from '../../connection/core/validation/arguments.js'
import { checkOptions } from '../../connection/core/validation/options.js'
import type { ValueFormat } from '../../connection/core/validation/values.js'
import { checkTime, unlessAborted } from '../../connection/core/validation/wait-options.js'
import { errorDetailsOf } from './error-details.js'
import { Job } from './job.js'
import { jobErrorText, postponementOf, type TakeOptions } from './options.js'
import { UNSEEN } from './records.js'
import type { JobClaim, Jobs } from './service.js'

/** Every replica holds a record for each running job and each request. */
const CONCURRENCY_MAX = 10_000
const DEFAULT_CONCURRENCY = 1
/** The pause after a request for a job has failed. */
const RETRY_MS = 1000
/** How long a stop waits for the release of aborted or unseen jobs, which needs a majority. */
const RELEASE_MS = 2000
/** The interval between the warnings of a worker grows to this. */
const WARNING_INTERVAL_MS = 60_000
/** A request that fails with one of these codes would fail again. */
const PERMANENT_ERRORS: readonly number[] = [CsError.ACCESS, CsError.INVALID_PARAM, CsError.TOO_BIG]

const WORK_CHECKS = {
  concurrency: (name: string, value: unknown): void => checkWhole(name, value, 1, CONCURRENCY_MAX),
  ttlMs: checkTime,
  onError: checkFunction,
}

/**
 * Runs one job for `queue.work`. The job is done when it returns or resolves, and fails when it throws or rejects. Its
 * result is not stored.
 *
 * The job also fails if its last `fail`, `putBack` or `postpone` was refused, unless the handler then calls `done`.
 */
export type JobHandler<Value> = (job: Job<Value>) => unknown

/** The options of `queue.work`. */
export interface WorkOptions<Value> {
  // Figures: DEFAULT_CONCURRENCY, CONCURRENCY_MAX
  /**
   * How many handlers run at once. The default is 1. At most 10 000 are allowed. A handler that ignores `job.signal`
   * keeps its slot.
   */
  readonly concurrency?: number
  /** A job is redelivered after this time, even if its handler hangs. `job.renew` restarts the time. */
  readonly ttlMs?: number
  /** Called when a job fails or is lost, and without a job when a request fails. By default, a warning is logged. */
  readonly onError?: (error: unknown, job: Job<Value> | undefined) => void
}

/** The options of `worker.stop`. */
export interface WorkerStopOptions {
  /** After this time, running jobs are aborted and redelivered. By default there is no limit. */
  readonly waitMs?: number
  /**
   * The jobs that are aborted after `waitMs`, which must be set, are redelivered at once without using an attempt. They
   * run again even with `maxAttempts: 1`, so omit this if a half-done job must not run twice.
   */
  readonly postpone?: boolean
}

/** A generator runs nothing when it is called, so its job would count as done. */
function checkNoGenerator(value: unknown): void {
  if (Object.prototype.toString.call(value).includes('Generator'))
    throw wrongArgument('handler', 'a function without yield', value)
}

/**
 * A running worker, from `queue.work`. Await its `stop` before `close()`, which does not wait for running jobs.
 *
 * It requests its next job together with the `done` of the last one. If it stops before it has started that job, no
 * attempt is used; if it is killed, that attempt counts.
 */
export class QueueWorker {
  /** Resolves after `stop` or the `close` of the cluster. Rejects after an error from which it cannot recover. */
  readonly stopped: Promise<void>
  readonly #jobs: Jobs
  readonly #queue: string
  readonly #format: ValueFormat<unknown>
  readonly #handler: JobHandler<unknown>
  readonly #options: WorkOptions<unknown>
  readonly #warnings: RateLimitedLog
  readonly #requests = new Set<AbortController>()
  /** A job counts until its handler has finished, even if it is lost. */
  readonly #running = new Set<JobClaim>()
  /** How many of them only wait for the result of `done`. Their slots may already request the next job. */
  #acknowledging = 0
  /** Resolves with whether the latest of those has succeeded. Undefined once it has settled. */
  #acknowledgement: Promise<boolean> | undefined
  /** Their handlers throw because they were asked to, which is no failure. */
  readonly #postponed = new WeakSet<JobClaim>()
  #pause: Timer | undefined
  #isStopping = false
  /** The stop has cancelled requests that followed a `done`, and so have probably got jobs. */
  #hasUnseenJobs = false
  #onRequestsEnded: (() => void) | undefined
  #isAborting = false
  #failure: unknown
  #finish: () => void = () => {}

  /** Use `queue.work()` to start a worker. */
  constructor(
    jobs: Jobs,
    queue: string,
    format: ValueFormat<unknown>,
    handler: JobHandler<never>,
    options: WorkOptions<never>,
  ) {
    const { context } = jobs
    checkFunction('handler', handler)
    checkNoGenerator(handler)
    checkOptions(options, WORK_CHECKS, 'queue.work', context)
    if (context.departure.isClosed) throw new ClosedError('the cluster')
    this.#jobs = jobs
    this.#queue = queue
    this.#format = format
    this.#handler = handler as JobHandler<unknown>
    this.#options = { ...options } as WorkOptions<unknown>
    this.#warnings = new RateLimitedLog(
      (level, _, line) => context.alert(level, line),
      'warning',
      'CPG',
      WARNING_INTERVAL_MS,
    )
    this.stopped = new Promise((resolve, reject) => {
      this.#finish = () => (this.#failure === undefined ? resolve() : reject(this.#failure))
    })
    this.stopped.catch(error => context.alert('error', this.#describe('has stopped', error)))
    this.#advance()
  }

  /** Takes no more jobs, and resolves when the running ones have finished. A handler must not await it. */
  async stop(options: WorkerStopOptions = {}): Promise<void> {
    const { context } = this.#jobs
    checkOptions(options, { waitMs: checkAmount, postpone: checkBoolean }, 'worker.stop', context)
    const waitMs = options.waitMs ?? undefined
    const postpones = options.postpone === true
    if (postpones && waitMs === undefined) throw wrongArgument('waitMs', 'given with postpone', waitMs)
    this.#stopRequests()
    await new Promise<void>((resolve, reject) => {
      const abort = (): unknown => this.#abort(postpones).catch(reject)
      const timer = waitMs ? afterLongDelay(context.timers, waitMs, abort) : undefined
      const finish = (): void => {
        timer?.cancel()
        resolve()
      }
      if (waitMs === 0) abort()
      this.#advance()
      this.stopped.then(finish, finish)
    })
  }

  /** Calls `stop` without a time limit, at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  #stopRequests(): void {
    // rule: stop-awaits-unseen-release
    if (this.#acknowledging > 0 && this.#requests.size > 0) this.#hasUnseenJobs = true
    this.#isStopping = true
    this.#pause?.cancel()
    for (const request of this.#requests) request.abort()
  }

  async #abort(postpones: boolean): Promise<void> {
    if (this.#isAborting) return
    const held = [...this.#running].filter(({ state }) => state === 'held')
    if (postpones) for (const claim of held) this.#postponed.add(claim)
    this.#isAborting = true
    const { context } = this.#jobs
    const timer = context.timers.after(RELEASE_MS, () => {
      const risk = 'each uses an attempt unless a majority is reached before the close'
      if (postpones) context.alert('warning', this.#describe('could not postpone its jobs yet', risk))
      this.#finish()
    })
    const reason = 'the worker was stopped before the job had finished'
    const end = postpones ? postponementOf(0) : undefined
    await Promise.all(held.map(claim => this.#jobs.revoke(claim, reason, end)))
    if (this.#hasUnseenJobs && this.#requests.size > 0)
      await new Promise<void>(resolve => {
        this.#onRequestsEnded = resolve
      })
    if (this.#hasUnseenJobs) await this.#jobs.lastRelease
    timer.cancel()
    this.#finish()
  }

  /** The requests grow with the load, so that workers share a few jobs, and a frozen one holds few back. */
  #advance(): void {
    const running = this.#running.size
    if (this.#isStopping) {
      if (running + this.#requests.size === 0 && !this.#isAborting) this.#finishAfterRelease()
      return
    }
    const free = (this.#options.concurrency ?? DEFAULT_CONCURRENCY) - running + this.#acknowledging
    const wanted = Math.min(running + Math.max(1, this.#acknowledging), free)
    while (this.#pause === undefined && this.#requests.size < wanted) this.#request()
  }

  /** If the process exited before the release of an unseen job, that job would lose an attempt. */
  async #finishAfterRelease(): Promise<void> {
    if (this.#hasUnseenJobs) {
      const timer = this.#jobs.context.timers.after(RELEASE_MS, this.#finish)
      await this.#jobs.lastRelease
      timer.cancel()
    }
    this.#finish()
  }

  async #request(): Promise<void> {
    const request = new AbortController()
    const { signal } = request
    const { ttlMs } = this.#options
    const options: TakeOptions = ttlMs ? { signal, ttlMs } : { signal }
    const acknowledgement = this.#acknowledgement
    this.#requests.add(request)
    try {
      const { claim, value } = await this.#jobs.take(this.#queue, options, (claim, bytes) => ({
        claim,
        value: this.#format.decode(bytes),
      }))
      // If `done` has failed, its job is redelivered, and this newer one must not overtake it.
      // rule: next-job-awaits-done
      const isInOrder = (await acknowledgement) !== false
      const jobs = this.#jobs
      const job = new Job(jobs, claim, value)
      const renew = async (): Promise<unknown> =>
        jobs.isHeld(claim) && unlessAborted(signal, Promise.all([jobs.lease.renew(), ttlMs && job.renew()]))
      const start = (): void => {
        if (this.#isStopping || !isInOrder || !jobs.isHeld(claim)) jobs.end(claim, UNSEEN)
        else this.#run(claim, job)
        this.#requestEnded(request)
      }
      jobs.handlerStarts.add({ renew, start }, jobs.context.timers)
    } catch (error) {
      if (!this.#isStopping) this.#requestFailed(error)
      this.#requestEnded(request)
    }
  }

  #requestEnded(request: AbortController): void {
    this.#requests.delete(request)
    if (this.#requests.size === 0) this.#onRequestsEnded?.()
    this.#advance()
  }

  #requestFailed(error: unknown): void {
    const { departure, timers } = this.#jobs.context
    if (departure.isClosed || !(error instanceof ClusterError) || PERMANENT_ERRORS.includes(error.number)) {
      if (!(error instanceof ClosedError)) this.#failure = error
      this.#stopRequests()
    } else if (this.#pause === undefined) {
      this.#pause = timers.after(RETRY_MS, () => {
        this.#pause = undefined
        this.#advance()
      })
      this.#report(error, undefined)
    }
  }

  async #run(claim: JobClaim, job: Job<unknown>): Promise<void> {
    const handler = this.#handler
    const { access } = this.#jobs
    this.#running.add(claim)
    try {
      checkNoGenerator(await handler(job))
      if (claim.state === 'held' && this.#jobs.handBacks.has(claim)) await this.#jobs.handBacks.get(claim)
      // The handler may have finished the attempt itself.
      if (claim.state === 'held')
        await (access.together?.(() => this.#acknowledge(claim, job)) ?? this.#acknowledge(claim, job))
      else job.signal.throwIfAborted()
    } catch (error) {
      if (!this.#postponed.has(claim)) this.#report(error, job)
      await job.fail(error, {}).catch(() => this.#putBackLater(job))
    }
    this.#running.delete(claim)
    this.#advance()
  }

  /** The request for the next job follows `done` in the log, so both can share a commit. */
  async #acknowledge(claim: JobClaim, job: Job<unknown>): Promise<void> {
    const done = job.done()
    // It waits for the job's pending writes, and a request would overtake it.
    if (claim.state === 'held') return done
    const acknowledgement = done.then(
      () => true,
      () => false,
    )
    this.#acknowledgement = acknowledgement
    this.#acknowledging++
    this.#advance()
    try {
      await done
    } finally {
      this.#acknowledging--
      if (this.#acknowledgement === acknowledgement) this.#acknowledgement = undefined
    }
  }

  /** `fail` rejects if the error cannot be converted to text. */
  async #putBackLater(job: Job<unknown>): Promise<void> {
    await new Promise<void>(resolve => this.#jobs.context.timers.after(RETRY_MS, resolve))
    await job.putBack()
  }

  async #report(error: unknown, job: Job<unknown> | undefined): Promise<void> {
    const { onError } = this.#options
    try {
      if (onError) await onError(error, job)
      else this.#warn(job ? `failed in attempt ${job.attempts} of job ${job.id}` : 'cannot take jobs for now', error)
    } catch (thrown) {
      this.#warn('got an error from onError', thrown)
    }
  }

  #warn(what: string, error: unknown): void {
    const now = this.#jobs.context.timers.now()
    if (this.#warnings.ready(now)) this.#warnings.write(now, this.#describe(what, error))
  }

  #describe(what: string, error: unknown): string {
    // The library's own errors explain themselves.
    const details = error instanceof ClusterError ? undefined : errorDetailsOf(error)
    const text = details?.replace(/\n(?: +(?=at )|(?=caused by|includes))/g, '; ') ?? jobErrorText(error)
    return escapeControls(`A worker of the queue '${this.#queue}' ${what}: ${text}`)
  }
}
