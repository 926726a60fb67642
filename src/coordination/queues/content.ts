// The content of one job queue, and the order in which its jobs are delivered. state.ts decides which jobs move, and
// announces each change to the views first. No method visits all jobs: orders are split and appended as a whole.

import { ViewedSet } from '../state-machine/heap-views.js'
import { DeduplicationIds } from './deduplication.js'
import type { JobRecords } from './job-records.js'
import { QueueSizes } from './layout.js'
import { JobOrder, type JobRow, mergeRows } from './order.js'
import {
  asFresh,
  type JobCounts,
  type JobState,
  type JobTicket,
  MICROS_PER_MS,
  type QueuedJob,
  type RememberedId,
  timeAfter,
} from './records.js'

/** Expired deduplication ids of an idle queue are forgotten together, at multiples of this time. */
const FORGET_MICROS = 10_000_000

export class QueueContent {
  readonly name: string
  readonly taken: ViewedSet<JobTicket>
  readonly waiting: ViewedSet<JobTicket>
  /**
   * Jobs that have been granted before, by id. A row's value is the time at which it is due. Those that are due at
   * `dueUntil` are pending, and are delivered first.
   */
  returned: JobOrder
  dueUntil: number
  /** The other pending jobs, in the order in which they became available. */
  fresh: JobOrder
  /** The dead letters, by id. */
  dead: JobOrder
  ids: DeduplicationIds | undefined
  /** The bytes that the quota counts for the queue itself. */
  overheadBytes = 0
  /** The delayed jobs, ranked by their due time: those that are also in `returned`, and the others. */
  #backingOff: JobOrder
  #scheduled: JobOrder
  #queuedSizes = new QueueSizes()
  #deadSizes = new QueueSizes()
  readonly #records: JobRecords

  constructor(name: string, records: JobRecords, original?: QueueContent) {
    this.name = name
    this.#records = records
    this.taken = original?.taken ?? new ViewedSet(records.views)
    this.waiting = original?.waiting ?? new ViewedSet(records.views)
    this.returned = original?.returned.copy() ?? new JobOrder()
    this.dueUntil = original?.dueUntil ?? 0
    this.fresh = original?.fresh.copy() ?? new JobOrder()
    this.dead = original?.dead.copy() ?? new JobOrder()
    this.ids = original?.ids?.copy()
    this.#backingOff = original ? original.#backingOff.copy() : new JobOrder()
    this.#scheduled = original ? original.#scheduled.copy() : new JobOrder()
  }

  /** A copy of the orders, for reading. Its tickets and jobs must be read through a view. */
  copy(): QueueContent {
    return new QueueContent(this.name, this.#records, this)
  }

  get pendingCount(): number {
    return this.returned.size - this.#backingOff.size + this.fresh.size
  }

  get delayedCount(): number {
    return this.#backingOff.size + this.#scheduled.size
  }

  /** True if the queue holds nothing except remembered deduplication ids. */
  get isIdle(): boolean {
    return this.pendingCount + this.delayedCount + this.dead.size + this.taken.size + this.waiting.size === 0
  }

  /**
   * The service time at which the queue needs a `wake` command, or 0. Without a waiting worker, a job that is due can
   * stay delayed until the next `put` or `take`.
   */
  get wakeAt(): number {
    const forgetAt = Math.ceil((this.ids?.expiresAt ?? Number.POSITIVE_INFINITY) / FORGET_MICROS) * FORGET_MICROS
    const at = this.waiting.size === 0 ? forgetAt : Math.min(this.#dueAt, forgetAt)
    return Number.isFinite(at) ? at : 0
  }

  get #dueAt(): number {
    const never = Number.POSITIVE_INFINITY
    return Math.min(this.#backingOff.first?.rank ?? never, this.#scheduled.first?.rank ?? never)
  }

  /** The delayed jobs, earliest first. */
  delayed(): Iterable<JobRow> {
    return mergeRows([this.#backingOff.rows(), this.#scheduled.rows()])
  }

  /** Delayed jobs that are due at `time` count as pending. */
  countsAt(time: number): JobCounts {
    const due = this.#backingOff.countUntil(time) + this.#scheduled.countUntil(time)
    const { pendingCount, delayedCount, taken, dead } = this
    return { pending: pendingCount + due, delayed: delayedCount - due, taken: taken.size, dead: dead.size }
  }

  /**
   * The longest wait among the pending jobs that are next in line, or 0. It counts from the `put`, or from the end of
   * the last delay. Before feature level 6, only the id tells when a job was put, as a time of day in microseconds.
   */
  oldestWaitMs(time: number, timeOfDay: number): number {
    const waits = [this.returned.peek(this.dueUntil), this.fresh.first?.id].map(id => {
      if (id === undefined) return 0
      const { at } = this.#records.peek(id, this.name)!
      return at === 0 ? timeOfDay - id : time - at
    })
    return Math.floor(Math.max(0, time - this.#dueAt, ...waits) / MICROS_PER_MS)
  }

  /** A job of this queue, and its state at `time`. It is valid until the state changes. */
  find(id: number, time: number): { readonly job: QueuedJob; readonly state: JobState } | undefined {
    const job = this.#records.peek(id, this.name)
    if (job === undefined) {
      for (const ticket of this.taken) if (ticket.job!.id === id) return { job: ticket.job!, state: 'taken' }
      return undefined
    }
    if (this.dead.has(0, id)) return { job, state: 'dead' }
    if (this.#scheduled.has(job.at, id) || this.#backingOff.has(job.at, id))
      return { job, state: job.at > time ? 'delayed' : 'pending' }
    if (this.returned.has(0, id)) return { job, state: 'pending' }
    return this.fresh.hasId(id) ? { job: asFresh(job), state: 'pending' } : undefined
  }

  /** Removes a pending or delayed job. Returns false if this queue has none with that id. */
  cancel(id: number, time: number): boolean {
    const at = this.#records.peek(id, this.name)?.at
    if (at === undefined) return false
    if (this.returned.delete(0, id)) this.#backingOff.delete(at, id)
    else if (!this.#scheduled.delete(at, id) && !this.fresh.deleteId(id)) return false
    this.remove(this.#takeQueued(id), time)
    return true
  }

  /** Counts a new job. The caller holds it until it passes it to `enqueue`, `addDead` or `remove`. */
  register(job: QueuedJob): void {
    this.#records.sizes.addJob(job, 1)
    if (job.deduplication !== undefined) this.#ownIds().move(job, undefined, 'held')
  }

  /** Removes a job permanently, and starts the window of its deduplication id. */
  remove(job: QueuedJob, time: number): void {
    this.#records.sizes.addJob(job, -1)
    if (job.deduplication === undefined) return
    this.ids!.move(job, 'held', undefined)
    // rule: remember-id-of-finished-job
    const until = timeAfter(time, job.deduplication.windowMs)
    this.remember({ id: job.deduplication.id, jobId: job.id, until })
  }

  remember(id: RememberedId): void {
    this.#ownIds().remember(id)
  }

  #ownIds(): DeduplicationIds {
    this.ids ??= new DeduplicationIds(this.name, this.#records)
    return this.ids
  }

  /** A delayed job is due at `job.at`. */
  enqueue(job: QueuedJob, isDelayed: boolean): void {
    const { id, at, grants } = job
    this.#records.put(job)
    this.#queuedSizes.addJob(job, 1)
    this.ids?.move(job, 'held', 'queued')
    if (grants > 0) {
      if (isDelayed && at <= this.dueUntil) this.#rewind()
      if (isDelayed) this.#backingOff.add(at, id)
      this.returned.add(0, id, isDelayed ? at : 0)
    } else if (isDelayed) this.#scheduled.add(at, id)
    else this.fresh.push(0, id)
  }

  /** Resets `dueUntil` for a backoff that began at an unknown service time. Pending jobs stay pending. */
  #rewind(): void {
    const rows = this.returned.rows()
    this.returned = new JobOrder()
    for (const { id, value } of rows) this.returned.push(0, id, value <= this.dueUntil ? 0 : value)
    this.dueUntil = 0
  }

  /** Makes the jobs pending that are due at this time. */
  promote(time: number): void {
    if (this.#dueAt > time) return
    this.dueUntil = Math.max(this.dueUntil, time)
    this.#backingOff.takeUntil(time)
    this.fresh.append(this.#scheduled.takeUntil(time))
  }

  shiftPending(): QueuedJob | undefined {
    const isReturned = this.returned.size > this.#backingOff.size
    const id = isReturned ? this.returned.shift(this.dueUntil) : this.fresh.shift()
    if (id === undefined) return undefined
    const job = this.#takeQueued(id)
    return isReturned ? job : asFresh(job)
  }

  #takeQueued(id: number): QueuedJob {
    const job = this.#records.take(id, this.name)
    this.#queuedSizes.addJob(job, -1)
    this.ids?.move(job, 'queued', 'held')
    return job
  }

  /** Removes the pending and the delayed jobs. */
  clear(time: number): void {
    for (const order of [this.returned, this.fresh, this.#scheduled]) this.#records.discardJobs(order)
    this.returned = new JobOrder()
    this.fresh = new JobOrder()
    this.#scheduled = new JobOrder()
    this.#backingOff = new JobOrder()
    this.#records.sizes.add(this.#queuedSizes, -1)
    this.#queuedSizes = new QueueSizes()
    this.ids?.moveAll('queued', 'remembered', time)
  }

  addDead(job: QueuedJob): void {
    this.#records.put(job)
    this.#records.deadJobs++
    this.#deadSizes.addJob(job, 1)
    this.dead.add(0, job.id)
    this.ids?.move(job, 'held', 'dead')
  }

  takeDead(id: number): QueuedJob | undefined {
    if (!this.dead.delete(0, id)) return undefined
    const job = this.#records.take(id, this.name)
    this.#records.deadJobs--
    this.#deadSizes.addJob(job, -1)
    this.ids?.move(job, 'dead', 'held')
    return job
  }

  requeueAllDead(): void {
    this.#queuedSizes.add(this.#deadSizes, 1)
    this.fresh.append(this.#takeAllDead())
    this.ids?.moveAll('dead', 'queued')
  }

  removeAllDead(time: number): void {
    this.#records.sizes.add(this.#deadSizes, -1)
    this.#records.discardJobs(this.#takeAllDead())
    this.ids?.moveAll('dead', 'remembered', time)
  }

  #takeAllDead(): JobOrder {
    const { dead } = this
    this.#records.deadJobs -= dead.size
    this.dead = new JobOrder()
    this.#deadSizes = new QueueSizes()
    return dead
  }
}
