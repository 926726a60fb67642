// The replicated state machine of job queues. Inputs are commands in log order, the service time and departed owners;
// outputs are results, deliveries, ended deliveries and the times at which a queue needs a `wake` command. Delivery is
// at-least-once: a job stays until its worker acknowledges it. Otherwise it is requeued ahead of all newer jobs, at
// once or after a backoff, or becomes a dead letter. Jobs are opaque bytes, and the state machine reads no local clock.

import { decodeWith } from '../../connection/codecs/codecs.js'
import { type RestoreSteps, restoreAtOnce, type SnapshotInput } from '../../connection/codecs/snapshot-input.js'
import { bytesOf, type SnapshotView, viewOf } from '../../connection/codecs/snapshot-view.js'
import { hasRule } from '../../replication/consensus/feature-rules.js'
import { findExpired, type Owner, type Stake } from '../claims/tickets.js'
import { STATE_BYTES_MAX, stateSizeOf, type WriteKind } from '../quota/size-limit.js'
import { AT_ONCE, type Background } from '../state-machine/steps.js'
import {
  type AddJobRequest,
  endDeliveriesCommand,
  type JobCommand,
  QUEUE_COMMAND,
  REMOVING_QUEUE_COMMAND,
  returnCommand,
  type TakeRequest,
  TIMED_QUEUE_COMMAND,
  UNTIMED_QUEUE_COMMAND,
  withoutErrorTexts,
} from './commands.js'
import type { QueueContent } from './content.js'
import { QueueSet } from './queue-set.js'
import {
  asFresh,
  type DeliveryEnd,
  deliveryEnd,
  errorBytes,
  type JobTicket,
  jobBytes,
  jobTicketBytes,
  lossDelayMs,
  MICROS_PER_MS,
  newJob,
  PUT_BACK,
  type QueuedJob,
  queueBytes,
  retryDelayMs,
  returnsAttempt,
  timeAfter,
  UNSEEN,
} from './records.js'
import { decodeQueues, encodeQueues, openQueuesSnapshot, type QueuesHead } from './snapshot.js'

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

const isTake = QUEUE_COMMAND.hasKind('take')
const TIMED_OUT = deliveryEnd('abandoned', 'the worker held the job for longer than its ttlMs')
export const DEPARTED = deliveryEnd('crashed', 'the worker exited or lost its connection to the cluster')

export class QueueTable {
  readonly isBookkeeping = QUEUE_COMMAND.hasKind('take', 'return', 'renew', 'expire', 'end', 'detailedEnd', 'wake')
  readonly stored = Object.assign(
    stateSizeOf(
      () => this.#set.records.sizes.bytes,
      bytes => this.#growthOf(this.#decode(bytes)),
    ),
    {
      overhead: stateSizeOf(
        () => this.#set.overheadBytes,
        bytes => this.#overheadOf(this.#decode(bytes)),
      ),
      withoutOptionalData: withoutErrorTexts,
      kindOf: (bytes: Uint8Array): WriteKind | undefined => (isTake(bytes) ? 'removal' : undefined),
      persistent: {
        isWrittenBy: QUEUE_COMMAND.hasKind('put', 'add'),
        isEmpty: (): boolean => this.#set.records.sizes.bytes === 0,
      },
    },
  )
  readonly ticketMemory = Object.assign(
    stateSizeOf(
      () => this.#set.ticketBytes,
      bytes => (isTake(bytes) ? jobTicketBytes(bytes.length) : 0),
    ),
    {
      countOf: (owner: Owner): number => this.#set.tickets.countOf(owner),
      isRepeated: (request: Uint8Array, owner: Owner): boolean =>
        this.find(owner, (this.#decode(request) as TakeRequest).number) !== undefined,
    },
  )
  readonly #output: QueueOutput
  readonly #background: Background
  #set: QueueSet
  #lastId = 0
  /** The wall-clock time of the last command or departure that carried one. */
  #clock = 0
  #isTimed = false
  #hasRemovals = false
  #hasHistory = false
  /** True if the state was restored from version 2 or later. It then keeps that format at any feature level. */
  #wasTimed = false
  /** The same for version 3: a backup is restored at a lower level. */
  #hadHistory = false
  /** True if the state may contain what version 1 cannot express. */
  #mayHaveOptions = false
  /** The service time; 0 while it is unknown. */
  #time = 0
  /** The service time of the last command. It stands in for `#time` when owners leave at an unknown time. */
  #lastTime = 0

  /** `background` frees the records of deleted jobs. */
  constructor(output: QueueOutput, background = AT_ONCE) {
    this.#background = background
    this.#set = new QueueSet(background)
    this.#output = output
  }

  featureLevelChanged(level: number): void {
    this.#isTimed = hasRule(level, 'jobOptions')
    this.#hasRemovals = hasRule(level, 'queueRemovals')
    this.#hasHistory = hasRule(level, 'jobHistory')
    this.#mayHaveOptions ||= this.#isTimed
  }

  advance(timeMicros: number): void {
    this.#time = timeMicros
  }

  get listings(): Pick<QueueSet, 'list' | 'listAll' | 'deadLetters'> {
    return this.#set
  }

  get byName(): Pick<QueueSet['queues'], 'get' | 'size'> {
    return this.#set.queues
  }

  queues(): Iterable<QueueContent> {
    return this.#set.queues.values()
  }

  /** The number of jobs in all queues, including those that are delayed or in progress, but no dead letters. */
  get jobs(): number {
    return this.#set.records.sizes.jobs - this.deadJobs
  }

  /** The number of dead letters in all queues. */
  get deadJobs(): number {
    return this.#set.records.deadJobs
  }

  find(owner: Owner, number: number): JobTicket | undefined {
    return this.#set.tickets.find(owner, number)
  }

  *held(): Generator<JobTicket> {
    for (const ticket of this.#set.tickets.values()) if (ticket.job !== undefined) yield ticket
  }

  ticketsOf(owner: Owner): readonly JobTicket[] {
    return this.#set.tickets.of([owner])
  }

  stakeOf(owner: Owner): Stake {
    return this.#set.tickets.stakeOf(owner, ({ job }) => job !== undefined)
  }

  /** Cancels the requests that still wait, so that other workers get the jobs. The owner repeats them later. */
  commandAtAbsence(owner: Owner): Uint8Array | undefined {
    const numbers = this.#set.tickets.of([owner]).flatMap(({ job, number }) => (job === undefined ? number : []))
    return numbers.length === 0 ? undefined : returnCommand(numbers, this.#clock)
  }

  commandAtDisconnect(owner: Owner, unsent: readonly number[]): Uint8Array | undefined {
    const listed = new Set(unsent)
    const tickets = this.ticketsOf(owner).filter(({ job, number }) => job === undefined || listed.has(number))
    const ends = tickets.map(({ number }) => ({ number, ...UNSEEN }))
    return ends.length === 0 ? undefined : endDeliveriesCommand(ends, this.#clock)
  }

  checkSessionLimits(bytes: Uint8Array, session: Owner): void {
    if (isTake(bytes)) this.#set.tickets.checkRoom(session, 'jobs', () => (this.#decode(bytes) as TakeRequest).number)
  }

  /** Throws a RangeError for a malformed command, on every replica alike and without changing the state. */
  apply(bytes: Uint8Array, owner: Owner): QueueAnswer {
    const command = this.#decode(bytes)
    this.#lastTime = this.#time
    if ('clock' in command) this.#clock = command.clock
    switch (command.kind) {
      case 'put':
        return this.#put(this.#set.change(command.queue), command)
      case 'add':
        return this.#add(command)
      case 'take':
        return this.#take(command, owner)
      case 'done':
        return this.#acknowledge(this.find(owner, command.number))
      case 'renew':
        return this.#renew(this.find(owner, command.number))
      case 'return':
        return this.#endAll(this.#set.tickets.findAll(owner, command.numbers), () => PUT_BACK)
      case 'end':
      case 'detailedEnd': {
        const ends = new Map(command.ends.map(end => [end.number, end]))
        return this.#endAll(this.#set.tickets.findAll(owner, [...ends.keys()]), ({ number }) => ends.get(number)!)
      }
      case 'expire': {
        const granted = findExpired(this.#set.tickets, command).filter(({ job }) => job !== undefined)
        return this.#endAll(granted, () => TIMED_OUT)
      }
      case 'wake':
        for (const name of command.queues) this.#settle(this.#upToDate(name))
        return { state: 'done' }
      case 'clear':
        return this.#clear(this.#set.change(command.queue))
      case 'forget':
        return this.#forget(this.#set.change(command.queue))
      case 'cancel':
        return this.#cancel(this.#set.change(command.queue), command.id)
      case 'requeueDead':
      case 'removeDead':
        return this.#changeDead(command)
    }
  }

  /** Ends the deliveries, and cancels the requests, of owners that have left. */
  left(owners: readonly Owner[], timeOfDay = 0): void {
    this.#clock = Math.max(this.#clock, timeOfDay)
    // rule: requeue-jobs-of-departed
    this.#endAll(this.#set.tickets.of(owners), () => DEPARTED)
  }

  prepareRestore(floorMicros: number): void {
    // rule: restore-requeues-jobs
    this.left(this.#set.tickets.owners)
    // rule: restore-raises-job-ids
    this.#lastId = Math.max(this.#lastId, floorMicros)
  }

  workers(): readonly Owner[] {
    return this.#set.tickets.owners
  }

  #decode(bytes: Uint8Array): JobCommand {
    // rule: postponing-begins-at-switch
    if (this.#hasHistory) return decodeWith(QUEUE_COMMAND, bytes)
    if (this.#hasRemovals) return decodeWith(REMOVING_QUEUE_COMMAND, bytes)
    // rule: job-options-begin-at-switch
    if (this.#isTimed) return decodeWith(TIMED_QUEUE_COMMAND, bytes)
    return decodeWith(UNTIMED_QUEUE_COMMAND, bytes)
  }

  #growthOf(command: JobCommand): number {
    if (command.kind === 'put') return jobBytes(command)
    if (command.kind !== 'add') return 0
    const { queue, deduplication } = command
    const ids = this.#set.queues.get(queue)?.ids
    // If the id has expired, the command will add a job after all.
    const mayHaveExpired = (ids?.expiresAt ?? Number.POSITIVE_INFINITY) <= this.#time
    const isDuplicate = deduplication !== undefined && ids?.find(deduplication.id) !== undefined && !mayHaveExpired
    return isDuplicate ? 0 : jobBytes(command)
  }

  #overheadOf(command: JobCommand): number {
    if (command.kind !== 'put' && command.kind !== 'add') return 0
    const bytes = queueBytes(command.queue, command.kind === 'add' && command.deduplication !== undefined)
    return Math.max(0, bytes - (this.#set.queues.get(command.queue)?.overheadBytes ?? 0))
  }

  #add(request: AddJobRequest): QueueAnswer {
    const queue = this.#upToDate(request.queue)
    const id = request.deduplication && queue.ids?.find(request.deduplication.id)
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
    const job = newJob(id, queue.name, value, retry, deduplication)
    if (this.#hasHistory) job.at = this.#time
    queue.register(job)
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
    if (queue.pendingCount === 0 && !mayWait) {
      this.#settle(queue)
      return { state: 'empty' }
    }
    const ticket = { owner, number, queue: name, pid, ttlMs, job: undefined, since: clock, renewals: 0, expiresAt: 0 }
    this.#set.addTicket(queue, ticket)
    this.#output.updated?.(ticket)
    this.#settle(queue)
    return answerOf(ticket)
  }

  #acknowledge(ticket: JobTicket | undefined): QueueAnswer {
    if (ticket?.job === undefined) return { state: 'gone' }
    const queue = this.#set.change(ticket.queue)
    queue.remove(ticket.job, this.#time)
    // rule: remove-acknowledged-job
    this.#end(queue, ticket)
    this.#settle(queue)
    return { state: 'done' }
  }

  #renew(ticket: JobTicket | undefined): QueueAnswer {
    if (ticket?.job === undefined) return { state: 'gone' }
    this.#set.records.views.change(ticket).renewals++
    // rule: renewal-moves-job-deadline
    this.#startTtl(ticket)
    return { state: 'given' }
  }

  #startTtl(ticket: JobTicket): void {
    ticket.expiresAt = ticket.ttlMs === 0 || this.#time === 0 ? 0 : this.#time + ticket.ttlMs * MICROS_PER_MS
    this.#output.updated?.(ticket)
  }

  #clear(queue: QueueContent): QueueAnswer {
    queue.clear(this.#time)
    this.#settle(queue)
    return { state: 'done' }
  }

  #cancel(queue: QueueContent, id: number): QueueAnswer {
    const isFound = queue.cancel(id, this.#time)
    this.#settle(queue)
    return { state: 'changed', count: Number(isFound) }
  }

  #forget(queue: QueueContent): QueueAnswer {
    const count = queue.ids?.rememberedCount ?? 0
    queue.ids?.forgetUntil(Number.MAX_VALUE)
    this.#settle(queue)
    return { state: 'changed', count }
  }

  #changeDead({ kind, queue: name, ids }: JobCommand & { kind: 'requeueDead' | 'removeDead' }): QueueAnswer {
    const queue = this.#upToDate(name)
    const before = queue.dead.size
    const requeues = kind === 'requeueDead'
    if (ids === undefined && requeues) queue.requeueAllDead()
    else if (ids === undefined) queue.removeAllDead(this.#time)
    for (const id of ids ?? []) {
      const job = queue.takeDead(id)
      if (job === undefined) continue
      if (requeues) queue.enqueue(asFresh(job), false)
      else queue.remove(job, this.#time)
    }
    const count = before - queue.dead.size
    this.#settle(queue)
    return { state: 'changed', count }
  }

  /** Requeues all jobs before delivering any, so that a departing worker receives no new job. */
  #endAll(tickets: readonly JobTicket[], endOf: (ticket: JobTicket) => DeliveryEnd): QueueAnswer {
    const queues = new Set<QueueContent>()
    for (const ticket of new Set(tickets)) {
      const queue = this.#set.change(ticket.queue)
      this.#end(queue, ticket)
      // Views may still read the ticket's job.
      if (ticket.job !== undefined) this.#retry(queue, { ...ticket.job }, endOf(ticket))
      queues.add(queue)
    }
    for (const queue of queues) this.#settle(queue)
    return { state: 'done' }
  }

  #end(queue: QueueContent, ticket: JobTicket): void {
    this.#set.deleteTicket(queue, ticket)
    this.#output.ended(ticket)
  }

  #retry(queue: QueueContent, job: QueuedJob, end: DeliveryEnd): void {
    if (returnsAttempt(end)) job.unseen++
    else if (this.#isTimed || this.#wasTimed) this.#recordError(job, end)
    const delayMs = retryDelayMs(job, end)
    if (delayMs !== undefined) {
      this.#enqueue(queue, job, Math.max(delayMs, this.#countLoss(job, end)))
      return
    }
    job.at = this.#time || this.#lastTime
    // rule: keep-dead-letter
    queue.addDead(job)
  }

  /** Returns the least delay of the job. A worker that itself reports `crashed` has not lost its lease. */
  #countLoss(job: QueuedJob, end: DeliveryEnd): number {
    // rule: losses-begin-at-switch
    if (!this.#hasHistory) return 0
    if (end.outcome !== 'abandoned' && end !== DEPARTED) return 0
    job.losses++
    return lossDelayMs(job, end)
  }

  /** Stores the error text of an attempt. At the size limit the text is dropped, so that the delivery can still end. */
  #recordError(job: QueuedJob, { error, details }: DeliveryEnd): void {
    const { sizes } = this.#set.records
    const bytes = this.stored.bytes - errorBytes(job) + errorBytes({ lastError: error, lastErrorDetails: details })
    // rule: job-errors-obey-size-limit
    const fits = bytes <= STATE_BYTES_MAX
    sizes.addJob(job, -1)
    job.lastError = fits ? error : undefined
    job.lastErrorDetails = fits ? details : undefined
    sizes.addJob(job, 1)
  }

  #enqueue(queue: QueueContent, job: QueuedJob, delayMs: number): void {
    if (delayMs > 0) job.at = timeAfter(this.#time || this.#lastTime, delayMs)
    queue.enqueue(job, delayMs > 0)
  }

  /** Returns the queue after making its due jobs pending and forgetting its expired deduplication ids. */
  #upToDate(name: string): QueueContent {
    const queue = this.#set.change(name)
    // rule: delayed-job-waits
    const dueUntil = this.#time
    queue.promote(dueUntil)
    queue.ids?.forgetUntil(this.#time)
    return queue
  }

  /** Delivers pending jobs to waiting workers, both in FIFO order. */
  #deliver(queue: QueueContent): void {
    if (queue.pendingCount === 0) return
    for (const ticket of queue.waiting) {
      const job = queue.shiftPending()
      if (job === undefined) break
      job.grants++
      this.#set.records.views.change(ticket).job = job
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
    this.#set.recount(queue)
    if (queue.isIdle && !queue.ids?.rememberedCount) this.#set.queues.delete(queue.name)
    this.#output.settled?.(queue)
  }

  snapshot(): Uint8Array {
    return bytesOf(this.openSnapshot())
  }

  restore(snapshot: Uint8Array): void {
    restoreAtOnce(snapshot, input => this.restoreInSteps(input))
  }

  openSnapshot(): SnapshotView {
    const isTimed = this.#isTimed || this.#wasTimed
    if (!isTimed && this.#mayHaveOptions) return viewOf(encodeQueues(this.#set, this.#head(1)))
    if (!isTimed) return openQueuesSnapshot(this.#set, this.#head(1))
    const hasHistory = this.#hasHistory || this.#hadHistory
    return openQueuesSnapshot(this.#set, this.#head(hasHistory ? 3 : 2))
  }

  #head(version: QueuesHead['version']): QueuesHead {
    return { version, lastId: this.#lastId, clock: this.#clock, time: this.#lastTime }
  }

  /** Replaces the whole state without any output: the caller must look up its own tickets afterwards. */
  *restoreInSteps(input: SnapshotInput): RestoreSteps {
    const set = new QueueSet(this.#background)
    const { version, lastId, clock, time } = yield* decodeQueues(input, set)
    return () => {
      this.#set = set
      this.#wasTimed = version > 1
      this.#hadHistory = version > 2
      this.#mayHaveOptions = this.#isTimed
      this.#lastId = lastId
      this.#clock = clock
      this.#lastTime = time
    }
  }
}

function answerOf({ job }: JobTicket): QueueAnswer {
  return { state: job === undefined ? 'waiting' : 'given' }
}
