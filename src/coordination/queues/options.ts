// The options and arguments of job queues, and their checks. In: what the application passes. Out: the fields of
// commands, or a TypeError that names the argument.

import { inspect } from 'node:util'
import { checkBoolean, checkWhole, U32_MAX, wrongArgument } from '../../connection/core/validation/arguments.js'
import { CALL_CHECKS } from '../../connection/core/validation/call-options.js'
import { reportIgnored, type Strictness } from '../../connection/core/validation/ignored-input.js'
import { checkOptions } from '../../connection/core/validation/options.js'
import { checkName } from '../../connection/core/validation/values.js'
import {
  checkTime,
  DURATION_MAX_MS,
  WAIT_CHECKS,
  type WaitOptions,
} from '../../connection/core/validation/wait-options.js'
import type { AddJobRequest } from './commands.js'
import { errorDetailsOf, truncatedText } from './error-details.js'
import { type DeliveryEnd, deliveryEnd } from './records.js'

/** A longer error is truncated, because every replica stores it with the job. */
export const JOB_ERROR_LENGTH_MAX = 1000
const DEFAULT_DEDUPLICATION_MS = 600_000

/** The options of `queue.put`: when the job is delivered, how it is retried, and how duplicates are detected. */
export interface PutOptions {
  /** The job is not delivered before this time has passed. It then joins the end of the queue. */
  readonly delayMs?: number
  /** After this many deliveries without `done`, the job becomes a dead letter. By default there is no limit. */
  readonly maxAttempts?: number
  // Figures: records.ts: DEFAULT_BACKOFF_MS, records.ts: CRASH_BACKOFF_MS
  /**
   * The delay before the second attempt; it doubles with each further one. Without this option, it is 1 s after `fail`,
   * and there is none after a timeout. After a crash it is 10 s, or none for a job without any retry option.
   * A job that is lost repeatedly always backs off.
   */
  readonly backoffMs?: number
  /** The longest backoff. The default is one hour, or `backoffMs` if that is longer. */
  readonly maxBackoffMs?: number
  /** Makes `put` idempotent: while the queue knows this id, another `put` with it adds nothing. */
  readonly deduplicationId?: string
  // Figures: DEFAULT_DEDUPLICATION_MS
  /**
   * How long the queue remembers `deduplicationId` after the job is done or deleted. The default is 10 minutes.
   * Remembered ids count toward the quota, even after `cancel` or `clear`.
   */
  readonly deduplicationMs?: number
}

/** The options of `queue.take`. By default, it waits indefinitely, and the job has no time limit. */
export interface TakeOptions extends WaitOptions {
  /** The job is redelivered after this time, even if this worker hangs. `renew` restarts the time. */
  readonly ttlMs?: number
}

/** The options of `job.fail`. By default, the job is retried after its backoff. */
export interface FailOptions {
  /** False makes the job a dead letter at once. */
  readonly retry?: boolean
  /** The delay before the next attempt, instead of the backoff. */
  readonly delayMs?: number
}

/** The options of `queue.deadLetters`, for reading them in pages. */
export interface DeadLetterOptions {
  /** Lists only jobs with a higher id. Pass the last id of the previous page. */
  readonly after?: number
  /** Lists at most this many. By default there is no limit. */
  readonly limit?: number
}

/** The id of one dead letter, the ids of several, or all of a queue. */
export type DeadLetterSelection = number | readonly number[] | 'all'

/** The options of `put` in the form of the call protocol, with whole times. */
export type CheckedPutOptions = { readonly [Name in keyof PutOptions]: PutOptions[Name] | undefined }

export type JobSettings = Pick<AddJobRequest, 'delayMs' | 'retry' | 'deduplication'>

export const PUT_CHECKS = {
  delayMs: checkDelay,
  maxAttempts: checkCount,
  backoffMs: checkDelay,
  maxBackoffMs: checkDelay,
  deduplicationId: checkDeduplicationId,
  deduplicationMs: checkDelay,
}
const PUT_CALL_CHECKS = { ...PUT_CHECKS, ...CALL_CHECKS }
export const FAIL_CHECKS = { retry: checkBoolean, delayMs: checkDelay }
export const TAKE_CHECKS = { ...WAIT_CHECKS, ttlMs: checkTime }
export const DEAD_LETTER_CHECKS = { after: checkJobId, limit: checkCount }

export function checkedPutOptions(options: PutOptions, strictness: Strictness): CheckedPutOptions {
  checkOptions(options, PUT_CALL_CHECKS, 'queue.put', strictness)
  const maxAttempts = options.maxAttempts ?? undefined
  const backoffMs = wholeMs(options.backoffMs)
  const maxBackoffMs = wholeMs(options.maxBackoffMs)
  const id = options.deduplicationId ?? undefined
  const windowMs = wholeMs(options.deduplicationMs)
  if (id === undefined && windowMs !== undefined) {
    throw wrongArgument('deduplicationId', 'given with deduplicationMs', id)
  }
  if (backoffMs !== undefined && maxBackoffMs !== undefined && maxBackoffMs < backoffMs) {
    throw wrongArgument('maxBackoffMs', `at least backoffMs (${backoffMs})`, maxBackoffMs)
  }
  const delayMs = wholeMs(options.delayMs)
  return { delayMs, maxAttempts, backoffMs, maxBackoffMs, deduplicationId: id, deduplicationMs: windowMs }
}

export function jobSettingsOf(options: CheckedPutOptions): JobSettings {
  const { delayMs = 0, maxAttempts, backoffMs, maxBackoffMs, deduplicationId: id, deduplicationMs: windowMs } = options
  const hasPolicy = (maxAttempts ?? backoffMs ?? maxBackoffMs) !== undefined
  return {
    delayMs,
    retry: hasPolicy ? { maxAttempts, backoffMs, maxBackoffMs } : undefined,
    deduplication: id === undefined ? undefined : { id, windowMs: windowMs ?? DEFAULT_DEDUPLICATION_MS },
  }
}

/** Converts the arguments of `job.fail` to a delivery outcome. `error` may be any thrown value. */
export function failureOf(error: unknown, given: FailOptions | undefined, strictness: Strictness): DeliveryEnd {
  if (given === undefined && looksLikeFailOptions(error)) {
    const describe = (): string =>
      'The first argument of job.fail is the error, not the options. Call job.fail(error, options).'
    reportIgnored('COROSYNC_UNKNOWN_OPTION', 'job.fail', strictness, describe)
  }
  const options = given === undefined ? {} : given
  checkOptions(options, { ...FAIL_CHECKS, ...CALL_CHECKS }, 'job.fail', strictness)
  const delayMs = wholeMs(options.delayMs)
  if (options.retry === false && delayMs !== undefined) {
    throw wrongArgument('delayMs', 'absent if retry is false', delayMs)
  }
  const outcome = options.retry === false ? 'rejected' : 'failed'
  return { outcome, error: jobErrorText(error), details: errorDetailsOf(error), delayMs }
}

export function postponementOf(delayMs = 0): DeliveryEnd {
  checkDelay('delayMs', delayMs)
  return deliveryEnd('postponed', undefined, wholeMs(delayMs))
}

/** A thrown object with a message is an error, even if it has a field `retry`. */
function looksLikeFailOptions(error: unknown): boolean {
  if (typeof error !== 'object' || error === null || 'message' in error) return false
  return Object.keys(FAIL_CHECKS).some(name => Object.hasOwn(error, name))
}

export function jobErrorText(error: unknown = 'the worker gave no reason'): string {
  const text = error instanceof Error || typeof error === 'string' ? String(error) : inspect(error)
  return truncatedText(text, JOB_ERROR_LENGTH_MAX)
}

/** Returns a copy of the selected job ids, or 'all'. */
export function selectedIds(selection: DeadLetterSelection): readonly number[] | 'all' {
  if (selection === 'all') return selection
  if (typeof selection !== 'number' && !Array.isArray(selection)) {
    throw wrongArgument('ids', "a job id, an array of job ids or 'all'", selection)
  }
  const ids: readonly number[] = typeof selection === 'number' ? [selection] : [...selection]
  for (const id of ids) checkJobId('a job id', id)
  return ids
}

function wholeMs(ms: number | null | undefined): number | undefined {
  return ms === undefined || ms === null ? undefined : Math.ceil(ms)
}

/** Fractions are allowed, because applications compute delays with random jitter. */
function checkDelay(name: string, value: unknown): void {
  if (typeof value === 'number' && value >= 0 && value <= DURATION_MAX_MS) return
  throw wrongArgument(name, `a number from 0 to ${DURATION_MAX_MS} (ten years)`, value)
}

function checkCount(name: string, value: unknown): void {
  checkWhole(name, value, 1, U32_MAX)
}

export function checkJobId(name: string, value: unknown): void {
  checkWhole(name, value, 0, Number.MAX_SAFE_INTEGER)
}

/** An empty id is usually a missing one, and would make all such jobs duplicates. */
function checkDeduplicationId(name: string, value: unknown): void {
  checkName(name, value)
  if (value === '') throw wrongArgument(name, 'at least one character', value)
}
