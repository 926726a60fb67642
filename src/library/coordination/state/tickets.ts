// What programs hold or wait for, by owner: a lock, a job. The owner is a replica, which numbers its tickets. When it
// leaves, all that it has is freed at one place in the order. Here is what all kinds of tickets have in common: where
// they are kept, how they are written, and the commands that end them. Must not know: what the tickets are for.

import type { FieldCodec } from '../../codecs/codecs.js'
import { checkRead, type FieldReader, FieldWriter } from '../../codecs/fields.js'

/** A replica: a program, or a daemon that acts for the programs of its host. */
export interface Owner {
  readonly nodeId: number
  readonly pid: number
}

export interface Ticket {
  readonly owner: Owner
  /** Each is used once by its owner. */
  readonly number: number
}

/** One that a program may have for a limited time. */
export interface TimedTicket extends Ticket {
  /** The process that has asked. */
  readonly pid: number
  /** 0 for ever. */
  readonly ttlMs: number
  /** When it was asked for or, later, given: the time of day in microseconds. */
  since: number
  /** How often its time to live has begun again. */
  renewals: number
}

/** Of a ticket in a command that ends it for its owner. */
const EXPIRED_BYTES = 8 + 8 + 4
/** What `writeTicket` writes. */
export const TICKET_BYTES = 8 + 8 + 4 + 8 + 8 + 4

/** Node ids and process ids have 32 bits: two of them fit in a text, not in a number. */
export function ownerKey({ nodeId, pid }: Owner): string {
  return `${nodeId}:${pid}`
}

/** Process ids have at most 22 bits: with one of these numbers, they fit in 53. */
const NUMBERS_PER_PROCESS = 2 ** 31

/** A program that counts from there says which process it is, also where its owner is a connection. */
export function firstNumberOf(pid: number): number {
  return pid * NUMBERS_PER_PROCESS
}

/** Undefined for a program that counts from 0. */
export function processOf(number: number): number | undefined {
  return Math.floor(number / NUMBERS_PER_PROCESS) || undefined
}

export class TicketBook<Kept extends Ticket> {
  readonly #byOwner = new Map<string, Map<number, Kept>>()

  find(owner: Owner, number: number): Kept | undefined {
    return this.#byOwner.get(ownerKey(owner))?.get(number)
  }

  add(ticket: Kept): void {
    const key = ownerKey(ticket.owner)
    const tickets = this.#byOwner.get(key)
    if (tickets === undefined) this.#byOwner.set(key, new Map([[ticket.number, ticket]]))
    else tickets.set(ticket.number, ticket)
  }

  delete({ owner, number }: Ticket): void {
    const key = ownerKey(owner)
    const tickets = this.#byOwner.get(key)
    tickets?.delete(number)
    if (tickets?.size === 0) this.#byOwner.delete(key)
  }

  /** All that these owners have, by number: in an order that a snapshot does not change. */
  of(owners: readonly Owner[]): readonly Kept[] {
    return owners.flatMap(owner => {
      const tickets = [...(this.#byOwner.get(ownerKey(owner))?.values() ?? [])]
      return tickets.sort((a, b) => a.number - b.number)
    })
  }

  clear(): void {
    this.#byOwner.clear()
  }
}

/** By the owner: about one ticket. */
export function ticketCommand(kind: number, number: number): Uint8Array {
  const fields = new FieldWriter()
  fields.u32(kind)
  fields.u53(number)
  return fields.finish()
}

/** By the owner, which gives them back. `clock`: the time of day in microseconds. */
export function returnTicketsCommand(kind: number, numbers: readonly number[], clock: number): Uint8Array {
  const fields = new FieldWriter()
  fields.u32(kind)
  fields.u53(clock)
  fields.list(numbers, number => fields.u53(number))
  return fields.finish()
}

/** By anyone: their time to live has passed, if it has not begun again since. */
export function expireTicketsCommand(kind: number, tickets: readonly TimedTicket[], clock: number): Uint8Array {
  const fields = new FieldWriter()
  fields.u32(kind)
  fields.u53(clock)
  fields.list(tickets, ({ owner, number, renewals }) => {
    writeOwner(fields, owner)
    fields.u53(number)
    fields.u32(renewals)
  })
  return fields.finish()
}

/** What is left of a command that gives tickets back, behind its kind. */
export function readReturned<Kept extends Ticket>(
  fields: FieldReader,
  book: TicketBook<Kept>,
  owner: Owner,
): { readonly clock: number; readonly tickets: readonly Kept[] } {
  const clock = fields.u53()
  const tickets = fields.list(8, () => book.find(owner, fields.u53()))
  checkRead(fields)
  return { clock, tickets: tickets.flatMap(ticket => ticket ?? []) }
}

/** The same for tickets whose time has passed. `isHeld`: one that waits has no time. */
export function readExpired<Kept extends TimedTicket>(
  fields: FieldReader,
  book: TicketBook<Kept>,
  isHeld: (ticket: Kept) => boolean,
): { readonly clock: number; readonly tickets: readonly Kept[] } {
  const clock = fields.u53()
  const tickets = fields.list(EXPIRED_BYTES, () => {
    const ticket = book.find(readOwner(fields), fields.u53())
    return fields.u32() === ticket?.renewals && isHeld(ticket) ? ticket : undefined
  })
  checkRead(fields)
  return { clock, tickets: tickets.flatMap(ticket => ticket ?? []) }
}

export function writeTicket(fields: FieldWriter, ticket: TimedTicket): void {
  writeOwner(fields, ticket.owner)
  fields.u53(ticket.number)
  fields.u32(ticket.pid)
  fields.u53(ticket.ttlMs)
  fields.u53(ticket.since)
  fields.u32(ticket.renewals)
}

export function readTicket(fields: FieldReader): TimedTicket {
  return {
    owner: readOwner(fields),
    number: fields.u53(),
    pid: fields.u32(),
    ttlMs: fields.u53(),
    since: fields.u53(),
    renewals: fields.u32(),
  }
}

export function writeOwner(fields: FieldWriter, { nodeId, pid }: Owner): void {
  fields.u32(nodeId)
  fields.u32(pid)
}

export function readOwner(fields: FieldReader): Owner {
  return { nodeId: fields.u32(), pid: fields.u32() }
}

export const OWNER: FieldCodec<Owner> = { leastBytes: 8, write: writeOwner, read: readOwner }
