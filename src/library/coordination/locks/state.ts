// The replicated state machine of locks and elections: holders and waiters by name. An election is a lock whose holder
// is the leader. Inputs are commands in log order and departed owners; outputs are results, grants and releases. Every
// grant carries a fencing token (`fence`) above all earlier ones, so a resource that rejects lower tokens is safe from
// former holders. The state machine reads no local clock and does not know how commands are replicated.

import {
  type Decoded,
  decodeWith,
  encodeWith,
  listOf,
  mapped,
  recordOf,
  STRICT_FLAG,
  TEXT,
  U32,
  U53,
  unknownCommand,
  variantOf,
  versioned,
} from '../../codecs/codecs.js'
import { FieldReader } from '../../codecs/fields.js'
import { BASE_LEVEL, isBaseLevel } from '../../replication/consensus/features.js'
import type { LegacyView } from '../state/connections.js'
import type { GatedLocks } from '../state/grant-gate.js'
import {
  EXPIRED_TICKETS,
  findExpired,
  ONE_TICKET,
  type Owner,
  RELEASED_TICKETS,
  type Stake,
  TIMED_TICKET_FIELDS,
  TicketBook,
  type TimedTicket,
} from '../state/tickets.js'
import { WaitQueue } from '../state/wait-queue.js'
import type { LockKindCode } from './kind.js'
import { LockKind } from './kind.js'

export interface LockRequest {
  readonly number: number
  readonly kind: LockKindCode
  readonly name: string
  /** True to request the lock in shared mode. */
  readonly isShared: boolean
  /** True to wait if the lock is unavailable. */
  readonly mayWait: boolean
  /** The requesting process. */
  readonly pid: number
  /** How long the lock may be held before it expires; 0 means no expiry. */
  readonly ttlMs: number
  /** The owner's wall-clock time in microseconds. */
  readonly clock: number
}

export interface LockTicket extends TimedTicket {
  readonly kind: LockKindCode
  readonly name: string
  readonly isShared: boolean
  /** The fencing token; 0 while waiting. */
  fence: number
}

/** The result of a lock command. `busy` means that the lock is unavailable and the request does not wait. */
export type LockAnswer =
  | { readonly state: 'held'; readonly fence: number }
  | { readonly state: 'waiting' | 'busy' | 'freed' | 'gone' }

export interface LockOutput {
  given(ticket: LockTicket): void
  /** The ticket was added, or its time to live was restarted. */
  updated?(ticket: LockTicket): void
  /** The ticket was released, cancelled or has expired. */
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
  /** The holders, in the order of their grants. */
  readonly holders: Set<LockTicket>
  /** True if the lock is held in shared mode. */
  isShared: boolean
  readonly waiting: WaitQueue<LockTicket>
}

const Flag = { SHARED: 1, MAY_WAIT: 2 } as const
const LOCK_KIND = mapped(U32, {
  encode: (kind: LockKindCode) => kind,
  decode: code => (code === LockKind.ELECTION ? LockKind.ELECTION : LockKind.LOCK),
})
const ACQUIRE = recordOf({ number: U53, lockKind: LOCK_KIND, name: TEXT, flags: U32, pid: U32, ttlMs: U53, clock: U53 })
const Tag = { ACQUIRE: 1, RELEASE: 2, RENEW: 3, EXPIRE: 4 } as const
const COMMAND = variantOf(
  {
    acquire: [Tag.ACQUIRE, ACQUIRE],
    release: [Tag.RELEASE, RELEASED_TICKETS],
    renew: [Tag.RENEW, ONE_TICKET],
    expire: [Tag.EXPIRE, EXPIRED_TICKETS],
  },
  unknownCommand,
)

const TICKET_FIELDS = { ...TIMED_TICKET_FIELDS, kind: LOCK_KIND, name: TEXT, isShared: STRICT_FLAG, fence: U53 }
const STATE_FIELDS = { fence: U53, clock: U53, tickets: listOf(recordOf(TICKET_FIELDS)) }
const SNAPSHOT = versioned(1, 'the locks', recordOf(STATE_FIELDS))
const TIMED_VERSION = 3
/** The snapshot format from feature level 4 on. `deadlines` has the `expiresAt` of each ticket. */
const TIMED_SNAPSHOT = versioned(TIMED_VERSION, 'the locks', recordOf({ ...STATE_FIELDS, deadlines: listOf(U53) }))

export function acquireCommand({ number, kind, name, isShared, mayWait, pid, ttlMs, clock }: LockRequest): Uint8Array {
  const flags = (isShared ? Flag.SHARED : 0) | (mayWait ? Flag.MAY_WAIT : 0)
  return encodeWith(COMMAND, { kind: 'acquire', number, lockKind: kind, name, flags, pid, ttlMs, clock })
}

/** Sent by the owner. Releases held locks and cancels waiting requests. */
export function releaseCommand(numbers: readonly number[], clock: number): Uint8Array {
  return encodeWith(COMMAND, { kind: 'release', clock, numbers })
}

/** Sent by the owner. Restarts the TTL. */
export function renewCommand(number: number): Uint8Array {
  return encodeWith(COMMAND, { kind: 'renew', number })
}

/** Sent by any replica. Releases locks whose TTL has elapsed, unless they have been renewed since. */
export function expireCommand(tickets: readonly LockTicket[], clock: number): Uint8Array {
  return encodeWith(COMMAND, { kind: 'expire', clock, tickets })
}

/**
 * Limits a command's clock to `micros`. The clock is the last field of a request, and the first of other commands, so
 * the rest is decoded only if the clock exceeds the limit.
 */
function clampClock(bytes: Uint8Array, micros: number): Uint8Array {
  const fields = new FieldReader(bytes)
  const tag = fields.u32()
  if (tag === Tag.RENEW) return bytes
  const clock = (tag === Tag.ACQUIRE ? new FieldReader(bytes.subarray(-U53.minBytes)) : fields).u53()
  if (clock <= micros) return bytes
  const command = decodeWith(COMMAND, bytes)
  return 'clock' in command ? encodeWith(COMMAND, { ...command, clock: micros }) : bytes
}

export class LockTable {
  readonly gated: GatedLocks = {
    isRequest: command => new FieldReader(command).u32() === Tag.ACQUIRE,
    recover: floor => this.prepareRestore(floor),
    tokens: { highest: () => Math.max(this.#fence, this.#clock), pending: () => this.#tickets.size, clamp: clampClock },
  }
  readonly legacy: LegacyView = { snapshot: () => encodeWith(SNAPSHOT, this.#state), effect: () => 'same' }
  readonly #output: LockOutput
  readonly #locks = new Map<string, Lock>()
  readonly #tickets = new TicketBook<LockTicket>()
  #fence = 0
  /** The wall-clock time of the last command that carried one. */
  #clock = 0
  #level = BASE_LEVEL
  /** The service time; 0 while it is not known. */
  #time = 0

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

  /** The total number of holders and waiters of all locks, or of all elections. */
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

  /** The earliest of the current holders. */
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

  ticketsOf(owner: Owner): readonly LockTicket[] {
    return this.#tickets.of([owner])
  }

  stakeOf(owner: Owner): Stake {
    return this.#tickets.stakeOf(owner, ({ fence }) => fence > 0)
  }

  featureLevelChanged(level: number): void {
    this.#level = level
    this.#time = 0
  }

  advance(timeMicros: number): void {
    this.#time = timeMicros
  }

  /** Throws a RangeError for a malformed command, on every replica alike and without changing the state. */
  apply(bytes: Uint8Array, owner: Owner): LockAnswer {
    const command = decodeWith(COMMAND, bytes)
    switch (command.kind) {
      case 'acquire':
        return this.#acquire(command, owner)
      case 'release':
        this.#clock = command.clock
        this.#free(this.#tickets.findAll(owner, command.numbers))
        return { state: 'freed' }
      case 'renew':
        return this.#renew(this.find(owner, command.number))
      case 'expire':
        this.#clock = command.clock
        this.#free(findExpired(this.#tickets, command).filter(({ fence }) => fence > 0))
        return { state: 'freed' }
    }
  }

  /** Releases all tickets of owners that have left. */
  left(owners: readonly Owner[]): void {
    // rule: release-locks-of-departed
    this.#free(this.#tickets.of(owners))
  }

  /** Drops all holders and waiters without notifications. Later fencing tokens are above `floorMicros`. */
  prepareRestore(floorMicros: number): void {
    // rule: restore-drops-locks
    this.#locks.clear()
    // rule: restore-drops-tickets
    this.#tickets.clear()
    // rule: restore-raises-tokens
    this.#fence = Math.max(this.#fence, floorMicros)
  }

  #acquire(request: Decoded<typeof ACQUIRE>, owner: Owner): LockAnswer {
    const { number, lockKind: kind, name, flags, pid, ttlMs, clock } = request
    const isShared = (flags & Flag.SHARED) !== 0
    const mayWait = (flags & Flag.MAY_WAIT) !== 0
    this.#clock = clock
    const known = this.find(owner, number)
    if (known !== undefined) return answerOf(known)
    const key = keyOf(kind, name)
    const lock = this.#locks.get(key) ?? createLock(kind, name)
    // No object spread: it would take a third of the time of this method.
    const ticket: LockTicket = {
      owner,
      number,
      pid,
      ttlMs,
      since: clock,
      renewals: 0,
      kind,
      name,
      isShared,
      fence: 0,
      expiresAt: 0,
    }
    const isFree = lock.waiting.size === 0 && canHold(lock, ticket)
    if (!isFree && !mayWait) return { state: 'busy' }
    this.#locks.set(key, lock)
    this.#tickets.add(ticket)
    this.#output.updated?.(ticket)
    if (isFree) this.#grant(lock, ticket)
    else lock.waiting.add(ticket)
    return answerOf(ticket)
  }

  #grant(lock: Lock, ticket: LockTicket): void {
    // Tokens follow the wall clock, so they keep increasing even after all nodes have lost their state.
    // rule: increasing-fencing-token
    this.#fence = Math.max(this.#fence + 1, this.#clock)
    ticket.fence = this.#fence
    ticket.since = this.#clock
    this.#startTtl(ticket)
    lock.holders.add(ticket)
    lock.isShared = ticket.isShared
    this.#output.given(ticket)
  }

  #renew(ticket: LockTicket | undefined): LockAnswer {
    if (ticket === undefined || ticket.fence === 0) return { state: 'gone' }
    ticket.renewals++
    this.#startTtl(ticket)
    return { state: 'held', fence: ticket.fence }
  }

  #startTtl(ticket: LockTicket): void {
    ticket.expiresAt = ticket.ttlMs === 0 || this.#time === 0 ? 0 : this.#time + ticket.ttlMs * 1000
    this.#output.updated?.(ticket)
  }

  /** Removes all tickets before granting any lock, so that a departing owner receives no new grant. */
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

  get #state(): { readonly fence: number; readonly clock: number; readonly tickets: LockTicket[] } {
    const tickets = [...this.#locks.values()].flatMap(({ holders, waiting }) => [...holders, ...waiting])
    return { fence: this.#fence, clock: this.#clock, tickets }
  }

  snapshot(): Uint8Array {
    if (isBaseLevel(this.#level)) return this.legacy.snapshot()
    const state = this.#state
    return encodeWith(TIMED_SNAPSHOT, { ...state, deadlines: state.tickets.map(({ expiresAt }) => expiresAt ?? 0) })
  }

  /** Replaces the whole state without reporting grants: the caller must look up its own tickets afterwards. */
  restore(snapshot: Uint8Array): void {
    const isTimed = new FieldReader(snapshot).u32() === TIMED_VERSION
    const { fence, clock, tickets, deadlines } = isTimed
      ? decodeWith(TIMED_SNAPSHOT, snapshot)
      : { ...decodeWith(SNAPSHOT, snapshot), deadlines: [] }
    this.#fence = fence
    this.#clock = clock
    this.#locks.clear()
    this.#tickets.clear()
    for (const [i, saved] of tickets.entries()) {
      const ticket: LockTicket = { ...saved, expiresAt: deadlines[i] ?? 0 }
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

/** True if compatible with the holders. Does not iterate them: that is slow in a Set with many deleted entries. */
function canHold({ holders, isShared }: Lock, ticket: LockTicket): boolean {
  if (holders.size === 0) return true
  // rule: only-shared-holders-coexist
  return isShared && ticket.isShared
}

function answerOf({ fence }: LockTicket): LockAnswer {
  return fence === 0 ? { state: 'waiting' } : { state: 'held', fence }
}
