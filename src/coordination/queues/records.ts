// The records that the state machine of job queues stores, their sizes, and the rules that need only one job: its
// number of attempts and its backoff. Times are service times in microseconds (../state-machine/connections.ts).

import type { TimedTicket } from '../claims/tickets.js'
import { ITEM_BYTES, utf8Length } from '../quota/size-limit.js'

export const MICROS_PER_MS = 1000
/** The first backoff after `fail`, if the producer has set none. */
const DEFAULT_BACKOFF_MS = 1000
/**
 * The first backoff after a crash, if the job has a retry policy without one. The job may be the cause, and the worker
 * needs time to restart before the job reaches the next one.
 */
const CRASH_BACKOFF_MS = 10_000
const DEFAULT_MAX_BACKOFF_MS = 3_600_000
/** After this many doublings, any backoff has reached its maximum. */
const DOUBLINGS_MAX = 53
/** Measured on the heap, and rounded up. Replicas refuse writes by them, so a change needs a feature level. */
const QUEUE_BYTES = 2048
const ID_ORDERS_BYTES = 2048

export interface RetryPolicy {
  readonly maxAttempts: number | undefined
  readonly backoffMs: number | undefined
  readonly maxBackoffMs: number | undefined
}

export interface Deduplication {
  readonly id: string
  /** How long the id is remembered after its job is done or deleted. */
  readonly windowMs: number
}

export interface QueuedJob {
  /** The job id. Ids are strictly increasing. */
  readonly id: number
  readonly queue: string
  value: Uint8Array
  /** The number of grants so far. See `attemptsOf`. */
  grants: number
  /** Grants that never reached the application, or that it has postponed. */
  unseen: number
  /** The attempts that ended because a lease or a time to live did. */
  losses: number
  readonly retry: RetryPolicy | undefined
  readonly deduplication: Deduplication | undefined
  lastError: string | undefined
  lastErrorDetails: string | undefined
  /** When a delayed job is due, or when a dead letter failed. Before that, the time of its `put`, or 0. */
  at: number
}

/**
 * A `pending` job waits for a worker, and a `delayed` one for the end of its delay or backoff. A worker has a `taken`
 * job, and a `dead` one is no longer retried.
 */
export type JobState = 'pending' | 'delayed' | 'taken' | 'dead'

/** The number of jobs in each state. */
export type JobCounts = Readonly<Record<JobState, number>>

/** A worker's request for a job. `job` is undefined while it waits. */
export interface JobTicket extends TimedTicket {
  readonly queue: string
  job: QueuedJob | undefined
  /** When the TTL of the grant ends. 0 without a TTL, or if the service time of the grant is unknown. */
  expiresAt: number
}

/** The deduplication id of a job that is done or deleted. */
export interface RememberedId {
  readonly id: string
  readonly jobId: number
  readonly until: number
}

/**
 * How a delivery ended without an acknowledgement. `unseen`: the application never got the job. `returned`: the worker
 * called `putBack`. `abandoned`: the worker timed out or lost the job. `failed`: the worker called `fail`. `rejected`:
 * the job must not be retried. `crashed`: the worker is gone, or left its loop or block, as after an uncaught
 * exception. `postponed`: the worker has handed the job back unprocessed.
 */
export const FIRST_OUTCOMES = ['unseen', 'returned', 'abandoned', 'failed', 'rejected', 'crashed'] as const
export const DELIVERY_OUTCOMES = [...FIRST_OUTCOMES, 'postponed'] as const

export interface DeliveryEnd {
  readonly outcome: (typeof DELIVERY_OUTCOMES)[number]
  readonly error: string | undefined
  readonly details?: string | undefined
  /** The delay before the next attempt. If set, it overrides the backoff. */
  readonly delayMs: number | undefined
}

export function deliveryEnd(outcome: DeliveryEnd['outcome'], error?: string, delayMs?: number): DeliveryEnd {
  return { outcome, error, delayMs }
}

export const UNSEEN = deliveryEnd('unseen')
export const PUT_BACK = deliveryEnd('returned', 'the worker put the job back')

export function newJob(
  id: number,
  queue: string,
  value: Uint8Array,
  retry?: RetryPolicy,
  deduplication?: Deduplication,
): QueuedJob {
  return {
    id,
    queue,
    value,
    grants: 0,
    unseen: 0,
    losses: 0,
    retry,
    deduplication,
    lastError: undefined,
    lastErrorDetails: undefined,
    at: 0,
  }
}

/** Resets the attempts. The record of a requeued dead letter still has its earlier ones. */
export function asFresh(job: QueuedJob): QueuedJob {
  job.grants = 0
  job.unseen = 0
  job.losses = 0
  return job
}

/** Limited to what a snapshot can store. */
export function timeAfter(micros: number, ms: number): number {
  return Math.min(micros + ms * MICROS_PER_MS, Number.MAX_SAFE_INTEGER)
}

export function attemptsOf({ grants, unseen }: QueuedJob): number {
  // rule: unseen-grant-is-no-attempt
  return grants - unseen
}

/**
 * The one rule for attempts. A grant is an attempt, unless the client or server that had to pass it on reports that it
 * has not, or its holder postpones it. Silence proves nothing, so no timeout or departure returns an attempt.
 */
export function returnsAttempt({ outcome }: DeliveryEnd): boolean {
  // rule: attempt-returns-on-evidence
  return outcome === 'unseen' || outcome === 'postponed'
}

/** How long the job waits for its next attempt. Undefined if it has none, and becomes a dead letter. */
export function retryDelayMs(job: QueuedJob, { outcome, delayMs }: DeliveryEnd): number | undefined {
  const attempts = attemptsOf(job)
  // rule: last-attempt-ends-job
  if (outcome === 'rejected' || attempts >= (job.retry?.maxAttempts ?? Number.POSITIVE_INFINITY)) return undefined
  if (outcome === 'unseen' || outcome === 'returned') return 0
  if (delayMs !== undefined || outcome === 'postponed') return delayMs ?? 0
  return backoffMs(job, job.retry?.backoffMs ?? defaultBackoffMs(job, outcome), attempts - 1)
}

/**
 * The least delay after a loss. The first may be an accident. After that the job is the likely cause, and must let
 * others pass. A worker that has departed may still be busy with it, and needs longer to ask for the next.
 */
export function lossDelayMs(job: QueuedJob, { outcome }: DeliveryEnd): number {
  // rule: repeated-loss-backs-off
  if (job.losses < 2) return 0
  return backoffMs(job, outcome === 'crashed' ? CRASH_BACKOFF_MS : DEFAULT_BACKOFF_MS, job.losses - 2)
}

function backoffMs({ retry }: QueuedJob, firstMs: number, doublings: number): number {
  const maxMs = retry?.maxBackoffMs ?? Math.max(firstMs, DEFAULT_MAX_BACKOFF_MS)
  return Math.min(firstMs * 2 ** Math.min(doublings, DOUBLINGS_MAX), maxMs)
}

function defaultBackoffMs({ retry }: QueuedJob, outcome: DeliveryEnd['outcome']): number {
  if (outcome === 'failed') return DEFAULT_BACKOFF_MS
  return outcome === 'crashed' && retry !== undefined ? CRASH_BACKOFF_MS : 0
}

/** The stored size of a job. It includes the deduplication id, so that finishing a job never makes the state grow. */
export function jobBytes(job: Pick<QueuedJob, 'queue' | 'value'> & Partial<QueuedJob>): number {
  const { queue, value, deduplication } = job
  const idBytes = deduplication === undefined ? 0 : rememberedIdBytes(queue, deduplication.id)
  return ITEM_BYTES + utf8Length(queue) + value.length + errorBytes(job) + idBytes
}

export function errorBytes({ lastError = '', lastErrorDetails = '' }: Partial<QueuedJob>): number {
  return utf8Length(lastError) + utf8Length(lastErrorDetails)
}

export function rememberedIdBytes(queue: string, id: string): number {
  return ITEM_BYTES + utf8Length(queue) + utf8Length(id)
}

/** The memory of an empty queue. */
export function queueBytes(name: string, hasIds: boolean): number {
  return QUEUE_BYTES + (hasIds ? ID_ORDERS_BYTES : 0) + utf8Length(name)
}

/** The memory of a worker's request, with a queue that only this request keeps. */
export function jobTicketBytes(nameLength: number): number {
  return QUEUE_BYTES + 2 * nameLength
}
