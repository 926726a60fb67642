// Queues of jobs that programs share. In: calls. Out: jobs, each for one program at a time. What waits and who works on
// what is in ../../apps/queues.ts, equal on all nodes; every step is committed by a majority of them.

import { CsError } from '../../../base/cs-errors.js'
import { checkOptions } from '../../core/arguments.js'
import { ClusterError } from '../../core/errors.js'
import type { ClusterHandle } from '../../core/handle.js'
import type { ValueFormat } from '../../core/values.js'
import { type ValueOptions, valueFormatOf } from '../../core/values.js'
import { checkTime, WAIT_CHECKS, type WaitOptions } from '../../core/wait-options.js'
import { type ClaimKind, ClaimService } from '../backend/claim-service.js'
import type { Claim, ClaimRequest } from '../backend/claims.js'
import { clock, dateOf } from '../backend/service-replica.js'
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
  /** After this time the job is given to another program, also if this one hangs. `renew` begins it again. */
  readonly ttlMs?: number
}

export interface JobInfo {
  readonly id: number
  /** How often the job was given to a program. */
  readonly attempts: number
}

export interface QueueInfo {
  /** Jobs that wait, in their order. */
  readonly jobs: readonly JobInfo[]
  /** Jobs that programs work on. */
  readonly taken: readonly (JobInfo & { readonly nodeId: number; readonly pid: number; readonly since: Date })[]
  /** Programs that wait for a job. */
  readonly waiting: readonly { readonly nodeId: number; readonly pid: number; readonly since: Date }[]
}

interface Request extends ClaimRequest {
  readonly queue: string
}

export type Jobs = ClaimService<QueueTable, Request, JobTicket, QueueAnswer>
type JobClaim = Claim<Request, JobTicket>

const JOBS: ClaimKind<QueueTable, Request, JobTicket, QueueAnswer> = {
  service: 'queues',
  create: output => new QueueTable(output),
  isHeld: ({ job }) => job !== undefined,
  ask: (number, request, mayWait) => takeCommand({ ...request, number, mayWait, pid: process.pid, clock: clock() }),
  isRefusal: ({ state }) => state === 'empty',
  free: numbers => returnCommand(numbers, clock()),
  renew: renewJobCommand,
  expire: tickets => expireJobsCommand(tickets, clock()),
  nameOf: ({ queue }) => `a job of '${queue}'`,
  missing: ({ queue }) => [`there was no job in '${queue}'`],
}

export function jobsOf(cluster: ClusterHandle): Jobs {
  return cluster.context.feature('queues', () => new ClaimService(cluster, JOBS))
}

export function openQueue<Value>(cluster: ClusterHandle, name: string, options?: ValueOptions): JobQueue<Value> {
  return new JobQueue(jobsOf(cluster), name, valueFormatOf<Value>(name, options))
}

export class Job<Value> {
  /** Rises from job to job. */
  readonly id: number
  readonly value: Value
  /** 1 for a job that no program has had before. */
  readonly attempts: number
  readonly #jobs: Jobs
  readonly #claim: JobClaim

  /** Created by `take`. */
  constructor(jobs: Jobs, claim: JobClaim, format: ValueFormat<Value>) {
    const { id, value, attempts } = claim.given!.job!
    this.id = id
    this.value = format.decode(value)
    this.attempts = attempts
    this.#jobs = jobs
    this.#claim = claim
  }

  /** Aborts when another program may get the job; `signal.reason` says why. */
  get signal(): AbortSignal {
    return this.#claim.signal
  }

  /** Resolves when no program will get the job again. If it rejects, another one may. */
  done(): Promise<void> {
    return this.#jobs.finish(this.#claim, doneCommand(this.#claim.number))
  }

  /** The job comes before all that are younger. */
  putBack(): Promise<void> {
    return this.#jobs.release(this.#claim)
  }

  /** Its `ttlMs` begins again. Rejects with OwnershipLostError if another program may have the job. */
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

  /** Resolves with the job's id when a program will get it, whatever fails. */
  async put(value: Value): Promise<number> {
    const answer = await this.#jobs.replica.submit(putCommand(this.name, this.#format.encode(value), clock()))
    if (answer.state !== 'added')
      throw new ClusterError(CsError.MESSAGE_ERROR, `the queue '${this.name}' did not answer`)
    return answer.id
  }

  /**
   * Resolves with the next job, which no other program has. Say `done` when it is: the job of a program that ends
   * before that is given to another one.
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

  /** Deletes the jobs that wait. Those that programs work on stay. */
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
