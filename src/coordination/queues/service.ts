// The client side of job queues in one process. In: the calls of api.ts, whose arguments are checked. Out: writes.
// It knows which grants have reached the application and how each delivery ended, and skips undecodable jobs.

import { escapeControls } from '../../base/printable.js'
import type { ClusterContext } from '../../connection/core/context.js'
import type { Requester } from '../../connection/core/departure.js'
import { OwnershipLostError } from '../../connection/core/errors.js'
import { LOOP_STALL_MS, type Timers } from '../../connection/core/timers.js'
import type { CallOptions } from '../../connection/core/validation/call-options.js'
import { checkSurplusArguments } from '../../connection/core/validation/surplus-arguments.js'
import type { ValueFormat } from '../../connection/core/validation/values.js'
import type { Claim, ClaimRequest } from '../claims/claim.js'
import { ExpiringClaims } from '../claims/expiring-claims.js'
import type { HolderName } from '../fencing/mark-writes.js'
import type { MapService } from '../maps/service.js'
import { checkedPutOptions, jobErrorText, type PutOptions, type TakeOptions } from './options.js'
import { type DeliveryEnd, deliveryEnd, UNSEEN } from './records.js'
import type { OwnJobTicket, QueueAccess, QueueCalls } from './store.js'

/** At most one warning about undecodable jobs in this time. */
const WARNING_INTERVAL_MS = 60_000

interface Request extends ClaimRequest {
  readonly queue: string
}

export type JobClaim = Claim<Request, OwnJobTicket>

/** The services that a holder can write to. Each starts at its first use. */
export interface DataServices {
  readonly context: ClusterContext
  maps(): MapService
  jobs(): Jobs
}

interface Delivery {
  readonly claim: JobClaim
  end: DeliveryEnd | undefined
}

export class Jobs extends ExpiringClaims<Request, OwnJobTicket> implements Requester {
  readonly access: QueueAccess
  readonly context: ClusterContext
  readonly data: DataServices
  /** Grants that have reached the application, by claim number, until the replicated state knows how they ended. */
  readonly #deliveries = new Map<number, Delivery>()
  /** Claims for which the application has called `done`. */
  readonly #acknowledged = new WeakSet<JobClaim>()
  /** The application's last call of `fail`, `putBack` or `postpone` for each job. */
  readonly handBacks = new WeakMap<JobClaim, Promise<void>>()
  readonly handlerStarts = new HandlerStarts()
  readonly #postponed = new WeakSet<JobClaim>()
  #warnedAt = Number.NEGATIVE_INFINITY

  constructor(access: QueueAccess, maps: () => MapService) {
    super()
    this.data = { context: access.cluster.context, maps, jobs: () => this }
    this.access = access
    this.context = access.cluster.context
    this.context.departure.requesters.add(this)
  }

  /** `given`: the arguments of `queue.put`. */
  async put(
    calls: QueueCalls,
    queue: string,
    format: ValueFormat<unknown>,
    given: readonly unknown[],
  ): Promise<number> {
    checkSurplusArguments('queue.put', given, ['value', 'options'], this.context)
    const [value, options = {}] = given as [unknown, (PutOptions & CallOptions)?]
    const checked = checkedPutOptions(options, this.context)
    const job = { queue, value: format.encode(value), ...checked }
    return (await calls.write('queue.put', job, { signal: options.signal ?? undefined })).id
  }

  /** The next job for which `decode` does not throw. */
  async take<Taken>(
    queue: string,
    options: TakeOptions,
    decode: (claim: JobClaim, value: Uint8Array) => Taken,
    clientPid?: number,
  ): Promise<Taken> {
    const { timers } = this.context
    const start = timers.now()
    const skipped = new Set<number>()
    for (let wait = options; ; ) {
      const claim = await this.claim({ queue, ttlMs: options.ttlMs ?? 0, clientPid }, wait)
      // The grant may have been lost again before this call continued.
      if (claim.state === 'held') {
        const { id, value } = claim.ticket!.job!
        this.#deliveries.set(claim.number, { claim, end: undefined })
        try {
          return decode(claim, value)
        } catch (error) {
          await this.#skip(claim, error as Error)
          // A job with a short TTL can come back before every timeout, which would keep the call busy for ever.
          if (skipped.has(id) && timers.now() >= start + (options.waitMs ?? Number.POSITIVE_INFINITY)) throw error
          skipped.add(id)
        }
      } else this.releaseLost(claim)
      if (options.waitMs) wait = { ...options, waitMs: Math.max(1, Math.ceil(start + options.waitMs - timers.now())) }
    }
  }

  #skip(claim: JobClaim, error: Error): Promise<void> {
    this.#warn(claim, error)
    // rule: undecodable-job-leaves-queue
    return this.end(claim, deliveryEnd('rejected', jobErrorText(error.message)))
  }

  #warn({ request, ticket }: JobClaim, error: Error): void {
    const now = this.context.timers.now()
    if (now < this.#warnedAt + WARNING_INTERVAL_MS) return
    this.#warnedAt = now
    const message = `Job ${ticket!.job!.id} of the queue '${request.queue}' cannot be decoded, and is now a dead letter`
    this.context.alert('warning', escapeControls(`${message}: ${error.message}.`))
  }

  /** Acknowledges a job. Rejects if the claim on it was already lost. */
  async acknowledge(claim: JobClaim, signal?: AbortSignal): Promise<void> {
    this.checkHeld(claim)
    this.#acknowledged.add(claim)
    const { state } = await this.finish(claim, () =>
      this.access.write('queue.acknowledge', { number: claim.number }, signal && { signal }),
    )
    this.#deliveries.delete(claim.number)
    if (state !== 'gone') return
    const cause = this.access.stall === undefined ? '' : `: ${this.access.stall}`
    throw new OwnershipLostError(`${this.nameOf(claim.request)} was lost before it was acknowledged${cause}`)
  }

  /** Releases the job without acknowledging it. Does nothing if the delivery has already ended. */
  async end(claim: JobClaim, end: DeliveryEnd): Promise<void> {
    if (claim.state !== 'held') return
    if (end.outcome === 'postponed') this.#postponed.add(claim)
    this.#deliveries.set(claim.number, { claim, end })
    await this.release(claim)
  }

  /** Takes a job from the application, whose signal aborts. Without `end`, the job counts as lost. */
  async revoke(claim: JobClaim, reason: string, end?: DeliveryEnd): Promise<void> {
    if (claim.state !== 'held') return
    this.#deliveries.set(claim.number, { claim, end })
    claim.lose(new OwnershipLostError(`${this.nameOf(claim.request)} was lost: ${reason}`))
    await this.releaseLost(claim)
  }

  /** Releases jobs that the application has not received. Otherwise other nodes would count them as attempts. */
  withdraw(): Promise<void> | undefined {
    return this.withdrawExcept(({ number }) => this.#deliveries.has(number))
  }

  override closed(error: Error): void {
    super.closed(error)
    this.#deliveries.clear()
  }

  protected async ask({ request, number, mayWait, terms }: JobClaim): Promise<boolean> {
    const { queue, ttlMs, clientPid: pid = process.pid } = request
    return (await this.access.write('queue.request', { number, queue, mayWait, pid, ttlMs }, terms)).state !== 'empty'
  }

  protected async free(numbers: readonly number[], placed: () => void): Promise<void> {
    const ends = numbers.map(number => ({ number, ...this.#endOf(number) }))
    await this.access.writeIfOpen('queue.release', { ends }, placed)
    for (const number of numbers) this.#deliveries.delete(number)
  }

  #endOf(number: number): DeliveryEnd {
    const delivery = this.#deliveries.get(number)
    // rule: cancelled-take-is-unseen
    if (delivery === undefined) return UNSEEN
    if (delivery.end !== undefined) return delivery.end
    const loss: Error | undefined = delivery.claim.signal.reason
    return deliveryEnd(
      'abandoned',
      jobErrorText(loss?.message ?? 'the acknowledgement of the worker was not committed'),
    )
  }

  protected async restartTtl({ number }: JobClaim, signal?: AbortSignal): Promise<void> {
    await this.access.write('queue.renew', { number }, signal && { signal })
  }

  protected ticketOf(number: number): OwnJobTicket | undefined {
    return this.access.store.ticket(number)
  }

  protected isGranted({ job }: OwnJobTicket): boolean {
    return job !== undefined
  }

  protected holderOf({ request, ticket }: JobClaim): HolderName {
    return { kind: 'job', name: request.queue, id: ticket?.job?.id }
  }

  protected nameOf({ queue }: Request): string {
    return `a job of '${queue}'`
  }

  protected override endingOf(claim: JobClaim): string {
    if (this.#acknowledged.has(claim)) return 'is no longer held: done() was already called'
    if (this.#postponed.has(claim)) return 'is no longer held: postpone() was called'
    return 'is no longer held: fail() or putBack() was called, or its loop or block was left'
  }

  protected unavailable({ queue }: Request): string {
    return `there was no job in '${queue}'`
  }
}

// Starts the handlers of all workers of a client, in the order of their jobs. Jobs may arrive together, so after a
// handler has blocked the event loop, the waiting jobs are renewed before the next one starts.

interface WaitingJob {
  renew(): Promise<unknown>
  /** Must not throw. */
  start(): void
}

export class HandlerStarts {
  readonly #waiting: WaitingJob[] = []
  #hasBlocked = false

  /** Starts it at once, unless another job waits or a renewal is due. */
  async add(job: WaitingJob, timers: Timers): Promise<void> {
    const waiting = this.#waiting
    if (waiting.push(job) > 1) return
    for (; waiting.length > 0; waiting.shift()) {
      if (this.#hasBlocked) await Promise.allSettled(waiting.map(each => each.renew()))
      const startedAt = timers.now()
      waiting[0]!.start()
      this.#hasBlocked = timers.now() - startedAt > LOOP_STALL_MS
    }
  }
}
