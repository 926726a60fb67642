// A connection that is an owner in the state of one service (spec: coordination-calls 8). In: notifications of the
// server's replica. Out: events with the replica's status and the connection's own tickets, and nothing of the others.

import type { CallSession } from '../../calls/session.js'
import { ClosedError } from '../../core/errors.js'
import type { Timer } from '../../core/timers.js'
import { LeaseLength } from '../common/lease.js'
import type { StateIdentity } from '../common/service-backend.js'
import type { QueuedJob } from '../queues/records.js'
import type { StateFollower } from '../replica/served-clients.js'
import type { AnyServiceReplica } from '../service/service-replica.js'
import type { Owner } from '../state/tickets.js'

/** The status is compared at this interval. While calls are blocked it is repeated, to show that the server runs. */
const STATUS_MS = 1000

/** The fields that a client needs of its request for a lock or a job. */
export interface ClientTicket {
  readonly number: number
  readonly expiresAt?: number | undefined
  readonly fence?: number | undefined
  /** Sent once for each grant. */
  readonly job?: QueuedJob | undefined
}

type AnyEvent =
  | {
      readonly event: 'status'
      /** Why no command is committed. Absent while the replica is active. */
      readonly reason: string | undefined
      readonly keepsOwnership: boolean
      readonly level: number
      readonly leaseMs: number
      readonly identity: StateIdentity | undefined
      readonly nowMicros: number | undefined
    }
  | {
      readonly event: 'tickets'
      /** Applied before `changed`. */
      readonly removed: readonly number[]
      readonly changed: readonly ClientTicket[]
      readonly nowMicros: number | undefined
    }
  | { readonly event: 'stateLost'; readonly message: string }
  | { readonly event: 'detached' }

export type AttachmentEvent<Name = AnyEvent['event']> = Extract<AnyEvent, { readonly event: Name }>

export class ServiceAttachment implements StateFollower {
  readonly replica: AnyServiceReplica
  readonly self: Owner
  state: 'opening' | 'attached' | 'closed' = 'opening'
  readonly #send: (event: AttachmentEvent) => void
  /** The tickets that the client knows, each with the job that it was sent. */
  readonly #known = new Map<number, QueuedJob | undefined>()
  readonly #unreported = new Set<number>()
  #status: AttachmentEvent<'status'> | undefined
  #timer: Timer | undefined

  constructor(session: CallSession, replica: AnyServiceReplica) {
    this.replica = replica
    this.self = { nodeId: session.cluster.nodeId, pid: session.connection }
    this.#send = session.notify
  }

  /** Resolves when the server has a state, which may be stale. */
  async open(): Promise<void> {
    const { replica } = this
    replica.keepRunning()
    this.#poll()
    await replica.open()
    if (this.state === 'closed') throw new ClosedError('the connection')
    this.state = 'attached'
    replica.clients.thin.set(this.self.pid, number => this.#ticketChanged(number))
    replica.clients.add(this)
  }

  #poll(): void {
    if (!this.replica.isActive || this.#isOutdated) this.activeChanged()
    this.#timer = this.replica.timers.after(STATUS_MS, () => this.#poll()).unref()
  }

  get #isOutdated(): boolean {
    const { replica } = this
    const { identity } = replica
    const sent = this.#status
    return (
      sent?.leaseMs !== LeaseLength.of(replica.cluster).ms ||
      (sent.nowMicros === undefined) !== (replica.now() === undefined) ||
      sent.identity?.stateId !== identity?.stateId ||
      sent.identity?.isUsed !== identity?.isUsed ||
      sent.identity?.isDurable !== identity?.isDurable
    )
  }

  /** The replica does not report when its state becomes durable, and a client that has written must know. */
  reportUntilDurable(): void {
    if (this.#status?.identity?.isDurable !== true && this.#isOutdated) this.activeChanged()
  }

  activeChanged(): void {
    const { replica } = this
    const { blockingReason: reason, keepsOwnership, level, identity } = replica
    const leaseMs = LeaseLength.of(replica.cluster).ms
    this.#reportTickets()
    this.#status = { event: 'status', reason, keepsOwnership, level, leaseMs, identity, nowMicros: replica.now() }
    this.#send(this.#status)
  }

  applied(): void {
    // Deferred until the replica has counted the command.
    if (this.#status?.identity?.isUsed !== true) queueMicrotask(() => this.#isOutdated && this.activeChanged())
  }

  levelChanged(): void {
    this.activeChanged()
  }

  replaced(): void {
    const tickets: readonly ClientTicket[] = this.replica.machine.ticketsOf?.(this.self) ?? []
    for (const number of this.#known.keys()) this.#unreported.add(number)
    for (const { number } of tickets) this.#unreported.add(number)
    this.activeChanged()
  }

  lost(message: string): void {
    this.#send({ event: 'stateLost', message })
  }

  ended(): void {
    this.#send({ event: 'detached' })
    this.close()
  }

  /** Reports the ticket when the command is fully applied, which is before the reply to any call. */
  #ticketChanged(number: number): void {
    if (this.#unreported.size === 0) queueMicrotask(() => this.#reportTickets())
    this.#unreported.add(number)
  }

  #reportTickets(): void {
    if (this.#unreported.size === 0) return
    const removed: number[] = []
    const changed: ClientTicket[] = []
    for (const number of this.#unreported) {
      const ticket: ClientTicket | undefined = this.replica.machine.find(this.self, number)
      const sentJob = this.#known.get(number)
      if (ticket === undefined || (sentJob !== undefined && ticket.job === undefined)) removed.push(number)
      if (ticket === undefined) this.#known.delete(number)
      else {
        const { expiresAt, fence, job } = ticket
        changed.push({ number, expiresAt, fence, job: job === sentJob ? undefined : job })
        this.#known.set(number, job)
      }
    }
    this.#unreported.clear()
    this.#send({ event: 'tickets', removed, changed, nowMicros: this.replica.now() })
  }

  close(): void {
    this.#timer?.cancel()
    if (this.state === 'attached') this.replica.clients.remove(this, this.self.pid)
    this.state = 'closed'
  }
}
