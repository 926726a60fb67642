// The API of locks and elections. Each grant has a signal that aborts when it is lost. state.ts is the state machine
// that decides who holds what, and ../service/claims.ts tracks the requests of this process.

// biome-ignore-all lint/complexity/noArguments: surplus arguments are reported, and must not appear in the signatures.

import { escapeControls } from '../../../base/printable.js'
import { checkBoolean } from '../../core/arguments.js'
import { FeatureKey } from '../../core/context.js'
import { WaitTimeoutError } from '../../core/errors.js'
import { EventStream, type Tracking } from '../../core/event-stream.js'
import type { ClusterHandle } from '../../core/handle.js'
import { checkOptions } from '../../core/options.js'
import { checkSurplusArguments } from '../../core/surplus-arguments.js'
import type { Timer } from '../../core/timers.js'
import { checkName } from '../../core/values.js'
import { checkTime, WAIT_CHECKS, type WaitOptions } from '../../core/wait-options.js'
import { withDates } from '../client/server-caller.js'
import { clock, dateOf } from '../common/clock.js'
import type { CreateSink, EventSink } from '../common/event-sink.js'
import type { Claim, ClaimRequest } from '../service/claim.js'
import { ExpiringClaims } from '../service/expiring-claims.js'
import { ServiceReplica } from '../service/service-replica.js'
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
import { ThinLeader } from './thin-leader.js'

const LOCKS = new FeatureKey<LockService>()

/** How long `followLeader` keeps the last known leader while the replica catches up or waits for other replicas. */
const CATCH_UP_MS = 2000

/** After a timeout, a thin client waits this long for the server to name the holder. */
const HOLDER_MS = 500

const ELECTION_CHECKS = { ...WAIT_CHECKS, ttlMs: checkTime }
const LOCK_CHECKS = { ...ELECTION_CHECKS, shared: checkBoolean }

export interface LockOptions extends WaitOptions {
  /** Acquires the lock in shared mode, together with other shared holders. */
  readonly shared?: boolean
  /** The lock expires after this time, even if its holder hangs. `renew` restarts the time. */
  readonly ttlMs?: number
}

export interface ElectionOptions extends WaitOptions {
  /** The leadership expires after this time, even if the leader hangs. `renew` restarts the time. */
  readonly ttlMs?: number
}

export interface LockHolder {
  readonly nodeId: number
  readonly pid: number
  /** The time of the grant, or of the request for a waiter, by the clock of the client's node. */
  readonly since: Date
}

export interface LockInfo {
  readonly name: string
  readonly holders: readonly (LockHolder & { readonly fence: number })[]
  readonly waiting: readonly LockHolder[]
}

export interface Leader extends LockHolder {
  /** The leader's term, which increases with every new leader. */
  readonly term: number
}

export interface LeaderEvent {
  /** The current leader. Undefined if there is none, or if this node has no majority and cannot know. */
  readonly leader: Leader | undefined
}

interface Request extends ClaimRequest {
  readonly kind: LockKindCode
  readonly name: string
  readonly isShared: boolean
}

/** A granted lock or leadership, valid until it is released or lost. */
class Ownership {
  readonly name: string
  readonly #service: LockService
  readonly #claim: Claim<Request, LockTicket>

  constructor(service: LockService, claim: Claim<Request, LockTicket>) {
    this.name = claim.request.name
    this.#service = service
    this.#claim = claim
  }

  /** Aborts when the lock or leadership is lost; `signal.reason` gives the cause. */
  get signal(): AbortSignal {
    return this.#claim.signal
  }

  protected get number(): number {
    return this.#claim.ticket!.fence
  }

  /** Restarts the time to live (`ttlMs`). Rejects with OwnershipLostError if the lock or leadership is lost. */
  async renew(): Promise<void> {
    const advice = 'It restarts the ttlMs that was passed to lock or elect.'
    checkSurplusArguments('renew', arguments, [], this.#service.replica.cluster.context, advice)
    await this.#service.renew(this.#claim)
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
   * The fencing token, which is higher than that of every earlier holder of any lock. Pass it to the protected
   * resource. A resource that rejects lower tokens than it has seen is safe from a holder that has lost the lock
   * without noticing.
   */
  get fence(): number {
    return this.number
  }

  /** Releases the lock. Resolves when other clients can acquire it. */
  release(): Promise<void> {
    return this.free()
  }
}

export class Lead extends Ownership {
  /** The term of this leadership, higher than that of every earlier leader. */
  get term(): number {
    return this.number
  }

  /** Gives up the leadership. Resolves when another client can become the leader. */
  resign(): Promise<void> {
    return this.free()
  }
}

interface Follower {
  readonly name: string
  readonly stream: EventSink<LeaderEvent>
  readonly thin: ThinLeader
  term: number | undefined
}

export function lockServiceOf(cluster: ClusterHandle): LockService {
  return cluster.context.feature(LOCKS, () => new LockService(cluster))
}

export class LockService extends ExpiringClaims<Request, LockTicket> {
  readonly replica: ServiceReplica<LockTable, LockAnswer>
  readonly #followers = new Set<Follower>()
  #hasMajority = true
  #waitTimer: Timer | undefined

  constructor(cluster: ClusterHandle) {
    super()
    this.replica = new ServiceReplica(cluster, 'locks', () => new LockTable(this), this)
  }

  async lock(name: string, options: LockOptions = {}): Promise<Lock> {
    checkName('name', name)
    checkOptions(options, LOCK_CHECKS, 'lock', this.replica.cluster.context)
    const request = { kind: LockKind.LOCK, name, ttlMs: options.ttlMs ?? 0, isShared: options.shared === true }
    return new Lock(this, await this.#acquire(request, options))
  }

  async elect(name: string, options: ElectionOptions = {}): Promise<Lead> {
    checkName('name', name)
    checkOptions(options, ELECTION_CHECKS, 'elect', this.replica.cluster.context)
    const request = { kind: LockKind.ELECTION, name, ttlMs: options.ttlMs ?? 0, isShared: false }
    return new Lead(this, await this.#acquire(request, options))
  }

  #acquire(request: Request, options: WaitOptions): Promise<Claim<Request, LockTicket>> {
    const claiming = this.claim(request, options)
    return options.waitMs === undefined ? claiming : claiming.catch(error => this.#nameHolder(request, error))
  }

  /** Rethrows the error. A thin client first adds the holder to that of a timeout. */
  async #nameHolder(request: Request, error: unknown): Promise<never> {
    const { thin, timers } = this.replica
    const [unavailable] = this.unavailable(request)
    if (
      thin === undefined ||
      !(error instanceof WaitTimeoutError) ||
      !error.message.startsWith(escapeControls(unavailable))
    )
      throw error
    const { text } = await new Promise<{ text?: string }>(resolve => {
      const timer = timers.after(HOLDER_MS, () => resolve({}))
      const asking = thin.server.call('service.holder', { kind: request.kind, name: request.name })
      asking.then(resolve, () => resolve({})).finally(() => timer.cancel())
    })
    throw text === undefined ? error : new WaitTimeoutError(`${error.message}: ${text}`)
  }

  /** The locks or elections that are held, with their waiters. */
  async list(kind: LockKindCode = LockKind.LOCK): Promise<readonly LockInfo[]> {
    const { replica } = this
    const call = kind === LockKind.LOCK ? 'lock.list' : 'election.list'
    return replica.query(
      async server => withDates(await server.list<{ locks: readonly LockInfo[] }>(call)).locks,
      async () => lockInfosOf(replica.checkCopy(await replica.sync()), kind),
    )
  }

  async leader(name: string): Promise<Leader | undefined> {
    checkName('name', name)
    const { replica } = this
    return replica.query(
      async server => withDates(await server.call<LeaderEvent>('election.leader', { name })).leader,
      async () => leaderOf(replica.checkCopy(await replica.sync()).holder(LockKind.ELECTION, name)),
    )
  }

  followLeader(name: string): Promise<Tracking<LeaderEvent>> {
    return this.follow(name, (what, onStop) => new EventStream<LeaderEvent>(what, onStop))
  }

  async follow<Sink extends EventSink<LeaderEvent>>(name: string, createSink: CreateSink<Sink>): Promise<Sink> {
    const sentAt = this.replica.timers.now()
    const leader = await this.leader(name)
    this.lease.confirm(sentAt)
    const stream = createSink(`the leaders of '${name}'`, async () => {
      this.#followers.delete(follower)
      await thin.stop()
    })
    const thin = new ThinLeader(this.replica, name, () => this.#notify(follower))
    thin.leader = leader
    const follower: Follower = { name, stream, thin, term: leader?.term }
    this.#followers.add(follower)
    stream.push({ leader })
    this.lease.keep()
    if (this.replica.thin !== undefined) await thin.observe()
    return stream
  }

  override activeChanged(isActive: boolean, reason: string, keepsOwnership = false): void {
    super.activeChanged(isActive, reason, keepsOwnership)
    if (isActive && this.replica.thin !== undefined) for (const { thin } of this.#followers) thin.observe()
    this.#waitTimer?.cancel()
    if (keepsOwnership) this.#waitTimer = this.replica.timers.after(CATCH_UP_MS, () => this.#setMajority(false)).unref()
    else this.#setMajority(isActive)
  }

  #setMajority(hasMajority: boolean): void {
    this.#hasMajority = hasMajority
    this.changed(undefined)
  }

  protected override needsLease(): boolean {
    return this.#followers.size > 0 || super.needsLease()
  }

  protected override leaseChanged(isValid: boolean): void {
    super.leaseChanged(isValid)
    this.changed(undefined)
  }

  override closed(error: Error, willRestart = false): void {
    super.closed(error)
    this.changed(undefined)
    if (willRestart) return
    for (const { stream, thin } of this.#followers) {
      stream.end(error)
      thin.stop()
    }
    this.#followers.clear()
  }

  protected override changed(ticket: LockTicket | undefined): void {
    if (ticket?.kind === LockKind.LOCK || this.#followers.size === 0) return
    // Deferred until the command is applied, because the next leader may follow in the same command.
    queueMicrotask(() => {
      for (const follower of this.#followers) {
        if (ticket === undefined || ticket.name === follower.name) this.#notify(follower)
      }
    })
  }

  #notify(follower: Follower): void {
    const { thin, machine } = this.replica
    // The stream of a thin client already has the server's judgement, in order with the changes.
    const hasMajority = thin === undefined ? this.#hasMajority : thin.state !== 'closed'
    // rule: no-leader-without-majority
    const isKnown = hasMajority && this.lease.isValid
    const latest =
      thin === undefined ? leaderOf(machine.holder(LockKind.ELECTION, follower.name)) : follower.thin.leader
    const leader = isKnown ? latest : undefined
    if (leader?.term === follower.term) return
    follower.term = leader?.term
    follower.stream.push({ leader })
  }

  protected async ask({ request, number, mayWait }: Claim<Request, LockTicket>): Promise<boolean> {
    const pid = request.clientPid ?? process.pid
    const command = acquireCommand({ ...request, number, mayWait, pid, clock: clock(this.replica.timers) })
    return (await this.replica.submit(command)).state !== 'busy'
  }

  protected free(numbers: readonly number[], placed: () => void): Promise<void> {
    return this.replica.submitIfOpen(releaseCommand(numbers, clock(this.replica.timers)), placed)
  }

  protected renewCommand(number: number): Uint8Array {
    return renewCommand(number)
  }

  protected expireCommand(tickets: readonly LockTicket[]): Uint8Array {
    return expireCommand(tickets, clock(this.replica.timers))
  }

  protected isGranted({ fence }: LockTicket): boolean {
    return fence > 0
  }

  protected nameOf({ kind, name }: Request): string {
    return kind === LockKind.ELECTION ? `the leadership of '${name}'` : `the lock '${name}'`
  }

  protected unavailable(request: Request): readonly [string, string?] {
    const text = `${this.nameOf(request)} was not free`
    const holder = this.describeHolder(request.kind, request.name)
    return holder === undefined ? [text] : [text, holder]
  }

  /** For error messages: who holds the lock in this process's copy of the state. */
  describeHolder(kind: LockKindCode, name: string): string | undefined {
    const holder = this.replica.machine.holder(kind, name)
    if (holder === undefined) return undefined
    const { owner, pid, since } = holder
    return `process ${pid} on node ${owner.nodeId} has held it since ${dateOf(since).toISOString()}`
  }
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
