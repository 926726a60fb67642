// The jobs and deduplication ids of all queues, as records outside the heap. A record counts only while an order
// (order.ts) has its job id, so deleted ones can be freed in the background. A job in progress is in its ticket
// instead.

import { FieldPacker, FieldUnpacker } from '../../connection/codecs/packing.js'
import { RecordTree } from '../../connection/codecs/record-tree.js'
import { type HeapView, HeapViews } from '../state-machine/heap-views.js'
import { type Background, eachOf } from '../state-machine/steps.js'
import { QueueSizes } from './layout.js'
import type { JobOrder } from './order.js'
import type { QueuedJob } from './records.js'

const KEY = new FieldPacker()
const VALUE = new FieldPacker()
const Has = { RETRY: 1, DEDUPLICATION: 2, ERROR: 4, DETAILS: 8, LOSSES: 16 } as const

/** The records and heap objects at one moment. */
export interface JobsView {
  readonly heap: HeapView
  /** The job's value is valid until the state changes. */
  job(id: number, queue: string): QueuedJob
  deduplicationId(jobId: number): string
  close(): void
}

export class JobRecords {
  readonly views = new HeapViews()
  /** All jobs, tickets and remembered ids. */
  readonly sizes = new QueueSizes()
  deadJobs = 0
  /** The last number given to a queue's set of deduplication ids. */
  lastScope = 0
  readonly #background: Background
  readonly #jobs = new RecordTree()
  /** From a scope and a deduplication id to a job id and its rank, and back. */
  readonly #ids = new RecordTree()
  readonly #idsByJob = new RecordTree()

  constructor(background: Background) {
    this.#background = background
  }

  put({ id, value, grants, unseen, losses, at, retry, deduplication, lastError, lastErrorDetails }: QueuedJob): void {
    const flags =
      (retry ? Has.RETRY : 0) |
      (deduplication ? Has.DEDUPLICATION : 0) |
      (lastError === undefined ? 0 : Has.ERROR) |
      (lastErrorDetails === undefined ? 0 : Has.DETAILS) |
      (losses > 0 ? Has.LOSSES : 0)
    VALUE.reset().uint(flags).uint(grants).uint(unseen).uint(at)
    if (retry)
      for (const setting of [retry.maxAttempts, retry.backoffMs, retry.maxBackoffMs]) VALUE.uint((setting ?? -1) + 1)
    if (deduplication) VALUE.text(deduplication.id).uint(deduplication.windowMs)
    if (lastError !== undefined) VALUE.text(lastError)
    if (lastErrorDetails !== undefined) VALUE.text(lastErrorDetails)
    if (losses > 0) VALUE.uint(losses)
    this.#jobs.set(keyOf(id), VALUE.finish(), value)
  }

  /** The job may be deleted, or belong to another queue. Its value is valid until the state changes. */
  peek(id: number, queue: string): QueuedJob | undefined {
    const record = this.#jobs.get(keyOf(id))
    return record && unpackJob(id, queue, record)
  }

  take(id: number, queue: string): QueuedJob {
    const job = ownJob(unpackJob(id, queue, this.#jobs.get(keyOf(id))))
    this.#jobs.delete(keyOf(id))
    return job
  }

  discardJobs(order: JobOrder): void {
    if (order.size > 0) this.#background.add(eachOf(order.rows(), ({ id }) => this.#jobs.delete(keyOf(id))))
  }

  putId(scope: number, id: string, jobId: number, rank: number): void {
    const key = VALUE.reset().uint(scope).text(id).finish()
    this.#idsByJob.set(keyOf(jobId), key)
    this.#ids.set(key, KEY.reset().uint(jobId).uint(rank).finish())
  }

  setRank(jobId: number, rank: number): void {
    this.#ids.set(this.#idsByJob.get(keyOf(jobId))!, VALUE.reset().uint(jobId).uint(rank).finish())
  }

  /** The id may have been discarded. */
  findId(scope: number, id: string): { readonly jobId: number; readonly rank: number } | undefined {
    const record = this.#ids.get(KEY.reset().uint(scope).text(id).finish())
    const fields = record && new FieldUnpacker(record)
    return fields && { jobId: fields.uint(), rank: fields.uint() }
  }

  discardIds(order: JobOrder): void {
    this.#background.add(
      eachOf(order.rows(), ({ id }) => {
        const key = this.#idsByJob.get(keyOf(id))!
        const record = this.#ids.get(key)
        // A later job may have the same deduplication id by now.
        if (record && /* rule: cleanup-spares-reused-id */ new FieldUnpacker(record).uint() === id)
          this.#ids.delete(key)
        this.#idsByJob.delete(keyOf(id))
      }),
    )
  }

  openView(): JobsView {
    const [heap, jobs, ids] = [this.views.open(), this.#jobs.openView(), this.#idsByJob.openView()]
    return {
      heap,
      job: (id, queue) => unpackJob(id, queue, jobs.get(keyOf(id))),
      deduplicationId: jobId => {
        const fields = new FieldUnpacker(ids.get(keyOf(jobId))!)
        fields.uint()
        return fields.text()
      },
      close: () => {
        for (const view of [heap, jobs, ids]) view.close()
      },
    }
  }
}

/** Replaces a borrowed value by a copy. */
export function ownJob(job: QueuedJob): QueuedJob {
  job.value = job.value.slice()
  return job
}

function keyOf(jobId: number): Uint8Array {
  return KEY.reset().uint(jobId).finish()
}

function unpackJob(id: number, queue: string, record: Uint8Array | undefined): QueuedJob {
  if (record === undefined) throw new Error(`job ${id} has no record`)
  const fields = new FieldUnpacker(record)
  const flags = fields.uint()
  const grants = fields.uint()
  const unseen = fields.uint()
  const at = fields.uint()
  const retry =
    flags & Has.RETRY
      ? { maxAttempts: settingOf(fields), backoffMs: settingOf(fields), maxBackoffMs: settingOf(fields) }
      : undefined
  const deduplication = flags & Has.DEDUPLICATION ? { id: fields.text(), windowMs: fields.uint() } : undefined
  const lastError = flags & Has.ERROR ? fields.text() : undefined
  const lastErrorDetails = flags & Has.DETAILS ? fields.text() : undefined
  const losses = flags & Has.LOSSES ? fields.uint() : 0
  return {
    id,
    queue,
    value: fields.rest(),
    grants,
    unseen,
    losses,
    retry,
    deduplication,
    lastError,
    lastErrorDetails,
    at,
  }
}

function settingOf(fields: FieldUnpacker): number | undefined {
  const packed = fields.uint()
  return packed === 0 ? undefined : packed - 1
}
