// Queues of jobs as a state machine: which jobs wait, and who works on which. In: commands in their order, owners that
// have left. Out: answers, word of jobs that were given or taken back. A job stays until the program that has it says
// that it is done; otherwise it comes back, before all that are younger. Must not know: what the jobs are, clocks of
// this host.

import { checkRead, FieldReader, FieldWriter } from '../../codecs/fields.js'
import {
  expireTicketsCommand,
  type Owner,
  readExpired,
  readReturned,
  readTicket,
  returnTicketsCommand,
  TICKET_BYTES,
  TicketBook,
  type TimedTicket,
  ticketCommand,
  writeTicket,
} from '../state/tickets.js'
import { WaitQueue } from '../state/wait-queue.js'

export interface QueuedJob {
  /** Rises from job to job. */
  readonly id: number
  readonly queue: string
  readonly value: Uint8Array
  /** How often it was given to a program. */
  attempts: number
}

export interface TakeRequest {
  readonly number: number
  readonly queue: string
  /** It waits if there is no job. */
  readonly mayWait: boolean
  /** The process that asks. */
  readonly pid: number
  /** How long it may work on the job before that is given to another one; 0 for ever. */
  readonly ttlMs: number
  /** The time of day at the owner, in microseconds. */
  readonly clock: number
}

/** Of a program that waits for a job, or works on one. */
export interface JobTicket extends TimedTicket {
  readonly queue: string
  job: QueuedJob | undefined
}

export type QueueAnswer =
  | { readonly state: 'added'; readonly id: number }
  | { readonly state: 'given' | 'waiting' | 'empty' | 'done' | 'gone' }

export interface QueueOutput {
  given(ticket: JobTicket): void
  /** Its job is done or waits again, or it no longer waits for one. */
  ended(ticket: JobTicket): void
}

export interface QueueState {
  readonly name: string
  /** In their order. */
  readonly jobs: readonly QueuedJob[]
  readonly taken: readonly JobTicket[]
  /** Programs without a job. */
  readonly waiting: readonly JobTicket[]
}

interface Queue {
  readonly name: string
  /** Jobs that have come back, the oldest at the end. They are older than all that nobody has had. */
  readonly returned: QueuedJob[]
  fresh: WaitQueue<QueuedJob>
  readonly taken: Set<JobTicket>
  readonly waiting: WaitQueue<JobTicket>
}

const Command = { PUT: 1, TAKE: 2, DONE: 3, RETURN: 4, RENEW: 5, EXPIRE: 6, CLEAR: 7 } as const
const VERSION = 1
const JOB_LEAST_BYTES = 8 + 4 + 4 + 4
const TICKET_LEAST_BYTES = TICKET_BYTES + 4 + 4

export function putCommand(queue: string, value: Uint8Array, clock: number): Uint8Array {
  const fields = new FieldWriter()
  fields.u32(Command.PUT)
  fields.u53(clock)
  fields.text(queue)
  fields.raw(value)
  return fields.finish()
}

export function takeCommand(request: TakeRequest): Uint8Array {
  const fields = new FieldWriter()
  fields.u32(Command.TAKE)
  fields.u53(request.number)
  fields.text(request.queue)
  fields.u32(request.mayWait ? 1 : 0)
  fields.u32(request.pid)
  fields.u53(request.ttlMs)
  fields.u53(request.clock)
  return fields.finish()
}

/** By the owner: the job is done. */
export function doneCommand(number: number): Uint8Array {
  return ticketCommand(Command.DONE, number)
}

/** By the owner: the time to live begins again. */
export function renewJobCommand(number: number): Uint8Array {
  return ticketCommand(Command.RENEW, number)
}

/** By the owner: jobs wait again, and requests are given up. */
export function returnCommand(numbers: readonly number[], clock: number): Uint8Array {
  return returnTicketsCommand(Command.RETURN, numbers, clock)
}

/** By anyone: the time for these jobs has passed, if it has not begun again since. */
export function expireJobsCommand(tickets: readonly JobTicket[], clock: number): Uint8Array {
  return expireTicketsCommand(Command.EXPIRE, tickets, clock)
}

/** Deletes the jobs that wait. */
export function clearQueueCommand(queue: string): Uint8Array {
  const fields = new FieldWriter()
  fields.u32(Command.CLEAR)
  fields.text(queue)
  return fields.finish()
}

export class QueueTable {
  readonly #output: QueueOutput
  readonly #queues = new Map<string, Queue>()
  readonly #tickets = new TicketBook<JobTicket>()
  #lastId = 0
  /** The time of day, as the last command that knew it has told. */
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

  /** How many jobs there are in all queues, with those in work. */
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

  /** Throws for what is no command. All replicas do, so nothing changes. */
  apply(command: Uint8Array, owner: Owner): QueueAnswer {
    const fields = new FieldReader(command)
    const kind = fields.u32()
    switch (kind) {
      case Command.PUT:
        return this.#put(fields)
      case Command.TAKE:
        return this.#take(fields, owner)
      case Command.DONE:
      case Command.RENEW:
        return this.#finishOrRenew(kind, fields, owner)
      case Command.RETURN:
        return this.#return(readReturned(fields, this.#tickets, owner))
      case Command.EXPIRE:
        return this.#return(readExpired(fields, this.#tickets, ({ job }) => job !== undefined))
      case Command.CLEAR: {
        const queue = this.#queues.get(fields.text())
        checkRead(fields)
        if (queue === undefined) return { state: 'done' }
        queue.returned.length = 0
        queue.fresh = new WaitQueue()
        this.#settle(queue)
        return { state: 'done' }
      }
      default:
        throw new RangeError(`unknown command: ${kind}`)
    }
  }

  /** These owners have gone. Their jobs come back. */
  left(owners: readonly Owner[]): void {
    this.#giveBack(this.#tickets.of(owners))
  }

  #put(fields: FieldReader): QueueAnswer {
    const clock = fields.u53()
    const name = fields.text()
    // A copy: the command may be a part of something larger.
    const value = fields.rest().slice()
    checkRead(fields)
    this.#clock = clock
    // Ids follow the time of day, so that they rise even after all nodes have lost their memory.
    const id = Math.max(this.#lastId + 1, clock)
    this.#lastId = id
    const queue = this.#obtain(name)
    queue.fresh.add({ id, queue: name, value, attempts: 0 })
    this.#settle(queue)
    return { state: 'added', id }
  }

  #take(fields: FieldReader, owner: Owner): QueueAnswer {
    const number = fields.u53()
    const name = fields.text()
    const mayWait = fields.u32() !== 0
    const pid = fields.u32()
    const ttlMs = fields.u53()
    const clock = fields.u53()
    checkRead(fields)
    this.#clock = clock
    const known = this.find(owner, number)
    if (known !== undefined) return answerOf(known)
    const queue = this.#queues.get(name)
    const isEmpty = queue === undefined || queue.returned.length + queue.fresh.size === 0
    if (isEmpty && !mayWait) return { state: 'empty' }
    const ticket = { owner, number, queue: name, pid, ttlMs, job: undefined, since: clock, renewals: 0 }
    this.#tickets.add(ticket)
    const obtained = this.#obtain(name)
    obtained.waiting.add(ticket)
    this.#settle(obtained)
    return answerOf(ticket)
  }

  #finishOrRenew(kind: typeof Command.DONE | typeof Command.RENEW, fields: FieldReader, owner: Owner): QueueAnswer {
    const ticket = this.find(owner, fields.u53())
    checkRead(fields)
    if (ticket?.job === undefined) return { state: 'gone' }
    if (kind === Command.RENEW) {
      ticket.renewals++
      return { state: 'given' }
    }
    const queue = this.#queues.get(ticket.queue)!
    this.#end(queue, ticket)
    this.#settle(queue)
    return { state: 'done' }
  }

  #return({ clock, tickets }: { readonly clock: number; readonly tickets: readonly JobTicket[] }): QueueAnswer {
    this.#clock = clock
    this.#giveBack(tickets)
    return { state: 'done' }
  }

  /** All of them come back before anything is given: a program that leaves gets nothing more. */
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

  /** Jobs go to programs that wait, both in their order. */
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

  #obtain(name: string): Queue {
    const known = this.#queues.get(name)
    if (known !== undefined) return known
    const queue = emptyQueue(name)
    this.#queues.set(name, queue)
    return queue
  }

  snapshot(): Uint8Array {
    const fields = new FieldWriter()
    fields.u32(VERSION)
    fields.u53(this.#lastId)
    fields.u53(this.#clock)
    const queues = [...this.#queues.values()]
    fields.list(
      queues.flatMap(({ returned, fresh }) => [...returned, ...fresh]),
      job => writeJob(fields, job),
    )
    fields.list(
      queues.flatMap(({ taken, waiting }) => [...taken, ...waiting]),
      ticket => writeJobTicket(fields, ticket),
    )
    return fields.finish()
  }

  /** Replaces everything. Nobody is told of jobs: look for one's own tickets afterwards. */
  restore(snapshot: Uint8Array): void {
    const fields = new FieldReader(snapshot)
    const version = fields.u32()
    if (version !== VERSION) throw new RangeError(`the queues are of version ${version}, not ${VERSION}`)
    const lastId = fields.u53()
    const clock = fields.u53()
    const jobs = fields.list(JOB_LEAST_BYTES, () => readJob(fields))
    const tickets = fields.list(TICKET_LEAST_BYTES, () => readJobTicket(fields))
    checkRead(fields)
    this.#lastId = lastId
    this.#clock = clock
    this.#queues.clear()
    this.#tickets.clear()
    for (const job of jobs) {
      const queue = this.#obtain(job.queue)
      if (job.attempts === 0) queue.fresh.add(job)
      else queue.returned.push(job)
    }
    for (const ticket of tickets) {
      const { taken, waiting } = this.#obtain(ticket.queue)
      this.#tickets.add(ticket)
      if (ticket.job === undefined) waiting.add(ticket)
      else taken.add(ticket)
    }
  }
}

function emptyQueue(name: string): Queue {
  return { name, returned: [], fresh: new WaitQueue(), taken: new Set(), waiting: new WaitQueue() }
}

/** The oldest is at the end. */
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

function writeJob(fields: FieldWriter, { id, queue, value, attempts }: QueuedJob): void {
  fields.u53(id)
  fields.text(queue)
  fields.bytes(value)
  fields.u32(attempts)
}

function readJob(fields: FieldReader): QueuedJob {
  return { id: fields.u53(), queue: fields.text(), value: fields.bytes().slice(), attempts: fields.u32() }
}

function writeJobTicket(fields: FieldWriter, ticket: JobTicket): void {
  writeTicket(fields, ticket)
  fields.text(ticket.queue)
  fields.u32(ticket.job === undefined ? 0 : 1)
  if (ticket.job !== undefined) writeJob(fields, ticket.job)
}

function readJobTicket(fields: FieldReader): JobTicket {
  const ticket = readTicket(fields)
  return { ...ticket, queue: fields.text(), job: fields.u32() === 0 ? undefined : readJob(fields) }
}
