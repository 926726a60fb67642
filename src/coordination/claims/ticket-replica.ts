// What a process does for the locks or jobs in its copy of the state. In: grants and removals of the state machine, and
// the status of the service. Out: notifications of each ticket's owner, and commands that expire those of hung holders.

import type { ClusterHandle } from '../../connection/core/handle.js'
import type { ServiceReplica } from '../service/service-replica.js'
import type { StateListener } from '../service/store-access.js'
import { BackgroundQueue } from '../state-machine/background.js'
import type { OwnedMachine } from '../state-machine/owned-machine.js'
import { eachOf } from '../state-machine/steps.js'
import { ExpiryWatch } from '../time/expiry.js'
import type { TimedTicket } from './tickets.js'
import { SESSION_NODE_ID } from './tickets.js'

/** A holder releases an expired claim itself. Other clients wait this much longer, and then assume that it hangs. */
const HOLDER_FIRST_MS = 1000

interface TicketTable<Held> extends OwnedMachine<unknown> {
  held(): Iterable<Held>
}

export abstract class TicketReplica<Held extends TimedTicket> implements StateListener {
  /** This object is its listener, and receives the output of its state machine. */
  abstract readonly replica: ServiceReplica<TicketTable<Held>, unknown>
  /** The claims of this process. */
  abstract readonly service: StateListener & { ticketChanged(number: number): void }
  readonly #expiry: ExpiryWatch<Held>
  /** Starts the timers of a state that was replaced. */
  protected readonly background: BackgroundQueue

  constructor({ context }: ClusterHandle) {
    const expire = (tickets: readonly Held[]): unknown =>
      this.replica.submitIfOpen(this.expireCommand(tickets)).catch(() => {})
    this.#expiry = new ExpiryWatch(expire, () => this.replica.now(), context.timers)
    this.background = new BackgroundQueue(context.timers)
  }

  protected abstract expireCommand(tickets: readonly Held[]): Uint8Array
  /** A ticket of any client was granted or removed. Undefined if the whole state was replaced. */
  protected changed(_ticket: Held | undefined): void {}

  /** Notifies the client of this coordination server that owns the ticket, if it has no copy of the state. */
  updated({ owner, number }: Held): void {
    if (owner.nodeId === this.replica.self.nodeId) this.replica.clients.owners.get(owner.pid)?.(number)
    else if (owner.nodeId === SESSION_NODE_ID) this.replica.clients.sessions.get(owner.pid)?.(number)
  }

  given(ticket: Held): void {
    this.updated(ticket)
    if (this.replica.isOwn(ticket)) this.service.ticketChanged(ticket.number)
    else this.#expiry.add(ticket, HOLDER_FIRST_MS)
    this.changed(ticket)
  }

  ended(ticket: Held): void {
    this.updated(ticket)
    if (this.replica.isOwn(ticket)) this.service.ticketChanged(ticket.number)
    else this.#expiry.delete(ticket)
    this.changed(ticket)
  }

  replaced(): void {
    this.service.replaced()
    this.#expiry.clear()
    this.background.clear()
    this.background.add(
      eachOf(this.replica.machine.held(), ticket => {
        if (!this.replica.isOwn(ticket)) this.#expiry.add(ticket, HOLDER_FIRST_MS)
      }),
    )
    this.changed(undefined)
  }

  activeChanged(isActive: boolean, reason: string, keepsOwnership: boolean): void {
    this.service.activeChanged(isActive, reason, keepsOwnership)
  }

  closed(error: Error, willRestart: boolean): void {
    this.#expiry.clear()
    this.background.clear()
    this.service.closed(error, willRestart)
  }
}
