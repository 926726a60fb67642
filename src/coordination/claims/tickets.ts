// A ticket is an owner's claim on a resource, such as a lock or a job, whether granted or still waiting. Each owner
// numbers its own tickets. When an owner leaves, all its tickets are released at the same log position on every
// replica. This file has what the services share: the index by owner, and the layouts of tickets and of the commands
// that release them. It does not know what the tickets are for.

import { CsError } from '../../base/cs-errors.js'
import { type Decoded, type FieldCodec, listOf, recordOf, U32, U53 } from '../../connection/codecs/codecs.js'
import { ClusterError, withFate } from '../../connection/core/errors.js'
import { LargeMap } from '../state-machine/large-map.js'

/** The node id in the owner of a session. No node has it. */
export const SESSION_NODE_ID = 0
export const SESSION_TICKETS_MAX = 16_384
/** With the longest names and leader values, this many still fit in a state transfer. */
export const ALL_SESSION_TICKETS_MAX = 131_072

/** A replica, or a client connection of a coordination server (see ../state-machine/connections.ts). */
export interface Owner {
  readonly nodeId: number
  readonly pid: number
}

/**
 * What an owner holds. `kept`: only tickets that can be released without notice. `leased`: something, such as a lock,
 * whose loss the owner must learn of before another owner gets it.
 */
export type Stake = 'none' | 'kept' | 'leased'

export interface Ticket {
  readonly owner: Owner
  /** The ticket number, unique per owner. */
  readonly number: number
}

/** A ticket that can expire. */
export interface TimedTicket extends Ticket {
  /** The requesting process. */
  readonly pid: number
  /** 0 means no expiry. */
  readonly ttlMs: number
  /** Wall-clock time of the request or, once granted, of the grant, in microseconds. */
  since: number
  /** How often the TTL has been restarted. */
  renewals: number
  /** The end of the TTL in the service time; 0 or undefined if it counts on each host's own clock. */
  expiresAt?: number
}

export const OWNER: FieldCodec<Owner> = recordOf({ nodeId: U32, pid: U32 })
/** The fields of a Ticket and of a TimedTicket, to be spread into a record. */
export const TICKET_FIELDS = { owner: OWNER, number: U53 }
export const TIMED_TICKET_FIELDS = { ...TICKET_FIELDS, pid: U32, ttlMs: U53, since: U53, renewals: U32 }

/** Command body: one ticket of the sender. */
export const ONE_TICKET = recordOf({ number: U53 })
/** Command body: tickets that the sender releases. `clock` is its wall-clock time in microseconds. */
export const RELEASED_TICKETS = recordOf({ clock: U53, numbers: listOf(U53) })
/** Command body: tickets of any owner whose TTL has elapsed. `renewals` detects a concurrent renewal. */
export const EXPIRED_TICKETS = recordOf({ clock: U53, tickets: listOf(recordOf({ ...TICKET_FIELDS, renewals: U32 })) })

/** Returns a map key for an owner. It is a string, because two 32-bit ids do not fit in a safe integer. */
export function ownerKey({ nodeId, pid }: Owner): string {
  return `${nodeId}:${pid}`
}

/** A process id has at most 22 bits, which leaves 31 of a safe integer for the counter. */
const NUMBERS_PER_PROCESS = 2 ** 31

/** Ticket numbers that start here identify the process, even when the owner is a connection. */
export function firstNumberOf(pid: number): number {
  return pid * NUMBERS_PER_PROCESS
}

/** The process id in a ticket number; undefined for a client that counts from 0. */
export function processOf(number: number): number | undefined {
  return Math.floor(number / NUMBERS_PER_PROCESS) || undefined
}

/** Tickets, indexed by owner and number. */
export class TicketBook<Entry extends Ticket> {
  readonly #byOwner = new Map<string, LargeMap<number, Entry>>()
  #size = 0
  #sessionTickets = 0

  get size(): number {
    return this.#size
  }

  countOf(owner: Owner): number {
    return this.#byOwner.get(ownerKey(owner))?.size ?? 0
  }

  find(owner: Owner, number: number): Entry | undefined {
    return this.#byOwner.get(ownerKey(owner))?.get(number)
  }

  /** Returns the owner's tickets with these numbers, skipping those that do not exist. */
  findAll(owner: Owner, numbers: readonly number[]): readonly Entry[] {
    return numbers.map(number => this.find(owner, number)).filter(ticket => ticket !== undefined)
  }

  add(ticket: Entry): void {
    const key = ownerKey(ticket.owner)
    const tickets = this.#byOwner.get(key) ?? new LargeMap()
    this.#byOwner.set(key, tickets)
    if (!tickets.delete(ticket.number)) this.#count(ticket.owner, 1)
    tickets.add(ticket.number, ticket)
  }

  delete({ owner, number }: Ticket): void {
    const key = ownerKey(owner)
    const tickets = this.#byOwner.get(key)
    if (tickets?.delete(number)) this.#count(owner, -1)
    if (tickets?.size === 0) this.#byOwner.delete(key)
  }

  #count({ nodeId }: Owner, change: 1 | -1): void {
    this.#size += change
    if (nodeId === SESSION_NODE_ID) this.#sessionTickets += change
  }

  /** Throws if a session may not add a ticket. `numberOf` decodes the request, and is called only at a limit. */
  checkRoom(session: Owner, what: string, numberOf: () => number): void {
    const isFull = this.countOf(session) >= SESSION_TICKETS_MAX
    if (!isFull && this.#sessionTickets < ALL_SESSION_TICKETS_MAX) return
    if (this.find(session, numberOf()) !== undefined) return
    const [who, max] = isFull ? ['a session', SESSION_TICKETS_MAX] : ['all sessions together', ALL_SESSION_TICKETS_MAX]
    throw withFate(new ClusterError(CsError.NO_RESOURCES, `${who} may hold or wait for at most ${max} ${what}`), 'no')
  }

  /** All tickets of these owners. Sorted by number, so that the order is the same after a restore. */
  of(owners: readonly Owner[]): readonly Entry[] {
    return owners.flatMap(owner => {
      const tickets = [...(this.#byOwner.get(ownerKey(owner))?.values() ?? [])]
      return tickets.sort((a, b) => a.number - b.number)
    })
  }

  /**
   * Returns `leased` if one of the owner's tickets is granted, `kept` if it has only others, and `none` if it has none.
   */
  stakeOf(owner: Owner, isGranted: (ticket: Entry) => boolean = () => false): Stake {
    const tickets = this.#byOwner.get(ownerKey(owner))
    if (tickets === undefined) return 'none'
    for (const ticket of tickets.values()) if (isGranted(ticket)) return 'leased'
    return 'kept'
  }

  /** Every owner that has a ticket. Sorted, so that the order is the same after a restore. */
  get owners(): readonly Owner[] {
    const owners = Array.from(this.#byOwner.values(), tickets => tickets.values().next().value!.owner)
    return owners.sort((a, b) => a.nodeId - b.nodeId || a.pid - b.pid)
  }

  /** All tickets, in no particular order. */
  *values(): Generator<Entry, void> {
    for (const tickets of this.#byOwner.values()) yield* tickets.values()
  }
}

/** The tickets of an expire command that still exist and have not been renewed since it was sent. */
export function findExpired<Entry extends TimedTicket>(
  book: TicketBook<Entry>,
  { tickets }: Decoded<typeof EXPIRED_TICKETS>,
): readonly Entry[] {
  return tickets.flatMap(({ owner, number, renewals }) => {
    const ticket = book.find(owner, number)
    return ticket?.renewals === renewals ? ticket : []
  })
}
