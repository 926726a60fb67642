// The replicated state machine of job queues: pending jobs, waiting workers and jobs in progress. Inputs are commands
// in log order and departed owners; outputs are results, deliveries and ended deliveries. Delivery is at-least-once: a
// job stays until its worker acknowledges it, and is otherwise requeued ahead of all newer jobs. Jobs are opaque bytes,
// and the state machine reads no local clock.

import {
  BYTES,
  type Decoded,
  decodeWith,
  encodeWith,
  FLAG,
  listOf,
  optional,
  REST,
  recordOf,
  TEXT,
  U32,
  U53,
  unknownCommand,
  variantOf,
  versioned,
} from '../../codecs/codecs.js'
import { ITEM_BYTES, utf8Length } from '../state/size-limit.js'
import {
  EXPIRED_TICKETS,
  findExpired,
  ONE_TICKET,
  type Owner,
  RELEASED_TICKETS,
  TIMED_TICKET_FIELDS,
  TicketBook,
  type TimedTicket,
} from '../state/tickets.js'
import { WaitQueue } from '../state/wait-queue.js'

export interface QueuedJob {
  /** Strictly increasing. */
  readonly id: number
  readonly queue: string
  readonly value: Uint8Array
  /** The number of deliveries so far. */
  attempts: number
}

export interface TakeRequest {
  readonly number: number
  readonly queue: string
  /** True to wait if the queue is empty. */
  readonly mayWait: boolean
  /** The requesting process. */
  readonly pid: number
  /** How long the worker may hold the job before it is redelivered; 0 means no limit. */
  readonly ttlMs: number
  /** The owner's wall-clock time in microseconds. */
  readonly clock: number
}

/** A worker's request for a job. `job` is undefined while it waits. */
export interface JobTicket extends TimedTicket {
  readonly queue: string
  job: QueuedJob | undefined
}

export type QueueAnswer =
  | { readonly state: 'added'; readonly id: number }
  | { readonly state: 'given' | 'waiting' | 'empty' | 'done' | 'gone' }

export interface QueueOutput {
  given(ticket: JobTicket): void
  /** The job was acknowledged or requeued, or the request was cancelled. */
  ended(ticket: JobTicket): void
}

export interface QueueState {
  readonly name: string
  /** Pending jobs in delivery order. */
  readonly jobs: readonly QueuedJob[]
  readonly taken: readonly JobTicket[]
  /** Workers that wait for a job. */
  readonly waiting: readonly JobTicket[]
}

interface Queue {
  readonly name: string
  /** Requeued jobs, oldest last. All are older than the jobs in `fresh`, which have never been delivered. */
  readonly returned: QueuedJob[]
  fresh: WaitQueue<QueuedJob>
  readonly taken: Set<JobTicket>
  readonly waiting: WaitQueue<JobTicket>
}

const PUT = recordOf({ clock: U53, queue: TEXT, value: REST })
const COMMAND = variantOf(
  {
    put: [1, PUT],
    take: [2, recordOf({ number: U53, queue: TEXT, mayWait: FLAG, pid: U32, ttlMs: U53, clock: U53 })],
    done: [3, ONE_TICKET],
    return: [4, RELEASED_TICKETS],
    renew: [5, ONE_TICKET],
    expire: [6, EXPIRED_TICKETS],
    clear: [7, recordOf({ queue: TEXT })],
  },
  unknownCommand,
)

const JOB = recordOf({ id: U53, queue: TEXT, value: BYTES, attempts: U32 })
const TICKET = recordOf({ ...TIMED_TICKET_FIELDS, queue: TEXT, job: optional(JOB) })
const SNAPSHOT = versioned(
  1,
  'the queues',
  recordOf({ lastId: U53, clock: U53, jobs: listOf(JOB), tickets: listOf(TICKET) }),
)

export function putCommand(queue: string, value: Uint8Array, clock: number): Uint8Array {
  return encodeWith(COMMAND, { kind: 'put', clock, queue, value })
}

export function takeCommand({ number, queue, mayWait, pid, ttlMs, clock }: TakeRequest): Uint8Array {
  return encodeWith(COMMAND, { kind: 'take', number, queue, mayWait, pid, ttlMs, clock })
}

/** Sent by the owner. Acknowledges the job. */
export function doneCommand(number: number): Uint8Array {
  return encodeWith(COMMAND, { kind: 'done', number })
}

/** Sent by the owner. Restarts the TTL. */
export function renewJobCommand(number: number): Uint8Array {
  return encodeWith(COMMAND, { kind: 'renew', number })
}

/** Sent by the owner. Requeues jobs and cancels waiting requests. */
export function returnCommand(numbers: readonly number[], clock: number): Uint8Array {
  return encodeWith(COMMAND, { kind: 'return', clock, numbers })
}

/** Sent by any replica. Requeues jobs whose TTL has elapsed, unless they have been renewed since. */
export function expireJobsCommand(tickets: readonly JobTicket[], clock: number): Uint8Array {
  return encodeWith(COMMAND, { kind: 'expire', clock, tickets })
}

/** Deletes the pending jobs. Jobs in progress are not affected. */
export function clearQueueCommand(queue: string): Uint8Array {
  return encodeWith(COMMAND, { kind: 'clear', queue })
}

export class QueueTable {
  readonly isBookkeeping = COMMAND.hasKind('take', 'return', 'renew', 'expire')
  readonly stored = { bytes: 0, growthOf }
  readonly #output: QueueOutput
  readonly #queues = new Map<string, Queue>()
  readonly #tickets = new TicketBook<JobTicket>()
  #lastId = 0
  /** The wall-clock time of the last command that carried one. */
  #clock = 0

  constructor(output: QueueOutput) {
    this.#output = output
  }

  get names(): readonly string[] {
    return [...this.#queues.keys()]
  }

  state(name: string): QueueState {
    const { returned, fresh, taken, waiting } = this.#queues.get(name) ?? emptyQueue(name)
    return { name, jobs: [...returned.toReversed(), ...fresh], taken: [...taken], waiting: [...waiting] }
  }

  /** The number of jobs in all queues, including those in progress. */
  get jobs(): number {
    let jobs = 0
    for (const { returned, fresh, taken } of this.#queues.values()) jobs += returned.length + fresh.size + taken.size
    return jobs
  }

  find(owner: Owner, number: number): JobTicket | undefined {
    return this.#tickets.find(owner, number)
  }

  *held(): Generator<JobTicket> {
    for (const { taken } of this.#queues.values()) yield* taken
  }

  /** Throws a RangeError for a malformed command, on every replica alike and without changing the state. */
  apply(bytes: Uint8Array, owner: Owner): QueueAnswer {
    const command = decodeWith(COMMAND, bytes)
    switch (command.kind) {
      case 'put':
        return this.#put(command)
      case 'take':
        return this.#take(command, owner)
      case 'done':
        return this.#acknowledge(this.find(owner, command.number))
      case 'return':
        this.#clock = command.clock
        this.#giveBack(this.#tickets.findAll(owner, command.numbers))
        return { state: 'done' }
      case 'renew':
        return renew(this.find(owner, command.number))
      case 'expire':
        this.#clock = command.clock
        this.#giveBack(findExpired(this.#tickets, command).filter(({ job }) => job !== undefined))
        return { state: 'done' }
      case 'clear':
        return this.#clear(command.queue)
    }
  }

  /** Requeues the jobs, and cancels the requests, of owners that have left. */
  left(owners: readonly Owner[]): void {
    // rule: requeue-jobs-of-departed
    this.#giveBack(this.#tickets.of(owners))
  }

  prepareRestore(floorMicros: number): void {
    // rule: restore-requeues-jobs
    this.left(this.#tickets.owners)
    // rule: restore-raises-job-ids
    this.#lastId = Math.max(this.#lastId, floorMicros)
  }

  #put({ clock, queue: name, value }: Decoded<typeof PUT>): QueueAnswer {
    this.#clock = clock
    // Ids follow the wall clock, so they keep increasing even after all nodes have lost their state.
    // rule: increasing-job-id
    const id = Math.max(this.#lastId + 1, clock)
    this.#lastId = id
    const queue = this.#getOrCreate(name)
    // Copy the value: the command may be a view of a larger buffer.
    const job = { id, queue: name, value: value.slice(), attempts: 0 }
    queue.fresh.add(job)
    this.stored.bytes += sizeOf(job)
    this.#settle(queue)
    return { state: 'added', id }
  }

  #take({ number, queue: name, mayWait, pid, ttlMs, clock }: TakeRequest, owner: Owner): QueueAnswer {
    this.#clock = clock
    const known = this.find(owner, number)
    if (known !== undefined) return answerOf(known)
    const queue = this.#queues.get(name)
    const isEmpty = queue === undefined || queue.returned.length + queue.fresh.size === 0
    if (isEmpty && !mayWait) return { state: 'empty' }
    const ticket = { owner, number, queue: name, pid, ttlMs, job: undefined, since: clock, renewals: 0 }
    this.#tickets.add(ticket)
    const target = this.#getOrCreate(name)
    target.waiting.add(ticket)
    this.#settle(target)
    return answerOf(ticket)
  }

  #acknowledge(ticket: JobTicket | undefined): QueueAnswer {
    if (ticket?.job === undefined) return { state: 'gone' }
    const queue = this.#queues.get(ticket.queue)!
    this.stored.bytes -= sizeOf(ticket.job)
    // rule: remove-acknowledged-job
    this.#end(queue, ticket)
    this.#settle(queue)
    return { state: 'done' }
  }

  #clear(name: string): QueueAnswer {
    const queue = this.#queues.get(name)
    if (queue === undefined) return { state: 'done' }
    for (const job of [...queue.returned, ...queue.fresh]) this.stored.bytes -= sizeOf(job)
    queue.returned.length = 0
    queue.fresh = new WaitQueue()
    this.#settle(queue)
    return { state: 'done' }
  }

  /** Requeues all jobs before delivering any, so that a departing worker receives no new job. */
  #giveBack(tickets: readonly JobTicket[]): void {
    const queues = new Set<Queue>()
    for (const ticket of tickets) {
      const queue = this.#queues.get(ticket.queue)!
      this.#end(queue, ticket)
      queues.add(queue)
    }
    const jobs = tickets.flatMap(({ job }) => job ?? [])
    for (const job of jobs.sort((a, b) => b.id - a.id)) insertByAge(this.#queues.get(job.queue)!.returned, job)
    for (const queue of queues) this.#settle(queue)
  }

  #end(queue: Queue, ticket: JobTicket): void {
    queue.waiting.delete(ticket)
    queue.taken.delete(ticket)
    this.#tickets.delete(ticket)
    this.#output.ended(ticket)
  }

  /** Delivers pending jobs to waiting workers, both in FIFO order, and deletes the queue if it is unused. */
  #settle(queue: Queue): void {
    for (const ticket of queue.waiting) {
      const job = takeFirst(queue)
      if (job === undefined) break
      job.attempts++
      ticket.job = job
      ticket.since = this.#clock
      queue.waiting.delete(ticket)
      queue.taken.add(ticket)
      this.#output.given(ticket)
    }
    const { name, returned, fresh, taken, waiting } = queue
    if (returned.length + fresh.size + taken.size + waiting.size === 0) this.#queues.delete(name)
  }

  #getOrCreate(name: string): Queue {
    const known = this.#queues.get(name)
    if (known !== undefined) return known
    const queue = emptyQueue(name)
    this.#queues.set(name, queue)
    return queue
  }

  snapshot(): Uint8Array {
    const queues = [...this.#queues.values()]
    return encodeWith(SNAPSHOT, {
      lastId: this.#lastId,
      clock: this.#clock,
      jobs: queues.flatMap(({ returned, fresh }) => [...returned, ...fresh]),
      tickets: queues.flatMap(({ taken, waiting }) => [...taken, ...waiting]),
    })
  }

  /** Replaces the whole state without reporting deliveries: the caller must look up its own tickets afterwards. */
  restore(snapshot: Uint8Array): void {
    const { lastId, clock, jobs, tickets } = decodeWith(SNAPSHOT, snapshot)
    this.#lastId = lastId
    this.#clock = clock
    this.#queues.clear()
    this.#tickets.clear()
    this.stored.bytes = 0
    for (const job of jobs) {
      this.stored.bytes += sizeOf(job)
      const queue = this.#getOrCreate(job.queue)
      if (job.attempts === 0) queue.fresh.add(job)
      else queue.returned.push(job)
    }
    for (const ticket of tickets) {
      const { taken, waiting } = this.#getOrCreate(ticket.queue)
      this.#tickets.add(ticket)
      if (ticket.job === undefined) waiting.add(ticket)
      else {
        taken.add(ticket)
        this.stored.bytes += sizeOf(ticket.job)
      }
    }
  }
}

function sizeOf({ queue, value }: Pick<QueuedJob, 'queue' | 'value'>): number {
  return ITEM_BYTES + utf8Length(queue) + value.length
}

function growthOf(bytes: Uint8Array): number {
  const command = decodeWith(COMMAND, bytes)
  return command.kind === 'put' ? sizeOf(command) : 0
}

function emptyQueue(name: string): Queue {
  return { name, returned: [], fresh: new WaitQueue(), taken: new Set(), waiting: new WaitQueue() }
}

/** Keeps `jobs` sorted with the oldest last. */
function insertByAge(jobs: QueuedJob[], job: QueuedJob): void {
  let low = 0
  let high = jobs.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (jobs[middle]!.id > job.id) low = middle + 1
    else high = middle
  }
  jobs.splice(low, 0, job)
}

function takeFirst(queue: Queue): QueuedJob | undefined {
  const returned = queue.returned.pop()
  if (returned !== undefined) return returned
  for (const job of queue.fresh) {
    queue.fresh.delete(job)
    return job
  }
  return undefined
}

function answerOf({ job }: JobTicket): QueueAnswer {
  return { state: job === undefined ? 'waiting' : 'given' }
}

function renew(ticket: JobTicket | undefined): QueueAnswer {
  if (ticket?.job === undefined) return { state: 'gone' }
  ticket.renewals++
  return { state: 'given' }
}
