// The replicated state machine of locks and elections: holders and waiters by name. An election is a lock whose holder
// is the leader. Inputs are commands in log order and departed owners; outputs are results, grants and releases. Every
// grant carries a fencing token (`fence`) above all earlier ones, so a resource that rejects lower tokens is safe from
// former holders. The state machine reads no local clock and does not know how commands are replicated.

import {
  BYTES,
  type Decoded,
  decodeWith,
  encodeWith,
  mapped,
  recordOf,
  STRICT_FLAG,
  TEXT,
  tryDecodeWith,
  U32,
  U53,
  unknownCommand,
  variantOf,
} from '../../connection/codecs/codecs.js'
import { FieldReader } from '../../connection/codecs/fields.js'
import { type RestoreSteps, restoreAtOnce, type SnapshotInput } from '../../connection/codecs/snapshot-input.js'
import { bytesOf, type SnapshotView } from '../../connection/codecs/snapshot-view.js'
import { BASE_LEVEL, hasRule } from '../../replication/consensus/feature-rules.js'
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
} from '../claims/tickets.js'
import type { GatedLocks } from '../fencing/grant-gate.js'
import { stateSizeOf, utf8Length } from '../quota/size-limit.js'
import { HeapViews, ViewedMap, ViewedSet } from '../state-machine/heap-views.js'
import { Invariants, type ViolationListener } from '../state-machine/invariants.js'
import { collect, eachOf, encodedView, type Work } from '../state-machine/steps.js'
import { grantViolation, holderViolation } from './invariants.js'
import type { LockKindCode } from './kind.js'
import { LEADER_VALUE_BYTES_MAX, LockKind } from './kind.js'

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
  /** The value that a candidate publishes while it is the leader. */
  value?: Uint8Array
}

export type PausedRequest = Pick<LockTicket, 'owner' | 'number' | 'kind' | 'name' | 'pid' | 'since'>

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
  /** A leader has replaced its value. */
  published?(ticket: LockTicket): void
  /** A request waits for the end of a pause of grants. It has no ticket. */
  paused?(request: PausedRequest): void
}

export interface LockState<Entry = LockTicket> {
  readonly kind: LockKindCode
  readonly name: string
  readonly holders: readonly Entry[]
  readonly waiting: readonly Entry[]
}

interface Lock {
  readonly kind: LockKindCode
  readonly name: string
  /** The holders, in the order of their grants. */
  readonly holders: ViewedSet<LockTicket>
  /** True if the lock is held in shared mode. */
  isShared: boolean
  readonly waiting: ViewedSet<LockTicket>
}

const Flag = { SHARED: 1, MAY_WAIT: 2 } as const
const LOCK_KIND = mapped(U32, {
  encode: (kind: LockKindCode) => kind,
  decode: code => (code === LockKind.ELECTION ? LockKind.ELECTION : LockKind.LOCK),
})
const REQUEST_FIELDS = { number: U53, lockKind: LOCK_KIND, name: TEXT, flags: U32, pid: U32, ttlMs: U53, clock: U53 }
const ACQUIRE = recordOf(REQUEST_FIELDS)
const Tag = { ACQUIRE: 1, RELEASE: 2, RENEW: 3, EXPIRE: 4, CAMPAIGN: 5, PUBLISH: 6 } as const
const FIRST_COMMANDS = {
  acquire: [Tag.ACQUIRE, ACQUIRE],
  release: [Tag.RELEASE, RELEASED_TICKETS],
  renew: [Tag.RENEW, ONE_TICKET],
  expire: [Tag.EXPIRE, EXPIRED_TICKETS],
} as const
/** The commands below feature level 5. */
const FIRST_COMMAND = variantOf(FIRST_COMMANDS, unknownCommand)
const COMMAND = variantOf(
  {
    ...FIRST_COMMANDS,
    campaign: [Tag.CAMPAIGN, recordOf({ value: BYTES, ...REQUEST_FIELDS })],
    publish: [Tag.PUBLISH, recordOf({ number: U53, value: BYTES })],
  },
  unknownCommand,
)
const isRequest = COMMAND.hasKind('acquire', 'campaign')

/** A snapshot has its version, the head, and the list of tickets. */
const HEAD = recordOf({ fence: U53, clock: U53 })
const TICKET = recordOf({ ...TIMED_TICKET_FIELDS, kind: LOCK_KIND, name: TEXT, isShared: STRICT_FLAG, fence: U53 })
const FIRST_VERSION = 1
/** The snapshot format from feature level 4 on. It adds a list with the `expiresAt` of each ticket. */
const TIMED_VERSION = 3
/** The format of a state in which a ticket has a value. It adds a list with the value of each, empty for none. */
const VALUES_VERSION = 4
/** The memory of a ticket with a lock of its own, and of each byte of its name, which is also part of a key. */
const TICKET_BYTES = 1024
const NAME_FACTOR = 4
const NO_VALUE = new Uint8Array()

/** A `value` needs feature level 5. */
export function acquireCommand(request: LockRequest, value?: Uint8Array): Uint8Array {
  const { number, kind, name, isShared, mayWait, pid, clock } = request
  const ttlMs = Math.ceil(request.ttlMs)
  const flags = (isShared ? Flag.SHARED : 0) | (mayWait ? Flag.MAY_WAIT : 0)
  const command = { kind: 'acquire', number, lockKind: kind, name, flags, pid, ttlMs, clock } as const
  return encodeWith(COMMAND, value === undefined ? command : { ...command, kind: 'campaign', value })
}

/** True for a request that fails instead of waiting. */
export function isNonBlockingRequest(bytes: Uint8Array): boolean {
  const command = decodeWith(COMMAND, bytes)
  return 'flags' in command && (command.flags & Flag.MAY_WAIT) === 0
}

/** Undefined for a request that is malformed, or does not wait. */
function pausedRequestOf(bytes: Uint8Array, owner: Owner): PausedRequest | undefined {
  const request = tryDecodeWith(COMMAND, bytes) as Decoded<typeof ACQUIRE> | undefined
  if (request === undefined || (request.flags & Flag.MAY_WAIT) === 0) return undefined
  const { number, lockKind: kind, name, pid, clock } = request
  return { owner, number, kind, name, pid, since: clock }
}

/** Sent by a leader. Replaces its value. Needs feature level 5. */
export function publishCommand(number: number, value: Uint8Array): Uint8Array {
  return encodeWith(COMMAND, { kind: 'publish', number, value })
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
  if (tag === Tag.RENEW || tag === Tag.PUBLISH) return bytes
  const clock = (isRequest(bytes) ? new FieldReader(bytes.subarray(-U53.minBytes)) : fields).u53()
  if (clock <= micros) return bytes
  const command = decodeWith(COMMAND, bytes)
  return 'clock' in command ? encodeWith(COMMAND, { ...command, clock: micros }) : bytes
}

export class LockTable {
  readonly ticketMemory = Object.assign(
    stateSizeOf(
      () => {
        const { holders, waiting } = this.#counts[LockKind.ELECTION]
        // Each candidate counts with the largest value, so that a leader can always publish.
        const valueBytes = (holders + waiting) * LEADER_VALUE_BYTES_MAX
        return this.#tickets.size * TICKET_BYTES + this.#nameBytes * NAME_FACTOR + valueBytes
      },
      command => {
        const request = isRequest(command) && (tryDecodeWith(COMMAND, command) as Decoded<typeof ACQUIRE> | undefined)
        if (!request) return 0
        const valueBytes = request.lockKind === LockKind.ELECTION ? LEADER_VALUE_BYTES_MAX : 0
        return TICKET_BYTES + command.length * NAME_FACTOR + valueBytes
      },
    ),
    {
      countOf: (owner: Owner): number => this.#tickets.countOf(owner),
      isRepeated: (request: Uint8Array, owner: Owner): boolean =>
        this.find(owner, (decodeWith(COMMAND, request) as Decoded<typeof ACQUIRE>).number) !== undefined,
    },
  )
  readonly gated: GatedLocks = {
    isRequest,
    paused: (bytes, owner) => {
      const request = pausedRequestOf(bytes, owner)
      if (request !== undefined) this.#output.paused?.(request)
    },
    recover: floor => this.prepareRestore(floor),
    tokens: { highest: () => Math.max(this.#fence, this.#clock), pending: () => this.#tickets.size, clamp: clampClock },
  }
  readonly #output: LockOutput
  readonly #invariants: Invariants
  #views = new HeapViews()
  #locks = new ViewedMap<string, Lock>(this.#views)
  /** The locks with waiters, and all elections, so that `survey` finds them among a million locks. */
  #notable = {
    [LockKind.LOCK]: new ViewedSet<Lock>(this.#views),
    [LockKind.ELECTION]: new ViewedSet<Lock>(this.#views),
  }
  #tickets = new TicketBook<LockTicket>()
  #counts = { [LockKind.LOCK]: { holders: 0, waiting: 0 }, [LockKind.ELECTION]: { holders: 0, waiting: 0 } }
  /** The total length of the names in all tickets. */
  #nameBytes = 0
  #valueBytes = 0
  #fence = 0
  /** The wall-clock time of the last command that carried one. */
  #clock = 0
  #level = BASE_LEVEL
  /** The service time; 0 while it is not known. */
  #time = 0

  constructor(output: LockOutput, onViolation?: ViolationListener) {
    this.#invariants = new Invariants(onViolation)
    this.#output = output
  }

  get size(): number {
    return this.#locks.size
  }

  /** Lists all locks or all elections as they are at the first step. `describe` must not retain the ticket. */
  *list<Entry>(wanted: LockKindCode, describe: (ticket: LockTicket) => Entry): Work<LockState<Entry>[]> {
    const view = this.#views.open()
    const entriesOf = (tickets: ViewedSet<LockTicket>): Work<Entry[]> =>
      collect(tickets.values(view), ticket => describe(view.of(ticket)))
    try {
      const states: LockState<Entry>[] = []
      for (const { kind, name, holders, waiting } of this.#locks.values(view)) {
        if (kind !== wanted) yield
        else states.push({ kind, name, holders: yield* entriesOf(holders), waiting: yield* entriesOf(waiting) })
      }
      return states
    } finally {
      view.close()
    }
  }

  /** All elections, or all locks with the contended ones first. Yields undefined for each one that it skips. */
  *survey(kind: LockKindCode): Generator<Readonly<Lock> | undefined, void> {
    yield* this.#notable[kind]
    if (kind === LockKind.ELECTION || this.#counts[kind].holders === 0) return
    for (const lock of this.#locks.values()) yield isNotable(lock) ? undefined : lock
  }

  #index(lock: Lock): void {
    if (isNotable(lock)) this.#notable[lock.kind].add(lock)
    else this.#notable[lock.kind].delete(lock)
  }

  /** The total number of holders and waiters of all locks, or of all elections. */
  count(wanted: LockKindCode): { readonly holders: number; readonly waiting: number } {
    return { ...this.#counts[wanted] }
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

  commandAtRevocation(owner: Owner): Uint8Array {
    const waiting = this.ticketsOf(owner).flatMap(({ number, fence }) => (fence === 0 ? number : []))
    return releaseCommand(waiting, this.#clock)
  }

  featureLevelChanged(level: number): void {
    this.#level = level
    this.#invariants.level = level
    if (!hasRule(level, 'lockTimeAcrossLevels')) this.#time = 0
  }

  advance(timeMicros: number): void {
    this.#time = timeMicros
  }

  checkSessionLimits(bytes: Uint8Array, session: Owner): void {
    if (!isRequest(bytes)) return
    this.#tickets.checkRoom(
      session,
      'locks and elections',
      () => (decodeWith(COMMAND, bytes) as Decoded<typeof ACQUIRE>).number,
    )
  }

  /** Throws a RangeError for a malformed command, on every replica alike and without changing the state. */
  apply(bytes: Uint8Array, owner: Owner): LockAnswer {
    const command = hasRule(this.#level, 'leaderValues') ? decodeWith(COMMAND, bytes) : decodeWith(FIRST_COMMAND, bytes)
    switch (command.kind) {
      case 'acquire':
        return this.#acquire(command, owner)
      case 'campaign':
        return this.#acquire(command, owner, command.value)
      case 'publish':
        return this.#publish(this.find(owner, command.number), command.value)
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
  left(owners: readonly Owner[], timeOfDay = 0): void {
    // The clock stays as it is: fencing tokens follow it, and only commands are clamped to their ceiling.
    // rule: release-locks-of-departed
    this.#free(this.#tickets.of(owners), Math.max(this.#clock, timeOfDay))
  }

  /** Drops all holders and waiters without notifications. Later fencing tokens are above `floorMicros`. */
  prepareRestore(floorMicros: number): void {
    // rule: restore-drops-locks
    this.#adoptLocks(new LockTable(this.#output))
    // rule: restore-raises-tokens
    this.#fence = Math.max(this.#fence, floorMicros)
  }

  #acquire(request: Decoded<typeof ACQUIRE>, owner: Owner, value?: Uint8Array): LockAnswer {
    const { number, lockKind: kind, name, flags, pid, ttlMs, clock } = request
    const isShared = (flags & Flag.SHARED) !== 0
    const mayWait = (flags & Flag.MAY_WAIT) !== 0
    this.#clock = clock
    const known = this.find(owner, number)
    if (known !== undefined) return answerOf(known)
    const key = keyOf(kind, name)
    const lock = this.#locks.get(key) ?? createLock(kind, name, this.#views)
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
    const isFree = lock.waiting.size === 0 && this.#mayGrant(lock, ticket)
    if (!isFree && !mayWait) return { state: 'busy' }
    this.#locks.set(key, lock)
    this.#tickets.add(ticket)
    this.#count(ticket, 1)
    if (value !== undefined) this.#setValue(ticket, value)
    this.#output.updated?.(ticket)
    if (isFree) this.#grant(lock, ticket, clock)
    else lock.waiting.add(ticket)
    this.#index(lock)
    return answerOf(ticket)
  }

  #publish(ticket: LockTicket | undefined, value: Uint8Array): LockAnswer {
    if (ticket?.kind !== LockKind.ELECTION || ticket.fence === 0) return { state: 'gone' }
    this.#setValue(this.#views.change(ticket), value)
    this.#output.published?.(ticket)
    return answerOf(ticket)
  }

  #setValue(ticket: LockTicket, value: Uint8Array): void {
    if (value.length === 0) return
    this.#valueBytes += value.length - (ticket.value?.length ?? 0)
    ticket.value = value
  }

  #count({ kind, name, fence, value }: LockTicket, change: 1 | -1): void {
    this.#counts[kind][fence === 0 ? 'waiting' : 'holders'] += change
    this.#nameBytes += change * utf8Length(name)
    this.#valueBytes += change * (value?.length ?? 0)
  }

  /** Tokens follow the wall clock, so they keep increasing even after all nodes have lost their state. */
  get #nextToken(): number {
    // rule: increasing-fencing-token
    return Math.max(this.#fence + 1, this.#clock)
  }

  #mayGrant(lock: Lock, ticket: LockTicket): boolean {
    if (!canHold(lock, ticket)) return false
    // rule: grant-keeps-invariants
    return this.#invariants.allows(grantViolation(ticket, lock.holders, this.#nextToken, this.#fence))
  }

  #grant(lock: Lock, ticket: LockTicket, since: number): void {
    this.#counts[lock.kind].waiting--
    this.#counts[lock.kind].holders++
    this.#fence = this.#nextToken
    this.#views.change(ticket).fence = this.#fence
    ticket.since = since
    this.#startTtl(ticket)
    lock.holders.add(ticket)
    lock.isShared = ticket.isShared
    this.#output.given(ticket)
  }

  #renew(ticket: LockTicket | undefined): LockAnswer {
    if (ticket === undefined || ticket.fence === 0) return { state: 'gone' }
    this.#views.change(ticket).renewals++
    this.#startTtl(ticket)
    return { state: 'held', fence: ticket.fence }
  }

  #startTtl(ticket: LockTicket): void {
    ticket.expiresAt = ticket.ttlMs === 0 || this.#time === 0 ? 0 : this.#time + ticket.ttlMs * 1000
    this.#output.updated?.(ticket)
  }

  /** Removes all tickets before granting any lock, so that a departing owner receives no new grant. */
  #free(tickets: readonly LockTicket[], since = this.#clock): void {
    const freed = new Set<Lock>()
    for (const ticket of tickets) {
      const lock = this.#locks.get(keyOf(ticket.kind, ticket.name))!
      if (lock.waiting.delete(ticket) || lock.holders.delete(ticket)) this.#count(ticket, -1)
      this.#tickets.delete(ticket)
      this.#output.ended(ticket)
      freed.add(lock)
    }
    for (const lock of freed) {
      for (const ticket of /* rule: grants-in-request-order */ lock.waiting) {
        if (!this.#mayGrant(lock, ticket)) break
        lock.waiting.delete(ticket)
        this.#grant(lock, ticket, since)
      }
      this.#index(lock)
      if (lock.holders.size + lock.waiting.size === 0) this.#locks.delete(keyOf(lock.kind, lock.name))
    }
  }

  snapshot(): Uint8Array {
    return bytesOf(this.openSnapshot())
  }

  restore(snapshot: Uint8Array): void {
    restoreAtOnce(snapshot, input => this.restoreInSteps(input))
  }

  openSnapshot(): SnapshotView {
    const isTimed = hasRule(this.#level, 'serviceTime')
    const hasValues = isTimed && this.#valueBytes > 0
    const view = this.#views.open()
    const locks = this.#locks
    const head = { fence: this.#fence, clock: this.#clock }
    const { size } = this.#tickets
    function* tickets(): Generator<LockTicket> {
      for (const { holders, waiting } of locks.values(view)) {
        for (const ticket of holders.values(view)) yield view.of(ticket)
        for (const ticket of waiting.values(view)) yield view.of(ticket)
      }
    }
    const deadlineBytes = isTimed ? U32.minBytes + size * U53.minBytes : 0
    const bytes = 2 * U32.minBytes + HEAD.minBytes + size * TICKET.minBytes + this.#nameBytes + deadlineBytes
    const valueBytes = hasValues ? U32.minBytes + size * BYTES.minBytes + this.#valueBytes : 0
    return encodedView(bytes + valueBytes, view, function* (fields) {
      fields.u32(hasValues ? VALUES_VERSION : isTimed ? TIMED_VERSION : FIRST_VERSION)
      HEAD.write(fields, head)
      fields.u32(size)
      yield* eachOf(tickets(), ticket => TICKET.write(fields, ticket))
      if (!isTimed) return
      fields.u32(size)
      yield* eachOf(tickets(), ({ expiresAt }) => fields.u53(expiresAt ?? 0))
      if (!hasValues) return
      fields.u32(size)
      yield* eachOf(tickets(), ({ value }) => BYTES.write(fields, value ?? NO_VALUE))
    })
  }

  /** Replaces the whole state without reporting grants: the caller must look up its own tickets afterwards. */
  *restoreInSteps(input: SnapshotInput): RestoreSteps {
    const version = yield* input.one(U32.read)
    if (version !== FIRST_VERSION && version !== TIMED_VERSION && version !== VALUES_VERSION)
      throw new RangeError(`the lock state has format version ${version}, not ${FIRST_VERSION}`)
    const { fence, clock } = yield* input.one(HEAD.read)
    const next = new LockTable(this.#output, this.#invariants.report)
    next.#fence = fence
    const tickets: LockTicket[] = []
    yield* input.list(TICKET.read, saved => tickets.push(next.#restoreTicket(Object.assign(saved, { expiresAt: 0 }))))
    let index = 0
    if (version !== FIRST_VERSION) {
      yield* input.list(U53.read, expiresAt => {
        if (index < tickets.length) tickets[index++]!.expiresAt = expiresAt
      })
    }
    if (version === VALUES_VERSION) {
      index = 0
      yield* input.list(BYTES.read, value => {
        if (index < tickets.length) next.#setValue(tickets[index++]!, value)
      })
    }
    return () => {
      this.#fence = fence
      this.#clock = clock
      this.#adoptLocks(next)
    }
  }

  #restoreTicket(ticket: LockTicket): LockTicket {
    const { kind, name } = ticket
    const key = keyOf(kind, name)
    const lock = this.#locks.get(key) ?? createLock(kind, name, this.#views)
    this.#locks.set(key, lock)
    this.#tickets.add(ticket)
    this.#count(ticket, 1)
    if (ticket.fence === 0) lock.waiting.add(ticket)
    else {
      this.#invariants.note(holderViolation(ticket, lock.holders, this.#fence))
      lock.holders.add(ticket)
      lock.isShared = ticket.isShared
    }
    this.#index(lock)
    return ticket
  }

  #adoptLocks(other: LockTable): void {
    this.#views = other.#views
    this.#locks = other.#locks
    this.#notable = other.#notable
    this.#tickets = other.#tickets
    this.#counts = other.#counts
    this.#nameBytes = other.#nameBytes
    this.#valueBytes = other.#valueBytes
  }
}

function keyOf(kind: LockKindCode, name: string): string {
  return `${kind}${name}`
}

function createLock(kind: LockKindCode, name: string, views: HeapViews): Lock {
  return { kind, name, holders: new ViewedSet(views), isShared: false, waiting: new ViewedSet(views) }
}

function isNotable({ kind, holders, waiting }: Lock): boolean {
  return (kind === LockKind.ELECTION ? holders : waiting).size > 0
}

/** True if compatible with the holders. */
function canHold({ holders, isShared }: Lock, ticket: LockTicket): boolean {
  if (holders.size === 0) return true
  // rule: only-shared-holders-coexist
  return isShared && ticket.isShared
}

function answerOf({ fence }: LockTicket): LockAnswer {
  return fence === 0 ? { state: 'waiting' } : { state: 'held', fence }
}
