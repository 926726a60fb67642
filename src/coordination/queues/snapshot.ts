// The snapshot formats of job queues. Version 1 is written at feature level 1: a head, and the lists of pending jobs
// and of tickets. Version 2 adds the lists of delayed jobs, dead letters and remembered ids, and version 3 the losses
// and error details of each job. layout.ts has the records.

import { recordOf, U32, U53 } from '../../connection/codecs/codecs.js'
import { type FieldReader, FieldWriter } from '../../connection/codecs/fields.js'
import type { SnapshotInput } from '../../connection/codecs/snapshot-input.js'
import { type SnapshotView, STEP_BYTES } from '../../connection/codecs/snapshot-view.js'
import { type Encoding, eachOf, encodedView, stepsOf } from '../state-machine/steps.js'
import type { QueueContent } from './content.js'
import { type JobsView, ownJob } from './job-records.js'
import { JOB_HISTORY, JOB_OPTIONS, REMEMBERED_ID, SAVED_JOB, TICKET_HEAD, TIMED_JOB, UNTIMED_JOB } from './layout.js'
import type { JobRow } from './order.js'
import type { QueueSet } from './queue-set.js'
import { asFresh, type JobTicket, newJob, type QueuedJob } from './records.js'

export interface QueuesHead {
  readonly version: 1 | 2 | 3
  readonly lastId: number
  readonly clock: number
  /** The service time of the last command. */
  readonly time: number
}

const HEAD = recordOf({ version: U32, lastId: U53, clock: U53 })

/** For version 1, the queues must contain nothing that needs version 2. */
export function openQueuesSnapshot(set: QueueSet, head: QueuesHead): SnapshotView {
  const { jobs, snapshotBytes, detailsBytes } = set.records.sizes
  const historyBytes = head.version === 3 ? jobs * JOB_HISTORY.minBytes + detailsBytes : 0
  const bytes =
    head.version > 1
      ? U53.minBytes + 5 * U32.minBytes + snapshotBytes + historyBytes
      : 2 * U32.minBytes + snapshotBytes - jobs * JOB_OPTIONS.minBytes - set.tickets.size * U53.minBytes
  const view = set.records.openView()
  return encodedView(HEAD.minBytes + bytes, view, fields => encode(set, head, view, fields))
}

/** Encodes in one step. Version 1 omits what it cannot express, so its length is not known in advance. */
export function encodeQueues(set: QueueSet, head: QueuesHead): Uint8Array {
  const view = set.records.openView()
  const fields = new FieldWriter()
  for (const bytes of encode(set, head, view, fields)) if (bytes !== undefined) fields.raw(bytes)
  view.close()
  return fields.finish()
}

function* encode({ queues }: QueueSet, head: QueuesHead, view: JobsView, fields: FieldWriter): Encoding {
  const isTimed = head.version > 1
  const { heap } = view

  function* list(countOf: (queue: QueueContent) => number, write: (queue: QueueContent) => Encoding): Encoding {
    let count = 0
    yield* eachOf(queues.values(heap), queue => {
      count += countOf(heap.of(queue))
    })
    fields.u32(count)
    for (const queue of count > 0 ? queues.values(heap) : []) {
      if (countOf(heap.of(queue)) > 0) yield* write(heap.of(queue).copy())
      yield
    }
  }

  /** The value of a stored job is borrowed, so `read` is called again for each piece of a large one. */
  function* writeJob(read: () => QueuedJob): Encoding {
    const job = read()
    const { length } = job.value
    fields.u53(job.id)
    fields.text(job.queue)
    fields.u32(length)
    if (length <= STEP_BYTES) fields.raw(job.value)
    else for (let at = 0; at < length; at += STEP_BYTES) yield read().value.subarray(at, at + STEP_BYTES)
    fields.u32(job.grants)
    if (isTimed) JOB_OPTIONS.write(fields, job)
    if (head.version === 3) JOB_HISTORY.write(fields, job)
    yield
  }

  function* writeJobs(rows: Iterable<JobRow>, name: string): Encoding {
    for (const { id } of rows) yield* writeJob(() => view.job(id, name))
  }

  function* writePending({ name, returned, dueUntil, fresh }: QueueContent): Encoding {
    // Readers of version 1 expect the returned jobs in reverse order.
    for (const { id, value } of returned.reversed()) {
      if (value > dueUntil) yield
      else yield* writeJob(() => view.job(id, name))
    }
    for (const { id } of fresh.rows()) yield* writeJob(() => asFresh(view.job(id, name)))
  }

  function* writeTickets({ taken, waiting }: QueueContent): Encoding {
    for (const tickets of [taken, waiting]) {
      for (const ticket of tickets.values(heap)) {
        const { job, expiresAt } = heap.of(ticket)
        TICKET_HEAD.write(fields, heap.of(ticket))
        fields.u32(job === undefined ? 0 : 1)
        if (job !== undefined) yield* writeJob(() => job)
        if (isTimed) fields.u53(expiresAt)
        yield
      }
    }
  }

  function writeIds({ name, ids }: QueueContent): Encoding {
    return eachOf(ids!.remembered(), ({ id: jobId, rank }) => {
      const until = Math.min(rank, Number.MAX_SAFE_INTEGER)
      REMEMBERED_ID.write(fields, { queue: name, id: view.deduplicationId(jobId), jobId, until })
    })
  }

  HEAD.write(fields, head)
  if (isTimed) fields.u53(head.time)
  yield* list(queue => queue.pendingCount, writePending)
  yield* list(({ taken, waiting }) => taken.sizeIn(heap) + waiting.sizeIn(heap), writeTickets)
  if (!isTimed) return
  yield* list(
    queue => queue.delayedCount,
    queue => writeJobs(queue.delayed(), queue.name),
  )
  yield* list(
    ({ dead }) => dead.size,
    ({ dead, name }) => writeJobs(dead.rows(), name),
  )
  yield* list(({ ids }) => ids?.rememberedCount ?? 0, writeIds)
}

/** Fills an empty set. Throws a RangeError for a malformed snapshot. */
export function* decodeQueues(input: SnapshotInput, set: QueueSet): Generator<void, QueuesHead> {
  const { version, lastId, clock } = yield* input.one(HEAD.read)
  if (version !== 1 && version !== 2 && version !== 3)
    throw new RangeError(`the queue state has format version ${version}, not 3`)
  const isTimed = version > 1
  const time = isTimed ? yield* input.one(U53.read) : 0
  const readJob = { 1: readUntimedJob, 2: readTimedJob, 3: SAVED_JOB.read }[version]
  const readTicket = (fields: FieldReader): JobTicket =>
    Object.assign(TICKET_HEAD.read(fields), {
      job: fields.u32() === 0 ? undefined : readJob(fields),
      expiresAt: isTimed ? fields.u53() : 0,
    })
  const register = (job: QueuedJob): QueueContent => {
    const queue = set.change(job.queue)
    queue.register(job)
    return queue
  }
  yield* input.list(readJob, job => register(job).enqueue(job, false))
  yield* input.list(readTicket, ticket =>
    set.addTicket(ticket.job ? register(ownJob(ticket.job)) : set.change(ticket.queue), ticket),
  )
  if (isTimed) {
    yield* input.list(readJob, job => register(job).enqueue(job, true))
    yield* input.list(readJob, job => register(job).addDead(job))
    yield* input.list(REMEMBERED_ID.read, id => set.change(id.queue).remember(id))
  }
  yield* stepsOf(eachOf(set.queues.values(), queue => set.recount(queue)))
  return { version, lastId, clock, time }
}

function readTimedJob(fields: FieldReader): QueuedJob {
  return Object.assign(TIMED_JOB.read(fields), { losses: 0, lastErrorDetails: undefined })
}

function readUntimedJob(fields: FieldReader): QueuedJob {
  const { id, queue, value, grants } = UNTIMED_JOB.read(fields)
  return Object.assign(newJob(id, queue, value), { grants })
}
