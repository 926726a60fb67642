// Locks and elections for programs. In: calls. Out: locks and leads, with a signal that aborts when they are lost. Who
// holds what is decided by ../../apps/locks.ts, on a majority of the nodes.

import { checkBoolean, checkOptions } from '../../core/arguments.js'
import { EventStream, type Tracking } from '../../core/event-stream.js'
import type { ClusterHandle } from '../../core/handle.js'
import { checkName } from '../../core/values.js'
import { checkTime, WAIT_CHECKS, type WaitOptions } from '../../core/wait-options.js'
import { type ClaimKind, ClaimService } from '../backend/claim-service.js'
import type { Claim, ClaimRequest } from '../backend/claims.js'
import { clock, dateOf, type ServiceReplica } from '../backend/service-replica.js'
import {
  acquireCommand,
  expireCommand,
  type LockAnswer,
  LockKind,
  type LockKindCode,
  type LockState,
  LockTable,
  type LockTicket,
  releaseCommand,
  renewCommand,
} from './state.js'

export interface LockOptions extends WaitOptions {
  /** Others may hold the lock at the same time, if they say the same. */
  readonly shared?: boolean
  /** After this time the lock is taken away, also if the program hangs. `renew` begins it again. */
  readonly ttlMs?: number
}

export interface ElectionOptions extends WaitOptions {
  /** After this time the lead ends, also if the program hangs. `renew` begins it again. */
  readonly ttlMs?: number
}

export interface LockHolder {
  readonly nodeId: number
  readonly pid: number
  /** When it got the lock, or asked for it, by the clock of its node. */
  readonly since: Date
}

export interface LockInfo {
  readonly name: string
  readonly holders: readonly (LockHolder & { readonly fence: number })[]
  readonly waiting: readonly LockHolder[]
}

export interface Leader extends LockHolder {
  /** Rises from leader to leader. */
  readonly term: number
}

export interface LeaderEvent {
  /** Undefined while nobody leads. */
  readonly leader: Leader | undefined
}

interface Request extends ClaimRequest {
  readonly kind: LockKindCode
  readonly name: string
  readonly isShared: boolean
}

/** What was granted, until it is given back or lost. */
class Ownership {
  readonly name: string
  readonly #service: ClaimService<LockTable, Request, LockTicket, LockAnswer>
  readonly #claim: Claim<Request, LockTicket>

  constructor(service: ClaimService<LockTable, Request, LockTicket, LockAnswer>, claim: Claim<Request, LockTicket>) {
    this.name = claim.request.name
    this.#service = service
    this.#claim = claim
  }

  /** Aborts when it is lost; `signal.reason` says why. */
  get signal(): AbortSignal {
    return this.#claim.signal
  }

  protected get number(): number {
    return this.#claim.given!.fence
  }

  /** Its `ttlMs` begins again. Rejects with OwnershipLostError if it is lost. */
  renew(): Promise<void> {
    return this.#service.renew(this.#claim)
  }

  protected free(): Promise<void> {
    return this.#service.release(this.#claim)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.free()
  }
}

export class Lock extends Ownership {
  /**
   * Higher than that of every earlier holder of any lock. Pass it to whatever the lock protects: what refuses lower
   * numbers than it has seen is safe from holders that do not know yet that they have lost the lock.
   */
  get fence(): number {
    return this.number
  }

  /** Resolves when others can have the lock. */
  release(): Promise<void> {
    return this.free()
  }
}

export class Lead extends Ownership {
  /** Higher than that of every earlier leader. */
  get term(): number {
    return this.number
  }

  /** Resolves when others can lead. */
  resign(): Promise<void> {
    return this.free()
  }
}

interface Follower {
  readonly name: string
  readonly stream: EventStream<LeaderEvent>
  term: number | undefined
}

export function lockServiceOf(cluster: ClusterHandle): LockService {
  return cluster.context.feature('locks', () => new LockService(cluster))
}

export class LockService {
  readonly #service: ClaimService<LockTable, Request, LockTicket, LockAnswer>
  readonly #followers = new Set<Follower>()

  constructor(cluster: ClusterHandle) {
    this.#service = new ClaimService(cluster, {
      ...LOCKS,
      changed: ticket => this.#changed(ticket),
      ended: error => {
        for (const { stream } of this.#followers) stream.end(error)
        this.#followers.clear()
      },
    })
  }

  get replica(): ServiceReplica<LockTable, LockAnswer> {
    return this.#service.replica
  }

  async lock(name: string, options: LockOptions = {}): Promise<Lock> {
    checkName('name', name)
    checkOptions(options, { ...WAIT_CHECKS, shared: checkBoolean, ttlMs: checkTime })
    const request = { kind: LockKind.LOCK, name, ttlMs: options.ttlMs ?? 0, isShared: options.shared === true }
    return new Lock(this.#service, await this.#service.claim(request, options))
  }

  async elect(name: string, options: ElectionOptions = {}): Promise<Lead> {
    checkName('name', name)
    checkOptions(options, { ...WAIT_CHECKS, ttlMs: checkTime })
    const request = { kind: LockKind.ELECTION, name, ttlMs: options.ttlMs ?? 0, isShared: false }
    return new Lead(this.#service, await this.#service.claim(request, options))
  }

  /** Those that are held, with those that wait for them. */
  async list(kind: LockKindCode = LockKind.LOCK): Promise<readonly LockInfo[]> {
    return lockInfosOf(await this.#service.replica.sync(), kind)
  }

  async leader(name: string): Promise<Leader | undefined> {
    checkName('name', name)
    return leaderOf((await this.#service.replica.sync()).holder(LockKind.ELECTION, name))
  }

  async followLeader(name: string): Promise<Tracking<LeaderEvent>> {
    const leader = await this.leader(name)
    const stream = new EventStream<LeaderEvent>(`the leaders of '${name}'`, async () => {
      this.#followers.delete(follower)
    })
    const follower: Follower = { name, stream, term: leader?.term }
    this.#followers.add(follower)
    stream.push({ leader })
    return stream
  }

  #changed(ticket: LockTicket | undefined): void {
    if (ticket?.kind === LockKind.LOCK || this.#followers.size === 0) return
    // After the command: one leader may follow another at once.
    queueMicrotask(() => {
      for (const follower of this.#followers) {
        if (ticket === undefined || ticket.name === follower.name) this.#tell(follower)
      }
    })
  }

  #tell(follower: Follower): void {
    const leader = leaderOf(this.#service.replica.machine.holder(LockKind.ELECTION, follower.name))
    if (leader?.term === follower.term) return
    follower.term = leader?.term
    follower.stream.push({ leader })
  }
}

const LOCKS: ClaimKind<LockTable, Request, LockTicket, LockAnswer> = {
  service: 'locks',
  create: output => new LockTable(output),
  isHeld: ({ fence }) => fence > 0,
  ask: (number, request, mayWait) => acquireCommand({ ...request, number, mayWait, pid: process.pid, clock: clock() }),
  isRefusal: ({ state }) => state === 'busy',
  free: numbers => releaseCommand(numbers, clock()),
  renew: renewCommand,
  expire: tickets => expireCommand(tickets, clock()),
  nameOf: ({ kind, name }) => (kind === LockKind.ELECTION ? `the lead of '${name}'` : `the lock '${name}'`),
  missing(request, table) {
    const words = `${LOCKS.nameOf(request)} was not free`
    const holder = table.holder(request.kind, request.name)
    if (holder === undefined) return [words]
    const { owner, pid, since } = holder
    return [words, `process ${pid} on node ${owner.nodeId} has had it since ${dateOf(since).toISOString()}`]
  },
}

function leaderOf(holder: LockTicket | undefined): Leader | undefined {
  return holder === undefined ? undefined : { ...holderOf(holder), term: holder.fence }
}

export function lockInfosOf(table: LockTable, wanted: LockKindCode): readonly LockInfo[] {
  return [...table.states()].filter(({ kind }) => kind === wanted).map(infoOf)
}

function infoOf({ name, holders, waiting }: LockState): LockInfo {
  return {
    name,
    holders: holders.map(ticket => ({ ...holderOf(ticket), fence: ticket.fence })),
    waiting: waiting.map(holderOf),
  }
}

function holderOf({ owner: { nodeId }, pid, since }: LockTicket): LockHolder {
  return { nodeId, pid, since: dateOf(since) }
}
