// The interface between job queues and their state. local.ts implements it on a copy in this process, and remote.ts
// with calls to the coordination server.

import type { RequesterInfo } from '../claims/requester.js'
import type { DataAccess, StoreAccess } from '../service/store-access.js'
import type { JobCounts, JobState, JobTicket } from './records.js'
import type { QUEUE_WRITES } from './writes.js'

/** A job in a listing, without its value. */
export interface JobInfo {
  /** The id that `put` returned. */
  readonly id: number
  /** How often the job has been delivered. */
  readonly attempts: number
}

/** A dead letter in a listing: a job that has used all its attempts, or has failed with `retry: false`. */
export interface DeadLetterInfo extends JobInfo {
  /** Why the last attempt failed. */
  readonly lastError: string
  /** When the job became a dead letter. */
  readonly failedAt: Date
}

export type StoredDeadLetter = DeadLetterInfo & Pick<JobDetails<Uint8Array>, 'value' | 'lastErrorDetails'>

/** A job with its state and value, from `queue.get`. */
export interface JobDetails<Value> extends JobInfo {
  /** Whether the job is pending, delayed, taken or a dead letter. */
  readonly state: JobState
  /** The value that was passed to `put`. */
  readonly value: Value
  /** Why the last attempt failed. */
  readonly lastError?: string
  /** The messages and codes of that error and its causes, and the first stack frames, in several lines. */
  readonly lastErrorDetails?: string
  /** When the delay or backoff ends. Set only for a delayed job. */
  readonly dueAt?: Date
  /** When the job became a dead letter. Absent in other states. */
  readonly failedAt?: Date
}

/** The jobs and waiting workers of a queue, from `queue.info`. */
export interface QueueInfo {
  /** The pending jobs, in delivery order. */
  readonly jobs: readonly JobInfo[]
  /** Jobs whose delay or backoff has not passed, the earliest first. */
  readonly delayed: readonly (JobInfo & { readonly dueAt: Date })[]
  /** Jobs that workers have taken. */
  readonly taken: readonly (JobInfo & RequesterInfo)[]
  /** The dead letters, which are no longer retried. */
  readonly dead: readonly DeadLetterInfo[]
  /** Workers that wait for a job. */
  readonly waiting: readonly RequesterInfo[]
}

/** The fields of a ticket that its worker knows. */
export type OwnJobTicket = Pick<JobTicket, 'job' | 'expiresAt'>

export interface QueueStore {
  /** The ticket of a request of this process. */
  ticket(number: number): OwnJobTicket | undefined
  info(queue: string): Promise<QueueInfo>
  counts(queue: string): Promise<JobCounts>
  get(queue: string, id: number): Promise<JobDetails<Uint8Array> | undefined>
  /** The dead letters with an id above `after`, ordered by id. */
  deadLetters(queue: string, after: number | undefined, limit: number | undefined): Promise<readonly StoredDeadLetter[]>
}

export type QueueAccess = StoreAccess<QueueStore, typeof QUEUE_WRITES>
export type QueueCalls = DataAccess<QueueStore, typeof QUEUE_WRITES>
