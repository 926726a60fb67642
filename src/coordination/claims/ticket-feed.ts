// Reports the tickets of one owner to its client. In: the numbers of changed tickets. Out: their changes, when the
// command is fully applied, which is before the reply to any call.

import type { ClientTicket, TicketChanges } from '../calls/protocol.js'
import type { AnyServiceReplica } from '../service/service-replica.js'
import type { Owner } from './tickets.js'

export class TicketFeed {
  readonly owner: Owner
  readonly #replica: AnyServiceReplica
  readonly #isWritable: () => boolean
  readonly #send: (changes: TicketChanges) => void
  /** The tickets that the client knows, each with the job that it was sent. */
  readonly #known = new Map<number, object | undefined>()
  readonly #unreported = new Set<number>()
  /** The tickets that had a job before this feed began. An earlier connection may have sent it. */
  #inherited: ReadonlySet<number> = new Set()

  constructor(
    replica: AnyServiceReplica,
    owner: Owner,
    isWritable: () => boolean,
    send: (changes: TicketChanges) => void,
  ) {
    this.#replica = replica
    this.owner = owner
    this.#isWritable = isWritable
    this.#send = send
  }

  readonly changed = (number: number): void => {
    if (this.#unreported.size === 0) queueMicrotask(() => this.report())
    this.#unreported.add(number)
  }

  /** To be called when a session has moved here, even if its connection has closed meanwhile. */
  inheritJobs(): void {
    const tickets: readonly ClientTicket[] = this.returnsUnsent ? this.#replica.machine.ticketsOf(this.owner) : []
    this.#inherited = new Set(tickets.flatMap(({ number, job }) => (job === undefined ? [] : number)))
  }

  /** Reports all tickets, as after a replacement of the state. */
  reportAll(): void {
    const tickets: readonly ClientTicket[] = this.#replica.machine.ticketsOf?.(this.owner) ?? []
    for (const number of this.#known.keys()) this.#unreported.add(number)
    for (const { number } of tickets) this.#unreported.add(number)
    this.report()
  }

  /** True if the service takes back the requests of a client whose connection has closed. */
  get returnsUnsent(): boolean {
    return this.#replica.machine.commandAtDisconnect !== undefined
  }

  /** The tickets whose job this feed has never reported. It is final only once the connection has closed. */
  unsent(): readonly number[] {
    const tickets: readonly ClientTicket[] = this.returnsUnsent ? this.#replica.machine.ticketsOf(this.owner) : []
    return tickets.flatMap(({ number }) => {
      // rule: sent-job-keeps-attempt
      const isUnsent = this.#known.get(number) === undefined
      return isUnsent && !this.#inherited.has(number) ? number : []
    })
  }

  report(): void {
    // A job that is granted between the end of a connection and its `close` event must count as unsent.
    if (this.#unreported.size === 0 || !this.#isWritable()) return
    const removed: number[] = []
    const changed: ClientTicket[] = []
    for (const number of this.#unreported) {
      const ticket: ClientTicket | undefined = this.#replica.machine.find(this.owner, number)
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
    this.#send({ removed, changed })
  }
}
