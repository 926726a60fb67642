// The replicated state machine of job queues. Inputs are commands in log order, the service time and departed owners;
// outputs are results, deliveries, ended deliveries and the times at which a queue needs a `wake` command. Delivery is
// at-least-once: a job stays until its worker acknowledges it. Otherwise it is requeued ahead of all newer jobs, at
// once or after a backoff, or becomes a dead letter. Jobs are opaque bytes, and the state machine reads no local clock.

import { decodeWith } from '../../codecs/codecs.js'
import { isBaseLevel } from '../../replication/consensus/features.js'
import type { LegacyView } from '../state/connections.js'
import { STATE_BYTES_MAX, utf8Length } from '../state/size-limit.js'
import { findExpired, type Owner, type Stake, TicketBook } from '../state/tickets.js'
import {
  type AddJobRequest,
  type JobCommand,
  putCommand,
  QUEUE_COMMAND,
  returnCommand,
  type TakeRequest,
  UNTIMED_QUEUE_COMMAND,
} from './commands.js'
import { QueueContent } from './content.js'
import {
  type DeliveryEnd,
  deliveryEnd,
  type JobTicket,
  jobBytes,
  MICROS_PER_MS,
  newJob,
  PUT_BACK,
  type QueuedJob,
  rememberedIdBytes,
  retryDelayMs,
} from './records.js'
import { decodeQueues, encodeQueues } from './snapshot.js'

export type QueueAnswer =
  | { readonly state: 'added' | 'duplicate'; readonly id: number }
  | { readonly state: 'changed'; readonly count: number }
  | { readonly state: 'given' | 'waiting' | 'empty' | 'done' | 'gone' }

export interface QueueOutput {
  given(ticket: JobTicket): void
  /** The ticket was added, or its time to live was restarted. */
  updated?(ticket: JobTicket): void
  /** The job was acknowledged, requeued or made a dead letter, or the request was cancelled. */
  ended(ticket: JobTicket): void
  /** The queue's `wakeAt` or its waiting workers may have changed. */
  settled?(queue: QueueContent): void
}

export interface QueueState {
  readonly name: string
  /** Pending jobs in delivery order. */
  readonly jobs: readonly QueuedJob[]
  /** The delayed jobs, earliest first. Some may already be due. */
  readonly delayed: readonly QueuedJob[]
  readonly dead: readonly QueuedJob[]
  readonly taken: readonly JobTicket[]
  /** Workers that wait for a job. */
  readonly waiting: readonly JobTicket[]
}

const TIMED_OUT = deliveryEnd('abandoned', 'the worker held the job for longer than its ttlMs')
export const DEPARTED = deliveryEnd('crashed', 'the worker exited or lost its connection to the cluster')

export class QueueTable {
  readonly isBookkeeping = QUEUE_COMMAND.hasKind('take', 'return', 'renew', 'expire', 'end', 'wake')
  readonly stored = { bytes: 0, growthOf: (bytes: Uint8Array): number => this.#growthOf(this.#decode(bytes)) }
  /** The copies of older clients have only the pending jobs and the tickets, and count every grant as an attempt. */
  readonly legacy: LegacyView = { snapshot: () => this.#encode(false), effect: () => this.#oldEffect() }
  readonly #output: QueueOutput
  readonly #queues = new Map<string, QueueContent>()
  readonly #tickets = new TicketBook<JobTicket>()
  #lastId = 0
  /** The wall-clock time of the last command that carried one. */
  #clock = 0
  #isTimed = false
  /** True if the state was restored from a version 2 snapshot. It then keeps that format at any feature level. */
  #wasTimed = false
  /** The service time; 0 while it is unknown. */
  #time = 0
  /** The service time of the last command. It stands in for `#time` when owners leave at an unknown time. */
  #lastTime = 0
  /** The last command, kept to translate it for older clients. Cleared when owners leave. */
  #last: { readonly command: JobCommand; readonly owner: Owner } | undefined
  /** How the last call changed the pending jobs. `other` means that the commands of older clients cannot express it. */
  #change: 'none' | 'appended' | 'other' = 'none'

  constructor(output: QueueOutput) {
    this.#output = output
  }

  featureLevelChanged(level: number): void {
    this.#isTimed = !isBaseLevel(level)
  }

  advance(timeMicros: number): void {
    this.#time = timeMicros
  }

  get names(): readonly string[] {
    return [...this.queues()].filter(queue => !queue.isIdle).map(({ name }) => name)
  }

  queues(): Iterable<QueueContent> {
    return this.#queues.values()
  }

  state(name: string): QueueState {
    const queue = this.#queues.get(name) ?? new QueueContent(name)
    const [jobs, delayed, dead] = [queue.pending(), queue.delayed.sorted(), queue.deadLetters()]
    return { name, jobs, delayed, dead, taken: [...queue.taken], waiting: [...queue.waiting] }
  }

  /** Returns a queue's dead letters, ordered by id. */
  deadLetters(name: string): readonly QueuedJob[] {
    return this.#queues.get(name)?.deadLetters() ?? []
  }

  /** The number of jobs in all queues, including those that are delayed or in progress, but no dead letters. */
  get jobs(): number {
    let jobs = 0
    for (const { unfinished } of this.queues()) jobs += unfinished
    return jobs
  }

  /** The number of dead letters in all queues. */
  get deadJobs(): number {
    let jobs = 0
    for (const { dead } of this.queues()) jobs += dead.size
    return jobs
  }

  find(owner: Owner, number: number): JobTicket | undefined {
    return this.#tickets.find(owner, number)
  }

  *held(): Generator<JobTicket> {
    for (const { taken } of this.queues()) yield* taken
  }

  ticketsOf(owner: Owner): readonly JobTicket[] {
    return this.#tickets.of([owner])
  }

  stakeOf(owner: Owner): Stake {
    return this.#tickets.stakeOf(owner, ({ job }) => job !== undefined)
  }

  /** Cancels the requests that still wait, so that other workers get the jobs. The owner repeats them later. */
  commandAtAbsence(owner: Owner): Uint8Array | undefined {
    const numbers = this.#tickets.of([owner]).flatMap(({ job, number }) => (job === undefined ? number : []))
    return numbers.length === 0 ? undefined : returnCommand(numbers, this.#clock)
  }

  /** Throws a RangeError for a malformed command, on every replica alike and without changing the state. */
  apply(bytes: Uint8Array, owner: Owner): QueueAnswer {
    this.#last = undefined
    this.#change = 'none'
    const command = this.#decode(bytes)
    this.#last = { command, owner }
    this.#lastTime = this.#time
    if ('clock' in command) this.#clock = command.clock
    switch (command.kind) {
      case 'put':
        return this.#put(this.#getOrCreate(command.queue), command)
      case 'add':
        return this.#add(command)
      case 'take':
        return this.#take(command, owner)
      case 'done':
        return this.#acknowledge(this.find(owner, command.number))
      case 'renew':
        return this.#renew(this.find(owner, command.number))
      case 'return':
        return this.#endAll(this.#tickets.findAll(owner, command.numbers), () => PUT_BACK)
      case 'end': {
        const ends = new Map(command.ends.map(end => [end.number, end]))
        return this.#endAll(this.#tickets.findAll(owner, [...ends.keys()]), ({ number }) => ends.get(number)!)
      }
      case 'expire': {
        const granted = findExpired(this.#tickets, command).filter(({ job }) => job !== undefined)
        return this.#endAll(granted, () => TIMED_OUT)
      }
      case 'wake':
        for (const name of command.queues) this.#settle(this.#upToDate(name))
        return { state: 'done' }
      case 'clear':
        return this.#clear(this.#getOrCreate(command.queue))
      case 'requeueDead':
        return this.#changeDead(command, (queue, job) => this.#revive(queue, job))
      case 'removeDead':
        return this.#changeDead(command, (queue, job) => this.#remove(queue, job))
    }
  }

  /** Ends the deliveries, and cancels the requests, of owners that have left. */
  left(owners: readonly Owner[]): void {
    this.#last = undefined
    this.#change = 'none'
    // rule: requeue-jobs-of-departed
    this.#endAll(this.#tickets.of(owners), () => DEPARTED)
  }

  prepareRestore(floorMicros: number): void {
    // rule: restore-requeues-jobs
    this.left(this.#tickets.owners)
    // rule: restore-raises-job-ids
    this.#lastId = Math.max(this.#lastId, floorMicros)
  }

  #decode(bytes: Uint8Array): JobCommand {
    // rule: job-options-begin-at-switch
    if (this.#isTimed) return decodeWith(QUEUE_COMMAND, bytes)
    return decodeWith(UNTIMED_QUEUE_COMMAND, bytes)
  }

  #growthOf(command: JobCommand): number {
    if (command.kind === 'put') return jobBytes(command)
    if (command.kind !== 'add') return 0
    const { queue, deduplication } = command
    const content = this.#queues.get(queue)
    // If the id has expired, the command will add a job after all.
    const mayHaveExpired = (content?.remembered.first?.until ?? Number.POSITIVE_INFINITY) <= this.#time
    const isDuplicate = deduplication !== undefined && content?.jobIds.has(deduplication.id) && !mayHaveExpired
    return isDuplicate ? 0 : jobBytes(command)
  }

  #add(request: AddJobRequest): QueueAnswer {
    const queue = this.#upToDate(request.queue)
    const id = request.deduplication && queue.jobIds.get(request.deduplication.id)
    // rule: duplicate-put-adds-nothing
    if (id === undefined) return this.#put(queue, request)
    this.#settle(queue)
    return { state: 'duplicate', id }
  }

  #put(queue: QueueContent, request: Pick<AddJobRequest, 'clock' | 'value'> & Partial<AddJobRequest>): QueueAnswer {
    const { clock, value, delayMs = 0, retry, deduplication } = request
    // Ids follow the wall clock, so they keep increasing even after all nodes have lost their state.
    // rule: increasing-job-id
    const id = Math.max(this.#lastId + 1, clock)
    this.#lastId = id
    // Copy the value: the command may be a view of a larger buffer.
    const job = newJob(id, queue.name, value.slice(), retry, deduplication)
    this.#register(queue, job)
    if (this.#change === 'none') this.#change = 'appended'
    this.#enqueue(queue, job, delayMs)
    this.#settle(queue)
    return { state: 'added', id }
  }

  #take({ number, queue: name, mayWait, pid, ttlMs, clock }: TakeRequest, owner: Owner): QueueAnswer {
    const known = this.find(owner, number)
    if (known !== undefined) return answerOf(known)
    const queue = this.#upToDate(name)
    // Workers that already wait get the jobs that have become due.
    this.#deliver(queue)
    if (!queue.hasPending && !mayWait) {
      this.#settle(queue)
      return { state: 'empty' }
    }
    const ticket = { owner, number, queue: name, pid, ttlMs, job: undefined, since: clock, renewals: 0, expiresAt: 0 }
    this.#tickets.add(ticket)
    this.#output.updated?.(ticket)
    queue.waiting.add(ticket)
    this.#settle(queue)
    return answerOf(ticket)
  }

  #acknowledge(ticket: JobTicket | undefined): QueueAnswer {
    if (ticket?.job === undefined) return { state: 'gone' }
    const queue = this.#queues.get(ticket.queue)!
    this.#remove(queue, ticket.job)
    // rule: remove-acknowledged-job
    this.#end(queue, ticket)
    this.#settle(queue)
    return { state: 'done' }
  }

  #renew(ticket: JobTicket | undefined): QueueAnswer {
    if (ticket?.job === undefined) return { state: 'gone' }
    ticket.renewals++
    // rule: renewal-moves-job-deadline
    this.#startTtl(ticket)
    return { state: 'given' }
  }

  #startTtl(ticket: JobTicket): void {
    ticket.expiresAt = ticket.ttlMs === 0 || this.#time === 0 ? 0 : this.#time + ticket.ttlMs * MICROS_PER_MS
    this.#output.updated?.(ticket)
  }

  #clear(queue: QueueContent): QueueAnswer {
    for (const job of queue.drain()) this.#remove(queue, job)
    this.#settle(queue)
    return { state: 'done' }
  }

  #changeDead(
    { queue: name, ids }: JobCommand & { kind: 'requeueDead' | 'removeDead' },
    change: (queue: QueueContent, job: QueuedJob) => void,
  ): QueueAnswer {
    const queue = this.#upToDate(name)
    const jobs = ids === undefined ? queue.deadLetters() : [...new Set(ids)].flatMap(id => queue.dead.get(id) ?? [])
    for (const job of jobs) {
      queue.dead.delete(job.id)
      change(queue, job)
    }
    this.#settle(queue)
    return { state: 'changed', count: jobs.length }
  }

  #revive(queue: QueueContent, job: QueuedJob): void {
    job.grants = 0
    job.unseen = 0
    queue.addPending(job)
    this.#change = 'other'
  }

  /** Requeues all jobs before delivering any, so that a departing worker receives no new job. */
  #endAll(tickets: readonly JobTicket[], endOf: (ticket: JobTicket) => DeliveryEnd): QueueAnswer {
    const queues = new Set<QueueContent>()
    for (const ticket of tickets) {
      const queue = this.#queues.get(ticket.queue)!
      this.#end(queue, ticket)
      if (ticket.job !== undefined) this.#retry(queue, ticket.job, endOf(ticket))
      queues.add(queue)
    }
    for (const queue of queues) this.#settle(queue)
    return { state: 'done' }
  }

  #end(queue: QueueContent, ticket: JobTicket): void {
    queue.waiting.delete(ticket)
    queue.taken.delete(ticket)
    this.#tickets.delete(ticket)
    this.#output.ended(ticket)
  }

  #retry(queue: QueueContent, job: QueuedJob, end: DeliveryEnd): void {
    if (end.outcome === 'unseen') job.unseen++
    else if (this.#isTimed || this.#wasTimed) this.#recordError(job, end.error)
    const delayMs = retryDelayMs(job, end)
    if (delayMs !== undefined) {
      this.#enqueue(queue, job, delayMs)
      return
    }
    job.at = this.#time || this.#lastTime
    // rule: keep-dead-letter
    queue.dead.set(job.id, job)
    this.#change = 'other'
  }

  /** Stores the error text of an attempt. At the size limit the text is dropped, so that the delivery can still end. */
  #recordError(job: QueuedJob, error: string | undefined): void {
    this.stored.bytes -= utf8Length(job.lastError ?? '')
    const bytes = this.stored.bytes + utf8Length(error ?? '')
    // rule: job-errors-obey-size-limit
    const fits = bytes <= STATE_BYTES_MAX
    job.lastError = fits ? error : undefined
    if (fits) this.stored.bytes = bytes
  }

  #enqueue(queue: QueueContent, job: QueuedJob, delayMs: number): void {
    if (delayMs === 0) {
      queue.addPending(job)
      return
    }
    job.at = (this.#time || this.#lastTime) + delayMs * MICROS_PER_MS
    queue.delayed.add(job)
    this.#change = 'other'
  }

  #register(queue: QueueContent, job: QueuedJob): void {
    this.stored.bytes += jobBytes(job)
    if (job.deduplication !== undefined) queue.jobIds.set(job.deduplication.id, job.id)
  }

  /** Removes a job permanently, and starts the window of its deduplication id. */
  #remove(queue: QueueContent, job: QueuedJob): void {
    this.stored.bytes -= jobBytes(job)
    if (job.deduplication === undefined) return
    const { id, windowMs } = job.deduplication
    // rule: remember-id-of-finished-job
    const until = this.#time + windowMs * MICROS_PER_MS
    queue.remembered.add({ id, jobId: job.id, until })
    this.stored.bytes += rememberedIdBytes(queue.name, id)
  }

  /**
   * Returns the queue after making its due jobs pending and forgetting its expired deduplication ids. Of the commands
   * that older clients know, only `take` may call this: those clients reapply a command after a snapshot, which would
   * duplicate a `put`.
   */
  #upToDate(name: string): QueueContent {
    const queue = this.#getOrCreate(name)
    const { delayed, remembered } = queue
    while (delayed.first !== undefined && /* rule: delayed-job-waits */ delayed.first.at <= this.#time) {
      queue.addPending(delayed.shift()!)
      this.#change = 'other'
    }
    while (remembered.first !== undefined && remembered.first.until <= this.#time) {
      const { id } = remembered.shift()!
      queue.jobIds.delete(id)
      this.stored.bytes -= rememberedIdBytes(name, id)
    }
    return queue
  }

  /** Delivers pending jobs to waiting workers, both in FIFO order. */
  #deliver(queue: QueueContent): void {
    if (!queue.hasPending) return
    for (const ticket of queue.waiting) {
      const job = queue.shiftPending()
      if (job === undefined) break
      job.grants++
      ticket.job = job
      ticket.since = this.#clock
      this.#startTtl(ticket)
      queue.waiting.delete(ticket)
      queue.taken.add(ticket)
      this.#output.given(ticket)
    }
  }

  /** Called after every change of a queue: delivers pending jobs, and deletes the queue if it is unused. */
  #settle(queue: QueueContent): void {
    this.#deliver(queue)
    if (queue.isIdle && queue.remembered.size === 0) this.#queues.delete(queue.name)
    this.#output.settled?.(queue)
  }

  #getOrCreate(name: string): QueueContent {
    const known = this.#queues.get(name)
    if (known !== undefined) return known
    const queue = new QueueContent(name)
    this.#queues.set(name, queue)
    return queue
  }

  #oldEffect(): ReturnType<LegacyView['effect']> {
    // rule: old-queue-copy-gets-snapshot
    if (this.#change === 'other') return 'snapshot'
    if (this.#last === undefined) return 'same'
    const { command, owner } = this.#last
    if (command.kind === 'add' && this.#change === 'appended') {
      return [{ owner, command: putCommand(command.queue, command.value, command.clock) }]
    }
    if (!['add', 'end', 'wake', 'requeueDead', 'removeDead'].includes(command.kind)) return 'same'
    // With no ticket numbers, the `return` command only updates the older client's clock.
    const numbers = command.kind === 'end' ? [...new Set(command.ends.map(({ number }) => number))] : []
    return [{ owner, command: returnCommand(numbers, this.#clock) }]
  }

  snapshot(): Uint8Array {
    return this.#encode(this.#isTimed || this.#wasTimed)
  }

  #encode(isTimed: boolean): Uint8Array {
    return encodeQueues([...this.queues()], { isTimed, lastId: this.#lastId, clock: this.#clock, time: this.#lastTime })
  }

  /** Replaces the whole state without any output: the caller must look up its own tickets afterwards. */
  restore(snapshot: Uint8Array): void {
    const { isTimed, lastId, clock, time, pending, tickets, delayed, dead, remembered } = decodeQueues(snapshot)
    this.#wasTimed = isTimed
    this.#lastId = lastId
    this.#clock = clock
    this.#lastTime = time
    this.#queues.clear()
    this.#tickets.clear()
    this.stored.bytes = 0
    const register = (job: QueuedJob): QueueContent => {
      const queue = this.#getOrCreate(job.queue)
      this.#register(queue, job)
      return queue
    }
    for (const job of pending) register(job).addPending(job)
    for (const ticket of tickets) {
      this.#tickets.add(ticket)
      if (ticket.job === undefined) this.#getOrCreate(ticket.queue).waiting.add(ticket)
      else register(ticket.job).taken.add(ticket)
    }
    for (const job of delayed) register(job).delayed.add(job)
    for (const job of dead) register(job).dead.set(job.id, job)
    for (const { queue: name, ...id } of remembered) {
      const queue = this.#getOrCreate(name)
      queue.jobIds.set(id.id, id.jobId)
      queue.remembered.add(id)
      this.stored.bytes += rememberedIdBytes(name, id.id)
    }
  }
}

function answerOf({ job }: JobTicket): QueueAnswer {
  return { state: job === undefined ? 'waiting' : 'given' }
}
