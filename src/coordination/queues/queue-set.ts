// All job queues with their tickets and records, and listings of them. A restore replaces this object as a whole.
// A listing shows the state at its first step.

import { TicketBook } from '../claims/tickets.js'
import { ViewedMap } from '../state-machine/heap-views.js'
import { type Background, collect, eachOf, type Work } from '../state-machine/steps.js'
import { QueueContent } from './content.js'
import { JobRecords, type JobsView, ownJob } from './job-records.js'
import { asFresh, type JobCounts, type JobTicket, jobTicketBytes, type QueuedJob, queueBytes } from './records.js'

/** Copying this many bytes counts as one item of work. */
const ITEM_COPY_BYTES = 4096

/** Converts the items of each list. The arguments are valid only during the call. */
export interface QueueDescriber {
  /** Pending jobs come in delivery order, delayed ones earliest first, and dead letters by id. */
  jobs(job: QueuedJob): unknown
  delayed(job: QueuedJob): unknown
  dead(job: QueuedJob): unknown
  taken(ticket: JobTicket): unknown
  waiting(ticket: JobTicket): unknown
}

export type QueueLists<Describer extends QueueDescriber> = {
  readonly [List in keyof QueueDescriber]: readonly ReturnType<Describer[List]>[]
}

export interface QueueHeading {
  readonly name: string
  /** The number of deduplication ids whose jobs are done or deleted. Absent if there are none. */
  readonly deduplicationIds?: number
  /** Present if the lists were limited. */
  readonly counts?: JobCounts
}

export class QueueSet {
  readonly records: JobRecords
  readonly queues: ViewedMap<string, QueueContent>
  readonly tickets = new TicketBook<JobTicket>()
  overheadBytes = 0
  ticketBytes = 0

  constructor(background: Background) {
    this.records = new JobRecords(background)
    this.queues = new ViewedMap(this.records.views)
  }

  /** Returns the queue for a change, and creates it if necessary. */
  change(name: string): QueueContent {
    const known = this.queues.get(name)
    if (known !== undefined) return this.records.views.change(known)
    const queue = new QueueContent(name, this.records)
    this.queues.set(name, queue)
    return queue
  }

  /** Call it after each change. The count depends only on what a snapshot has, and waiting workers add nothing. */
  recount(queue: QueueContent): void {
    const hasIds = queue.ids?.isEmpty === false
    const jobs = queue.pendingCount + queue.delayedCount + queue.dead.size + queue.taken.size
    const bytes = hasIds || jobs > 0 ? queueBytes(queue.name, hasIds) : 0
    this.overheadBytes += bytes - queue.overheadBytes
    queue.overheadBytes = bytes
  }

  addTicket(queue: QueueContent, ticket: JobTicket): void {
    this.tickets.add(ticket)
    this.ticketBytes += jobTicketBytes(queue.name.length)
    this.records.sizes.addTicket(ticket, 1)
    if (ticket.job === undefined) queue.waiting.add(ticket)
    else queue.taken.add(ticket)
  }

  deleteTicket(queue: QueueContent, ticket: JobTicket): void {
    this.tickets.delete(ticket)
    this.ticketBytes -= jobTicketBytes(queue.name.length)
    this.records.sizes.addTicket(ticket, -1)
    if (!queue.taken.delete(ticket)) queue.waiting.delete(ticket)
  }

  /** Delayed jobs that are due at `time` are listed as pending. */
  list<Describer extends QueueDescriber>(
    name: string,
    time: number,
    describer: Describer,
  ): Work<QueueLists<Describer>> {
    return this.#read(view => listsOf(this.#copyOf(name), view, time, describer))
  }

  /** Like `list`, for all queues that have workers or take space. `limit` bounds pending, delayed and dead jobs. */
  listAll<Describer extends QueueDescriber>(
    time: number,
    describer: Describer,
    limit?: number,
  ): Work<(QueueLists<Describer> & QueueHeading)[]> {
    const { queues } = this
    return this.#read(function* (view) {
      const all: (QueueLists<Describer> & QueueHeading)[] = []
      for (const queue of queues.values(view.heap)) {
        const copy = view.heap.of(queue).copy()
        const deduplicationIds = copy.ids?.rememberedCount ?? 0
        const heading = { name: queue.name, ...(limit !== undefined && { counts: copy.countsAt(time) }) }
        const lists = yield* listsOf(copy, view, time, describer, limit)
        if (deduplicationIds > 0) all.push({ ...heading, deduplicationIds, ...lists })
        else if (Object.values(lists).some(({ length }) => length > 0)) all.push({ ...heading, ...lists })
        yield
      }
      return all
    })
  }

  /** A queue's dead letters with ids above `after`, ordered by id. */
  *deadLetters(name: string, after = 0, limit = Number.POSITIVE_INFINITY): Work<QueuedJob[]> {
    const { dead } = this.#copyOf(name)
    dead.takeUntil(0, after)
    return yield* this.#read(function* (view) {
      const jobs: QueuedJob[] = []
      for (const { id } of dead.rows()) {
        if (jobs.length >= limit) break
        const job = ownJob(view.job(id, name))
        jobs.push(job)
        for (let bytes = 0; bytes <= job.value.length; bytes += ITEM_COPY_BYTES) yield
      }
      return jobs
    })
  }

  #copyOf(name: string): QueueContent {
    return new QueueContent(name, this.records, this.queues.get(name))
  }

  *#read<Result>(read: (view: JobsView) => Work<Result>): Work<Result> {
    const view = this.records.openView()
    try {
      return yield* read(view)
    } finally {
      view.close()
    }
  }
}

function* listsOf<Describer extends QueueDescriber>(
  copy: QueueContent,
  { heap, job }: JobsView,
  time: number,
  describer: Describer,
  limit = Number.POSITIVE_INFINITY,
): Work<QueueLists<Describer>> {
  const { name } = copy
  const jobs: unknown[] = []
  copy.promote(time)
  for (const { id, value } of copy.returned.rows()) {
    if (jobs.length >= limit) break
    if (value <= copy.dueUntil) jobs.push(describer.jobs(job(id, name)))
    yield
  }
  yield* eachOf(first(limit - jobs.length, copy.fresh.rows()), ({ id }) =>
    jobs.push(describer.jobs(asFresh(job(id, name)))),
  )
  const lists: QueueLists<QueueDescriber> = {
    jobs,
    delayed: yield* collect(first(limit, copy.delayed()), ({ id }) => describer.delayed(job(id, name))),
    taken: yield* collect(copy.taken.values(heap), ticket => describer.taken(heap.of(ticket))),
    dead: yield* collect(first(limit, copy.dead.rows()), ({ id }) => describer.dead(job(id, name))),
    waiting: yield* collect(copy.waiting.values(heap), ticket => describer.waiting(heap.of(ticket))),
  }
  return lists as QueueLists<Describer>
}

function* first<Item>(count: number, items: Iterable<Item>): Generator<Item> {
  let left = count
  for (const item of items) {
    if (left-- <= 0) return
    yield item
  }
}
