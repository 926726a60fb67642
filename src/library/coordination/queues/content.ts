// The content of one job queue, and the order in which its jobs are delivered. state.ts moves jobs between these
// collections, and snapshot.ts encodes them.

import { WaitQueue } from '../state/wait-queue.js'
import { MinHeap } from './heap.js'
import type { JobTicket, QueuedJob, RememberedId } from './records.js'

/** Expired deduplication ids of an idle queue are forgotten together, at multiples of this time. */
const FORGET_MICROS = 10_000_000

export class QueueContent {
  readonly name: string
  /** Pending jobs that have been granted before. They are delivered first, oldest first. */
  readonly #returned = new MinHeap<QueuedJob>((a, b) => a.id - b.id)
  /** The other pending jobs, in the order in which they became available. */
  #fresh = new WaitQueue<QueuedJob>()
  readonly delayed = new MinHeap<QueuedJob>((a, b) => a.at - b.at || a.id - b.id)
  /** The dead letters, by job id. */
  readonly dead = new Map<number, QueuedJob>()
  readonly taken = new Set<JobTicket>()
  readonly waiting = new WaitQueue<JobTicket>()
  /** The job id for each deduplication id, whether the job exists or is only remembered. */
  readonly jobIds = new Map<string, number>()
  readonly remembered = new MinHeap<RememberedId>((a, b) => a.until - b.until || a.jobId - b.jobId)

  constructor(name: string) {
    this.name = name
  }

  get hasPending(): boolean {
    return this.#returned.size + this.#fresh.size > 0
  }

  /** The number of jobs that are pending, delayed or in progress. */
  get unfinished(): number {
    return this.#returned.size + this.#fresh.size + this.delayed.size + this.taken.size
  }

  /** True if the queue holds nothing except remembered deduplication ids. */
  get isIdle(): boolean {
    return this.unfinished + this.dead.size + this.waiting.size === 0
  }

  /**
   * The service time at which the queue needs a `wake` command, or 0. Without a waiting worker, a job that is due can
   * stay delayed until the next `put` or `take`.
   */
  get wakeAt(): number {
    const dueAt = this.waiting.size === 0 ? undefined : this.delayed.first?.at
    const until = this.remembered.first?.until
    if (until === undefined) return dueAt ?? 0
    return Math.min(dueAt ?? Number.POSITIVE_INFINITY, Math.ceil(until / FORGET_MICROS) * FORGET_MICROS)
  }

  /** Returns the pending jobs in delivery order. */
  pending(): QueuedJob[] {
    return [...this.#returned.sorted(), ...this.#fresh]
  }

  deadLetters(): QueuedJob[] {
    return [...this.dead.values()].sort((a, b) => a.id - b.id)
  }

  addPending(job: QueuedJob): void {
    if (job.grants === 0) this.#fresh.add(job)
    else this.#returned.add(job)
  }

  shiftPending(): QueuedJob | undefined {
    const returned = this.#returned.shift()
    if (returned !== undefined) return returned
    for (const job of this.#fresh) {
      this.#fresh.delete(job)
      return job
    }
    return undefined
  }

  /** Removes the pending and the delayed jobs, and returns them. */
  drain(): readonly QueuedJob[] {
    const jobs = [...this.#returned.drain(), ...this.#fresh, ...this.delayed.drain()]
    this.#fresh = new WaitQueue()
    return jobs
  }
}
