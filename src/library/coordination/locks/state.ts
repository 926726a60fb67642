// Locks and elections as a state machine: who holds what, since when, and who waits. An election is a lock whose holder
// leads. In: commands in their order, owners that have left. Out: answers; word of grants and of locks that were taken
// away. Each grant has a higher number than all before it, the fence: a resource that refuses lower ones is never
// changed by a former holder. Must not know: clocks of this host, how commands get here.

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

export const LockKind = { LOCK: 0, ELECTION: 1 } as const
export type LockKindCode = (typeof LockKind)[keyof typeof LockKind]

export interface LockRequest {
  readonly number: number
  readonly kind: LockKindCode
  readonly name: string
  /** Others may hold it with this one, if they say the same. */
  readonly isShared: boolean
  /** It waits if the lock is not free. */
  readonly mayWait: boolean
  /** The process that asks. */
  readonly pid: number
  /** How long it may be held before it is taken away; 0 for ever. */
  readonly ttlMs: number
  /** The time of day at the owner, in microseconds. */
  readonly clock: number
}

export interface LockTicket extends TimedTicket {
  readonly kind: LockKindCode
  readonly name: string
  readonly isShared: boolean
  /** 0 while it waits. */
  fence: number
}

/** `busy`: others hold it, and the request does not wait. */
export type LockAnswer =
  | { readonly state: 'held'; readonly fence: number }
  | { readonly state: 'waiting' | 'busy' | 'freed' | 'gone' }

export interface LockOutput {
  given(ticket: LockTicket): void
  /** It was held or waited, and does no longer. */
  ended(ticket: LockTicket): void
}

export interface LockState {
  readonly kind: LockKindCode
  readonly name: string
  readonly holders: readonly LockTicket[]
  readonly waiting: readonly LockTicket[]
}

interface Lock {
  readonly kind: LockKindCode
  readonly name: string
  /** In the order of grants, and of requests. */
  readonly holders: Set<LockTicket>
  /** What its holders say: all the same, or there is only one. */
  isShared: boolean
  readonly waiting: WaitQueue<LockTicket>
}

const Command = { ACQUIRE: 1, RELEASE: 2, RENEW: 3, EXPIRE: 4 } as const
const VERSION = 1
/** Of a ticket in a snapshot: kind, name, flag and fence beside what all have. */
const TICKET_LEAST_BYTES = TICKET_BYTES + 4 + 4 + 4 + 8

export function acquireCommand(request: LockRequest): Uint8Array {
  const fields = new FieldWriter()
  fields.u32(Command.ACQUIRE)
  fields.u53(request.number)
  fields.u32(request.kind)
  fields.text(request.name)
  fields.u32((request.isShared ? 1 : 0) | (request.mayWait ? 2 : 0))
  fields.u32(request.pid)
  fields.u53(request.ttlMs)
  fields.u53(request.clock)
  return fields.finish()
}

/** By the owner. One that waits is given up. */
export function releaseCommand(numbers: readonly number[], clock: number): Uint8Array {
  return returnTicketsCommand(Command.RELEASE, numbers, clock)
}

/** By the owner: the time to live begins again. */
export function renewCommand(number: number): Uint8Array {
  return ticketCommand(Command.RENEW, number)
}

/** By anyone: their time to live has passed, if it has not begun again since. */
export function expireCommand(tickets: readonly LockTicket[], clock: number): Uint8Array {
  return expireTicketsCommand(Command.EXPIRE, tickets, clock)
}

export class LockTable {
  readonly #output: LockOutput
  readonly #locks = new Map<string, Lock>()
  readonly #tickets = new TicketBook<LockTicket>()
  #fence = 0
  /** The time of day, as the last command that knew it has told. */
  #clock = 0

  constructor(output: LockOutput) {
    this.#output = output
  }

  get size(): number {
    return this.#locks.size
  }

  *states(): Generator<LockState> {
    for (const { kind, name, holders, waiting } of this.#locks.values()) {
      yield { kind, name, holders: [...holders], waiting: [...waiting] }
    }
  }

  /** How many hold all locks, or elections, together, and wait for them. */
  count(wanted: LockKindCode): { readonly holders: number; readonly waiting: number } {
    const sum = { holders: 0, waiting: 0 }
    for (const { kind, holders, waiting } of this.#locks.values()) {
      if (kind !== wanted) continue
      sum.holders += holders.size
      sum.waiting += waiting.size
    }
    return sum
  }

  state(kind: LockKindCode, name: string): LockState {
    const lock = this.#locks.get(keyOf(kind, name))
    return { kind, name, holders: [...(lock?.holders ?? [])], waiting: [...(lock?.waiting ?? [])] }
  }

  /** The one that has had it for the longest time. */
  holder(kind: LockKindCode, name: string): LockTicket | undefined {
    const [first] = this.#locks.get(keyOf(kind, name))?.holders ?? []
    return first
  }

  find(owner: Owner, number: number): LockTicket | undefined {
    return this.#tickets.find(owner, number)
  }

  *held(): Generator<LockTicket> {
    for (const { holders } of this.#locks.values()) yield* holders
  }

  /** Throws for what is no command. All replicas do, so nothing changes. */
  apply(command: Uint8Array, owner: Owner): LockAnswer {
    const fields = new FieldReader(command)
    const kind = fields.u32()
    switch (kind) {
      case Command.ACQUIRE: {
        const request = readRequest(fields)
        checkRead(fields)
        return this.#acquire(owner, request)
      }
      case Command.RELEASE:
        return this.#return(readReturned(fields, this.#tickets, owner))
      case Command.EXPIRE:
        return this.#return(readExpired(fields, this.#tickets, ({ fence }) => fence > 0))
      case Command.RENEW: {
        const ticket = this.find(owner, fields.u53())
        checkRead(fields)
        if (ticket === undefined || ticket.fence === 0) return { state: 'gone' }
        ticket.renewals++
        return { state: 'held', fence: ticket.fence }
      }
      default:
        throw new RangeError(`unknown command: ${kind}`)
    }
  }

  #return({ clock, tickets }: { readonly clock: number; readonly tickets: readonly LockTicket[] }): LockAnswer {
    this.#clock = clock
    this.#free(tickets)
    return { state: 'freed' }
  }

  /** These owners have gone, with all that they had. */
  left(owners: readonly Owner[]): void {
    this.#free(this.#tickets.of(owners))
  }

  #acquire(owner: Owner, { number, kind, name, isShared, mayWait, pid, ttlMs, clock }: LockRequest): LockAnswer {
    this.#clock = clock
    const known = this.find(owner, number)
    if (known !== undefined) return answerOf(known)
    const key = keyOf(kind, name)
    const lock = this.#locks.get(key) ?? createLock(kind, name)
    // No spread here: it would take a third of the time.
    const ticket: LockTicket = { owner, number, pid, ttlMs, since: clock, renewals: 0, kind, name, isShared, fence: 0 }
    const isFree = lock.waiting.size === 0 && canHold(lock, ticket)
    if (!isFree && !mayWait) return { state: 'busy' }
    this.#locks.set(key, lock)
    this.#tickets.add(ticket)
    if (isFree) this.#grant(lock, ticket)
    else lock.waiting.add(ticket)
    return answerOf(ticket)
  }

  #grant(lock: Lock, ticket: LockTicket): void {
    // Fences follow the time of day, so that they rise even after all nodes have lost their memory.
    this.#fence = Math.max(this.#fence + 1, this.#clock)
    ticket.fence = this.#fence
    ticket.since = this.#clock
    lock.holders.add(ticket)
    lock.isShared = ticket.isShared
    this.#output.given(ticket)
  }

  /** All of them go before anything is granted: one that leaves gets nothing more. */
  #free(tickets: readonly LockTicket[]): void {
    const freed = new Set<Lock>()
    for (const ticket of tickets) {
      const lock = this.#locks.get(keyOf(ticket.kind, ticket.name))!
      lock.waiting.delete(ticket)
      lock.holders.delete(ticket)
      this.#tickets.delete(ticket)
      this.#output.ended(ticket)
      freed.add(lock)
    }
    for (const lock of freed) {
      for (const ticket of lock.waiting) {
        if (!canHold(lock, ticket)) break
        lock.waiting.delete(ticket)
        this.#grant(lock, ticket)
      }
      if (lock.holders.size === 0) this.#locks.delete(keyOf(lock.kind, lock.name))
    }
  }

  snapshot(): Uint8Array {
    const fields = new FieldWriter()
    fields.u32(VERSION)
    fields.u53(this.#fence)
    fields.u53(this.#clock)
    const tickets = [...this.#locks.values()].flatMap(({ holders, waiting }) => [...holders, ...waiting])
    fields.list(tickets, ticket => writeLockTicket(fields, ticket))
    return fields.finish()
  }

  /** Replaces everything. Nobody is told of grants: look for one's own tickets afterwards. */
  restore(snapshot: Uint8Array): void {
    const fields = new FieldReader(snapshot)
    const version = fields.u32()
    if (version !== VERSION) throw new RangeError(`the locks are of version ${version}, not ${VERSION}`)
    const fence = fields.u53()
    const clock = fields.u53()
    const tickets = fields.list(TICKET_LEAST_BYTES, () => readLockTicket(fields))
    checkRead(fields)
    this.#fence = fence
    this.#clock = clock
    this.#locks.clear()
    this.#tickets.clear()
    for (const ticket of tickets) {
      const { kind, name } = ticket
      const key = keyOf(kind, name)
      const lock = this.#locks.get(key) ?? createLock(kind, name)
      this.#locks.set(key, lock)
      this.#tickets.add(ticket)
      if (ticket.fence === 0) lock.waiting.add(ticket)
      else {
        lock.holders.add(ticket)
        lock.isShared = ticket.isShared
      }
    }
  }
}

function keyOf(kind: LockKindCode, name: string): string {
  return `${kind}${name}`
}

function createLock(kind: LockKindCode, name: string): Lock {
  return { kind, name, holders: new Set(), isShared: false, waiting: new WaitQueue() }
}

/** Beside those that hold it. Does not look for one of them: a Set that many have left takes its time to find it. */
function canHold({ holders, isShared }: Lock, ticket: LockTicket): boolean {
  return holders.size === 0 || (isShared && ticket.isShared)
}

function answerOf({ fence }: LockTicket): LockAnswer {
  return fence === 0 ? { state: 'waiting' } : { state: 'held', fence }
}

function readKind(fields: FieldReader): LockKindCode {
  return fields.u32() === LockKind.ELECTION ? LockKind.ELECTION : LockKind.LOCK
}

function readRequest(fields: FieldReader): LockRequest {
  const number = fields.u53()
  const kind = readKind(fields)
  const name = fields.text()
  const flags = fields.u32()
  return {
    number,
    kind,
    name,
    isShared: (flags & 1) !== 0,
    mayWait: (flags & 2) !== 0,
    pid: fields.u32(),
    ttlMs: fields.u53(),
    clock: fields.u53(),
  }
}

function writeLockTicket(fields: FieldWriter, ticket: LockTicket): void {
  writeTicket(fields, ticket)
  fields.u32(ticket.kind)
  fields.text(ticket.name)
  fields.u32(ticket.isShared ? 1 : 0)
  fields.u53(ticket.fence)
}

function readLockTicket(fields: FieldReader): LockTicket {
  const ticket = readTicket(fields)
  return { ...ticket, kind: readKind(fields), name: fields.text(), isShared: fields.u32() === 1, fence: fields.u53() }
}
