// A service of which programs hold something: the replica with its state, what this program claims, and a watch over
// programs that hang. In: claims. Out: commands of the service. Which ones, the service says (see ClaimKind).

import { OwnershipLostError } from '../../core/errors.js'
import type { ClusterHandle } from '../../core/handle.js'
import { unlessAborted, type WaitOptions } from '../../core/wait-options.js'
import type { Ticket } from '../state/tickets.js'
import { type Claim, type ClaimRequest, Claims } from './claims.js'
import { type Expiring, ExpiryWatch } from './expiry.js'
import { type ServiceMachine, ServiceReplica } from './service-replica.js'

/** Each program gives back in time what it has. This is for one that hangs. */
const HOLDER_FIRST_MS = 1000

export interface ClaimTable<Held, Answer> extends ServiceMachine<Answer> {
  find(owner: Ticket['owner'], number: number): Held | undefined
  held(): Iterable<Held>
}

export interface ClaimOutput<Held> {
  given(ticket: Held): void
  ended(ticket: Held): void
}

export interface ClaimKind<Table, Request, Held, Answer> {
  /** Of the service: 'locks'. */
  readonly service: string
  create(output: ClaimOutput<Held>): Table
  /** Whether it has what it waits for. */
  isHeld(ticket: Held): boolean
  ask(number: number, request: Request, mayWait: boolean): Uint8Array
  /** There is nothing to be had, and the request does not wait. */
  isRefusal(answer: Answer): boolean
  free(numbers: readonly number[]): Uint8Array
  renew(number: number): Uint8Array
  expire(tickets: readonly Held[]): Uint8Array
  /** For errors: 'the lock 'a''. */
  nameOf(request: Request): string
  /** For errors: 'the lock 'a' was not free', and who has it. */
  missing(request: Request, table: Table): readonly [words: string, reason?: string]
  /** Something was given or has ended; undefined: anything. */
  changed?(ticket: Held | undefined): void
  ended?(error: Error): void
}

export class ClaimService<
  Table extends ClaimTable<Held, Answer>,
  Request extends ClaimRequest,
  Held extends Ticket & Expiring,
  Answer extends { readonly state: string },
> {
  readonly replica: ServiceReplica<Table, Answer>
  readonly #kind: ClaimKind<Table, Request, Held, Answer>
  readonly #claims: Claims<Request, Held>
  readonly #overdue = new ExpiryWatch<Held>(tickets => {
    this.replica.submitIfOpen(this.#kind.expire(tickets)).catch(() => {})
  })

  constructor(cluster: ClusterHandle, kind: ClaimKind<Table, Request, Held, Answer>) {
    this.#kind = kind
    this.replica = new ServiceReplica(cluster, kind.service, () => kind.create(this.#output), {
      replaced: () => this.#replaced(),
      activeChanged: (isActive, reason) => (isActive ? this.#claims.resume() : this.#claims.interrupt(reason)),
      ended: error => {
        this.#overdue.clear()
        this.#claims.close(error)
        kind.ended?.(error)
      },
    })
    this.#claims = new Claims({
      ask: async (number, request, mayWait) =>
        !kind.isRefusal(await this.replica.submit(kind.ask(number, request, mayWait))),
      find: number => {
        const ticket = this.replica.machine.find(this.replica.self, number)
        return ticket !== undefined && !kind.isHeld(ticket) ? 'waiting' : ticket
      },
      sync: () => this.replica.sync(),
      free: (numbers, placed) => this.replica.submitIfOpen(kind.free(numbers), placed),
      nameOf: kind.nameOf,
      missing: request => kind.missing(request, this.replica.machine),
    })
  }

  /** Resolves when it is held. */
  claim(request: Request, options: WaitOptions): Promise<Claim<Request, Held>> {
    return this.#claims.claim(request, options)
  }

  /** Resolves when others can have it. */
  release(claim: Claim<Request, Held>): Promise<void> {
    return this.#claims.release(claim)
  }

  /** Resolves when its time to live has begun again. Rejects as soon as it is lost. */
  async renew(claim: Claim<Request, Held>): Promise<void> {
    this.check(claim)
    await unlessAborted(claim.signal, this.replica.submit(this.#kind.renew(claim.number)))
    this.check(claim)
    this.#claims.renew(claim)
  }

  /** The command ends the claim. Rejects if it was lost before; if that is not known, the next one may get it, too. */
  async finish(claim: Claim<Request, Held>, command: Uint8Array): Promise<void> {
    this.check(claim)
    const { state } = await this.#claims.finish(claim, () => this.replica.submit(command))
    if (state === 'gone') throw new OwnershipLostError(`${this.#kind.nameOf(claim.request)} was lost before`)
  }

  /** Throws what it was lost by. */
  check({ state, signal, request }: Claim<Request, Held>): void {
    if (state === 'held') return
    throw signal.reason ?? new OwnershipLostError(`${this.#kind.nameOf(request)} was given back`)
  }

  get #output(): ClaimOutput<Held> {
    return {
      given: ticket => {
        if (this.replica.isOwn(ticket)) this.#claims.changed(ticket.number)
        else this.#overdue.add(ticket, HOLDER_FIRST_MS)
        this.#kind.changed?.(ticket)
      },
      ended: ticket => {
        if (this.replica.isOwn(ticket)) this.#claims.changed(ticket.number)
        else this.#overdue.delete(ticket)
        this.#kind.changed?.(ticket)
      },
    }
  }

  #replaced(): void {
    this.#claims.replaced()
    this.#overdue.clear()
    for (const ticket of this.replica.machine.held()) {
      if (!this.replica.isOwn(ticket)) this.#overdue.add(ticket, HOLDER_FIRST_MS)
    }
    this.#kind.changed?.(undefined)
  }
}
