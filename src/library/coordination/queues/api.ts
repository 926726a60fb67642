// The API of job queues. Delivery is at-least-once, to one worker at a time. state.ts is the state machine that holds
// the jobs, and ../backend/claims.ts tracks the jobs that this process has taken.

import { CsError } from '../../../base/cs-errors.js'
import { ClusterError, OwnershipLostError } from '../../core/errors.js'
import type { ClusterHandle } from '../../core/handle.js'
import { checkOptions } from '../../core/options.js'
import type { ValueFormat } from '../../core/values.js'
import { type ValueOptions, valueFormatOf } from '../../core/values.js'
import { checkTime, WAIT_CHECKS, type WaitOptions } from '../../core/wait-options.js'
import type { Claim, ClaimRequest } from '../backend/claim.js'
import { clock, dateOf } from '../backend/clock.js'
import { ExpiringClaims } from '../backend/expiring-claims.js'
import { ServiceReplica } from '../backend/service-replica.js'
import {
  clearQueueCommand,
  doneCommand,
  expireJobsCommand,
  type JobTicket,
  putCommand,
  type QueueAnswer,
  QueueTable,
  renewJobCommand,
  returnCommand,
  takeCommand,
} from './state.js'

export interface TakeOptions extends WaitOptions {
  /** The job is redelivered after this time, even if this worker hangs. `renew` restarts the time. */
  readonly ttlMs?: number
}

export interface JobInfo {
  readonly id: number
  /** How often the job has been delivered. */
  readonly attempts: number
}

export interface QueueInfo {
  /** Jobs that wait, in their order. */
  readonly jobs: readonly JobInfo[]
  /** Jobs that workers have taken. */
  readonly taken: readonly (JobInfo & { readonly nodeId: number; readonly pid: number; readonly since: Date })[]
  /** Workers that wait for a job. */
  readonly waiting: readonly { readonly nodeId: number; readonly pid: number; readonly since: Date }[]
}

interface Request extends ClaimRequest {
  readonly queue: string
}

type JobClaim = Claim<Request, JobTicket>

export class Jobs extends ExpiringClaims<Request, JobTicket> {
  readonly replica: ServiceReplica<QueueTable, QueueAnswer>

  constructor(cluster: ClusterHandle) {
    super()
    this.replica = new ServiceReplica(cluster, 'queues', () => new QueueTable(this), this)
  }

  /** Rejects if the job was lost before. */
  async acknowledge(claim: JobClaim): Promise<void> {
    this.checkHeld(claim)
    const { state } = await this.finish(claim, () => this.replica.submit(doneCommand(claim.number)))
    if (state === 'gone') throw new OwnershipLostError(`${this.nameOf(claim.request)} was lost before`)
  }

  protected async ask({ request, number, mayWait }: JobClaim): Promise<boolean> {
    const command = takeCommand({ ...request, number, mayWait, pid: process.pid, clock: clock() })
    return (await this.replica.submit(command)).state !== 'empty'
  }

  protected free(numbers: readonly number[], placed: () => void): Promise<void> {
    return this.replica.submitIfOpen(returnCommand(numbers, clock()), placed)
  }

  protected renewCommand(number: number): Uint8Array {
    return renewJobCommand(number)
  }

  protected expireCommand(tickets: readonly JobTicket[]): Uint8Array {
    return expireJobsCommand(tickets, clock())
  }

  protected isGranted({ job }: JobTicket): boolean {
    return job !== undefined
  }

  protected nameOf({ queue }: Request): string {
    return `a job of '${queue}'`
  }

  protected unavailable({ queue }: Request): readonly [string] {
    return [`there was no job in '${queue}'`]
  }
}

export function jobsOf(cluster: ClusterHandle): Jobs {
  return cluster.context.feature('queues', () => new Jobs(cluster))
}

export function openQueue<Value>(cluster: ClusterHandle, name: string, options?: ValueOptions): JobQueue<Value> {
  return new JobQueue(jobsOf(cluster), name, valueFormatOf<Value>(name, options))
}

export class Job<Value> {
  /** Increases with every job. */
  readonly id: number
  readonly value: Value
  /** 1 at the first delivery. */
  readonly attempts: number
  readonly #jobs: Jobs
  readonly #claim: JobClaim

  /** Created by `take`. */
  constructor(jobs: Jobs, claim: JobClaim, format: ValueFormat<Value>) {
    const { id, value, attempts } = claim.ticket!.job!
    this.id = id
    this.value = format.decode(value)
    this.attempts = attempts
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

  /** Returns the job to the queue, ahead of all newer jobs. */
  putBack(): Promise<void> {
    return this.#jobs.release(this.#claim)
  }

  /** Restarts its `ttlMs`. Rejects with OwnershipLostError if the job may have been redelivered. */
  renew(): Promise<void> {
    return this.#jobs.renew(this.#claim)
  }

  /** Puts the job back, unless it is done. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.putBack()
  }
}

export class JobQueue<Value> {
  readonly name: string
  readonly #jobs: Jobs
  readonly #format: ValueFormat<Value>

  /** Created by `queue` of a cluster. */
  constructor(jobs: Jobs, name: string, format: ValueFormat<Value>) {
    this.name = name
    this.#jobs = jobs
    this.#format = format
  }

  /** Resolves with the job's id when the job is committed. */
  async put(value: Value): Promise<number> {
    const answer = await this.#jobs.replica.submit(putCommand(this.name, this.#format.encode(value), clock()))
    if (answer.state !== 'added')
      throw new ClusterError(CsError.MESSAGE_ERROR, `the queue '${this.name}' did not answer`)
    return answer.id
  }

  /**
   * Resolves with the next job, which no other worker has. Call `done` when it is finished. If this process exits
   * before that, the job is redelivered.
   */
  async take(options: TakeOptions = {}): Promise<Job<Value>> {
    checkOptions(options, { ...WAIT_CHECKS, ttlMs: checkTime })
    const claim = await this.#jobs.claim({ queue: this.name, ttlMs: options.ttlMs ?? 0 }, options)
    try {
      return new Job(this.#jobs, claim, this.#format)
    } catch (error) {
      await this.#jobs.release(claim)
      throw error
    }
  }

  /** One job after the other, without end. A loop that is left by an error or `break` puts its job back. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Job<Value>, void, undefined> {
    for (;;) {
      const job = await this.take()
      let isLeft = true
      try {
        yield job
        isLeft = false
      } finally {
        if (isLeft) await job.putBack()
      }
    }
  }

  async info(): Promise<QueueInfo> {
    return queueInfoOf(await this.#jobs.replica.sync(), this.name)
  }

  /** Deletes the waiting jobs. Jobs that workers have taken remain. */
  async clear(): Promise<void> {
    await this.#jobs.replica.submit(clearQueueCommand(this.name))
  }
}

export function queueInfoOf(table: QueueTable, name: string): QueueInfo {
  const { jobs, taken, waiting } = table.state(name)
  const takerOf = ({ owner: { nodeId }, pid, since }: JobTicket) => ({ nodeId, pid, since: dateOf(since) })
  const infoOf = ({ id, attempts }: JobInfo) => ({ id, attempts })
  return {
    jobs: jobs.map(infoOf),
    taken: taken.map(ticket => ({ ...infoOf(ticket.job!), ...takerOf(ticket) })),
    waiting: waiting.map(takerOf),
  }
}
