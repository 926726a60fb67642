// The client side of the SA Forum lock service, one per cluster handle: open resources, and locks that are held or
// requested. In: calls of api.ts. Out: results or an SaError, and lock waiter callbacks. The replicated state
// (state.ts) is the authority: after every interruption, everything is looked up in it again.

import { randomInt } from 'node:crypto'
import { FeatureKey } from '../../connection/core/context.js'
import { CommandOutdatedError, ResultUnknownError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { Timer } from '../../connection/core/timers.js'
import type { Claim, ClaimRequest } from '../../coordination/claims/claim.js'
import { Claims } from '../../coordination/claims/claims.js'
import { firstNumberOf, type Ticket } from '../../coordination/claims/tickets.js'
import { ServiceReplica } from '../../coordination/service/service-replica.js'
import type { ServiceView } from '../../coordination/service/store-access.js'
import {
  SA_AIS_ERR_BAD_HANDLE,
  SA_AIS_ERR_INTERRUPT,
  SA_AIS_ERR_NO_RESOURCES,
  SA_AIS_ERR_NOT_EXIST,
  SA_AIS_ERR_TRY_AGAIN,
} from '../common/ais.js'
import type { SaClient } from '../common/client.js'
import type { CommandOwner } from '../common/client-replica.js'
import { clientAsOwner, reportExit } from '../common/client-replica.js'
import { openaisRefusesGrant } from '../common/openais.js'
import { SaError, within } from '../common/session.js'
import { warn } from '../common/warnings.js'
import {
  closeLckCommand,
  type LckLockRequest,
  lockLckCommand,
  openLckCommand,
  orphanLckCommand,
  purgeLckCommand,
  unlockLckCommand,
} from './commands.js'
import type { HeldLocks } from './held.js'
import type { LckLock } from './locks.js'
import { Revoker } from './revoker.js'
import { type LckAnswer, LckTable } from './state.js'

const LCK_STATE = new FeatureKey<LckState>()

const SERVICE = 'sa locks'
/** How long a partitioned node waits for a lock. Commands wait as long (see `quorumTimeoutMs`). */
const PARTITIONED_MS = 10_000
/** The retry delay after the cleanup commands have failed. */
const RETRY_MS = 100

/** One client session of the lock service, created by `saLckInitialize`. */
export interface LckUser {
  readonly connection: number
  readonly opened: Set<OpenedLck>
  readonly held: HeldLocks
  /** The value of `lock.orphan_on_close` at the initialization. */
  readonly orphansOnClose: boolean
  /** Called when a request waits for a lock that this client holds. Undefined without a callback. */
  readonly blocked: ((held: WantedLck, waiter: LckLock) => void) | undefined
}

/** A resource that a client has opened. */
export interface OpenedLck {
  readonly number: number
  readonly name: string
  readonly user: LckUser
  readonly thread: number | undefined
  /** The vertex in the wait-for graph. */
  readonly connection: number
  readonly locks: Set<WantedLck>
  /** True once the open command is committed. */
  isOpen: boolean
}

export type LckWish = Pick<LckLockRequest, 'isExclusive' | 'isOrphanable' | 'isQueued' | 'signal'>

/** A lock that a client holds or waits for. */
export interface WantedLck extends ClaimRequest {
  readonly id: bigint
  readonly opened: OpenedLck
  readonly wish: LckWish
  readonly state: LckState
  /** Cancels the request. */
  readonly control: AbortController
  /** The lock's number in the replicated state, once it was requested. */
  number: number
  refusal: LckAnswer | undefined
  /** False if the request must not wait for a revocation that has failed once. */
  mayWait: boolean
  isRevoking: boolean
  claim: Claim<WantedLck, LckLock> | undefined
}

/** The locks of all cluster handles in this process, because the C API identifies a lock by its id alone. */
const wanted = new Map<bigint, WantedLck>()
/** Starts at random, so that an id from before a restart of the coordination server does not name another lock. */
let lastId = randomInt(2 ** 31)

export function clientOfLck(id: bigint): SaClient | undefined {
  return wanted.get(id)?.state.client
}

/** Throws NOT_EXIST for a lock that was unlocked, refused or lost. */
export function wantedLck(id: bigint): WantedLck {
  const lock = wanted.get(id)
  if (lock === undefined) throw new SaError(SA_AIS_ERR_NOT_EXIST)
  return lock
}

/** A lock id is the node id followed by a 32-bit counter that wraps around. */
function nextId(nodeId: number): bigint {
  for (;;) {
    lastId = (lastId + 1) >>> 0
    const id = (BigInt(nodeId) << 32n) | BigInt(lastId)
    if (!wanted.has(id)) return id
  }
}

export function lckStateOf(cluster: ClusterHandle): LckState {
  return cluster.context.feature(LCK_STATE, () => new LckState(cluster))
}

export class LckState extends Claims<WantedLck, LckLock> {
  readonly replica: ServiceReplica<LckTable, LckAnswer>
  /** Set if these are the locks of a client of the coordination server. */
  readonly client: SaClient | undefined
  readonly owner: CommandOwner<LckAnswer>
  readonly revoker: Revoker
  /** The numbers of the locks that must become orphans instead of being released. */
  readonly #orphans = new Set<number>()
  /** Each resolves when a release that waits for checkpoint changes has been submitted. */
  readonly #releasing = new Set<Promise<void>>()
  /** In a coordination server: the states of its clients, by connection. They share this replica. */
  readonly #served = new Map<number, LckState>()
  readonly #opened = new Map<number, OpenedLck>()
  /** The requested locks, keyed by their number in the replicated state. */
  readonly #locks = new Map<number, WantedLck>()
  #lastOpened = 0
  #lastConnection: number
  /** The position of the last request of which holders were notified. */
  #notifiedUpTo = 0
  #isReconciling = false
  #partitionTimer: Timer | undefined

  constructor(cluster: ClusterHandle, client?: SaClient) {
    super()
    this.client = client
    this.#lastConnection = firstNumberOf(client?.pid ?? process.pid)
    this.replica =
      client === undefined
        ? new ServiceReplica(cluster, SERVICE, () => this.#createTable(), this)
        : lckStateOf(cluster).replica
    this.owner = client === undefined ? this.replica : clientAsOwner(client, this.replica)
    this.revoker = client === undefined ? new Revoker(this.replica) : lckStateOf(cluster).revoker
  }

  get access(): ServiceView {
    return this.replica
  }

  /** The state of a client. It is an owner of its own, so that its exit leaves orphan locks behind. */
  of(client: SaClient): LckState {
    client.exited.throwIfAborted()
    const known = this.#served.get(client.connection)
    if (known !== undefined) return known
    const state = new LckState(client.cluster, client)
    state.isActive = this.isActive
    this.#served.set(client.connection, state)
    client.exited.addEventListener('abort', () => {
      this.#served.delete(client.connection)
      reportExit(client, this.replica)
    })
    return state
  }

  /** Undefined for a ticket of another process. */
  #stateOf(ticket: Ticket): LckState | undefined {
    const state = this.#served.get(ticket.owner.pid) ?? this
    return state.owner.isOwn(ticket) ? state : undefined
  }

  connect(user: Omit<LckUser, 'connection' | 'opened'>): LckUser {
    return { connection: ++this.#lastConnection, opened: new Set(), ...user }
  }

  /** Threads that share a session can wait for each other, so each one is a vertex of its own. */
  #connectionOf(user: LckUser, thread: number | undefined): number {
    if (thread === undefined) return user.connection
    for (const opened of user.opened) if (opened.thread === thread) return opened.connection
    return ++this.#lastConnection
  }

  /** Opens a resource. `waitMs`: the timeout, or undefined for none. */
  async open(user: LckUser, name: string, isCreating: boolean, waitMs: number | undefined): Promise<OpenedLck> {
    const thread = this.client?.thread
    const connection = this.#connectionOf(user, thread)
    const opened: OpenedLck = {
      number: ++this.#lastOpened,
      name,
      user,
      thread,
      connection,
      locks: new Set(),
      isOpen: false,
    }
    this.#opened.set(opened.number, opened)
    user.opened.add(opened)
    try {
      const answer = await within(this.replica.timers, waitMs, this.#submit(openCommand(opened, isCreating)))
      if (answer === 'absent') throw new SaError(SA_AIS_ERR_NOT_EXIST)
      if (!this.#opened.has(opened.number)) throw new SaError(SA_AIS_ERR_BAD_HANDLE)
      opened.isOpen = true
      return opened
    } catch (error) {
      // If the command is committed later, it is closed again: see `openChanged`.
      this.#forgetOpened(opened)
      throw error
    }
  }

  /**
   * Closes resources and releases their locks. Resolves when other clients can acquire them, or at once on a
   * partitioned node.
   */
  async close(closed: readonly OpenedLck[]): Promise<void> {
    const locks = (): readonly WantedLck[] => closed.flatMap(opened => [...opened.locks])
    await closed[0]?.user.held.release(locks, () => this.#close(closed, locks()))
  }

  /** Delays new requests, which must not overtake a release, until the returned function is called. */
  beginRelease(): () => void {
    let resolve: () => void
    const releasing = new Promise<void>(own => {
      resolve = own
    })
    this.#releasing.add(releasing)
    return () => {
      this.#releasing.delete(releasing)
      resolve()
    }
  }

  /** The command that releases locks or closes resources, and leaves the orphans that are due. */
  #releaseCommand(locks: readonly number[], opens: readonly number[]): Uint8Array {
    for (const number of this.#orphans) if (this.ticketOf(number) === undefined) this.#orphans.delete(number)
    if (this.#orphans.size > 0) return orphanLckCommand([...this.#orphans], locks, opens)
    return opens.length > 0 ? closeLckCommand(opens) : unlockLckCommand(locks)
  }

  #noteOrphan({ number, claim, wish, opened }: WantedLck): void {
    if (claim !== undefined && wish.isOrphanable && opened.user.orphansOnClose) this.#orphans.add(number)
  }

  async #close(closed: readonly OpenedLck[], locks: readonly WantedLck[]): Promise<void> {
    for (const lock of locks) this.#noteOrphan(lock)
    for (const opened of closed) this.#forgetOpened(opened)
    const command = this.#releaseCommand(
      [],
      closed.map(({ number }) => number),
    )
    const closing = this.isActive ? this.#submit(command) : Promise.reject(new SaError(SA_AIS_ERR_TRY_AGAIN))
    const ended = locks.map(lock => {
      this.#forget(lock)
      if (lock.claim?.state === 'held') return this.finish(lock.claim, () => closing)
      return lock.control.abort(new SaError(SA_AIS_ERR_INTERRUPT))
    })
    // A failed command is repeated when the node rejoins.
    const results = await Promise.allSettled([closing, ...ended])
    if (results[0]!.status === 'rejected') this.#reconcile()
  }

  /** Creates a lock request. Call `granted` to submit it and wait for the result. */
  want(opened: OpenedLck, wish: LckWish): WantedLck {
    const lock: WantedLck = {
      id: nextId(this.owner.self.nodeId),
      opened,
      wish,
      state: this,
      control: new AbortController(),
      number: 0,
      refusal: undefined,
      mayWait: wish.isQueued,
      isRevoking: false,
      claim: undefined,
      ttlMs: 0,
    }
    wanted.set(lock.id, lock)
    opened.locks.add(lock)
    opened.user.held.requested(lock)
    return lock
  }

  /** Resolves to 'granted', or to the reason of the refusal. */
  async granted(lock: WantedLck, waitMs: number | undefined): Promise<LckAnswer> {
    try {
      const { signal } = lock.control
      lock.mayWait &&= waitMs !== 0
      const claim = await this.claim(lock, waitMs === undefined ? { signal } : { signal, waitMs })
      const refusal = openaisRefusesGrant()
      if (refusal !== undefined && ((await refusal) || claim.signal.aborted))
        lock.control.abort(new SaError(SA_AIS_ERR_TRY_AGAIN))
      lock.claim = claim
      if (signal.aborted) this.release(claim)
      signal.throwIfAborted()
      lock.opened.user.held.add(lock)
      const lose = (): void => {
        this.#noteOrphan(lock)
        this.#forget(lock)
        lock.opened.user.held.lose(lock, claim.signal.reason)
      }
      if (claim.signal.aborted) lose()
      else claim.signal.addEventListener('abort', lose)
      return 'granted'
    } catch (error) {
      this.#forget(lock)
      if (lock.refusal === undefined) throw errorOf(error)
      return lock.refusal
    }
  }

  /**
   * Releases a lock or cancels a waiting request. Resolves when other clients can acquire it. `waitMs`: undefined for
   * no timeout.
   */
  unlock(lock: WantedLck, waitMs?: number): Promise<void> {
    wanted.delete(lock.id)
    return within(
      this.replica.timers,
      waitMs,
      lock.opened.user.held.release(
        () => [lock],
        () => this.#unlock(lock),
      ),
    )
  }

  async #unlock(lock: WantedLck): Promise<void> {
    this.#forget(lock)
    if (lock.claim === undefined) {
      lock.control.abort(new SaError(SA_AIS_ERR_INTERRUPT))
      // A partitioned node cancels the request when it rejoins.
      if (this.isActive) await this.#submit(unlockLckCommand([lock.number]))
    } else if (lock.claim.state === 'held') {
      const answer = await this.finish(lock.claim, () => this.#release(lock.number))
      if (answer === 'absent') throw new SaError(SA_AIS_ERR_NOT_EXIST)
    } else throw new SaError(SA_AIS_ERR_NOT_EXIST)
  }

  /** Resolves with 'absent' if the cluster has already released the lock. */
  async #release(number: number): Promise<LckAnswer> {
    const command = unlockLckCommand([number])
    try {
      return await this.owner.submit(command)
    } catch (error) {
      const answer = await this.#submit(command)
      return error instanceof ResultUnknownError ? 'done' : answer
    }
  }

  async purge(opened: OpenedLck): Promise<void> {
    await this.#submitOpened(opened, () => this.#submit(purgeLckCommand(opened.number)))
  }

  protected free(numbers: readonly number[]): Promise<void> {
    return this.owner.submitIfOpen(this.#releaseCommand(numbers, []))
  }

  protected ticketOf(number: number): LckLock | undefined {
    return this.replica.machine.find(this.owner.self, number)
  }

  protected isGranted(lock: LckLock): boolean {
    if (!lock.isGranted || this.replica.machine.formerWriters(lock.open.resource.name).length === 0)
      return lock.isGranted
    const waiting = this.#locks.get(lock.number)
    if (waiting !== undefined && !waiting.isRevoking && this.isActive) this.#revokeFor(waiting)
    return false
  }

  async #revokeFor(lock: WantedLck): Promise<void> {
    lock.isRevoking = true
    try {
      await this.revoker.revoke()
    } catch (error) {
      const cause = (error as Error).message
      warn(
        `The lock of '${lock.opened.name}' is not granted until the checkpoint service has revoked the writes of its last holder: ${cause}`,
      )
      if (!lock.mayWait) lock.control.abort(new SaError(SA_AIS_ERR_TRY_AGAIN))
      await new Promise<void>(resolve => this.replica.timers.after(RETRY_MS, resolve))
    }
    lock.isRevoking = false
    this.lookUp(lock.number)
  }

  protected nameOf({ opened }: WantedLck): string {
    return `the lock of '${opened.name}'`
  }

  protected unavailable(lock: WantedLck): string {
    return `${this.nameOf(lock)} was not granted`
  }

  protected async ask({ number, request: lock, mayWait }: Claim<WantedLck, LckLock>): Promise<boolean> {
    const { opened, wish } = lock
    lock.number = number
    this.#locks.set(number, lock)
    const command = lockLckCommand({ ...wish, number, open: opened.number, mayWait })
    if (this.#releasing.size > 0) await Promise.all(this.#releasing)
    const answer = await this.#submitOpened(opened, () => {
      // The caller may have cancelled while the resource was reopened. Nothing would remove the queued request.
      if (this.#locks.get(number) !== lock) throw new SaError(SA_AIS_ERR_INTERRUPT)
      return this.owner.submit(command)
    })
    if (answer === 'granted' || answer === 'waiting') return true
    if (answer === 'full') throw new SaError(SA_AIS_ERR_NO_RESOURCES)
    lock.refusal = answer
    return false
  }

  /** Opens the resource again if the other nodes have closed it while this one was partitioned. */
  async #submitOpened(opened: OpenedLck, submit: () => Promise<LckAnswer>): Promise<LckAnswer> {
    for (;;) {
      const answer = await submit()
      if (answer !== 'absent') return answer
      if (!this.#opened.has(opened.number)) throw new SaError(SA_AIS_ERR_BAD_HANDLE)
      await this.#submit(openCommand(opened, true))
    }
  }

  /** Submits an idempotent command, and retries it while its outcome is unknown. */
  async #submit(command: Uint8Array): Promise<LckAnswer> {
    for (;;) {
      try {
        return await this.owner.submit(command)
      } catch (error) {
        // Retry if the outcome is unknown or the command was outdated. Without a majority, the retry is refused and the
        // loop ends.
        if (!(error instanceof ResultUnknownError || error instanceof CommandOutdatedError)) throw errorOf(error)
      }
    }
  }

  #createTable(): LckTable {
    return new LckTable({
      violated: this.replica.violations.report,
      changed: lock => this.#stateOf(lock)?.lookUp(lock.number),
      openChanged: (open, isOpen) => {
        const state = this.#stateOf(open)
        if (state !== undefined && state.#opened.has(open.number) !== isOpen) state.#reconcile()
      },
      blocked: (holder, waiter) => {
        const state = this.#stateOf(holder)
        if (state !== undefined) state.#notify(holder, waiter)
      },
    })
  }

  #notify(holder: LckLock, waiter: LckLock): void {
    this.#notifiedUpTo = Math.max(this.#notifiedUpTo, waiter.order)
    const held = this.#locks.get(holder.number)
    held?.opened.user.blocked?.(held, waiter)
  }

  override replaced(): void {
    for (const state of this.#served.values()) state.replaced()
    super.replaced()
    const missed = [...this.replica.machine.blockedBy(this.owner.self, this.#notifiedUpTo)]
    for (const [holder, waiter] of missed) this.#notify(holder, waiter)
    this.#reconcile()
  }

  override activeChanged(isActive: boolean, reason: string, keepsOwnership = false): void {
    for (const state of this.#served.values()) state.activeChanged(isActive, reason, keepsOwnership)
    this.#partitionTimer?.cancel()
    // rule: left-out-keeps-sa-locks
    super.activeChanged(isActive, reason, keepsOwnership)
    if (isActive) this.#reconcile()
    else this.#partitionTimer = this.replica.timers.after(PARTITIONED_MS, () => this.#cancelWaiting()).unref()
  }

  override closed(error: Error): void {
    this.#notifiedUpTo = 0
    for (const state of this.#served.values()) state.closed(error)
    super.closed(error)
  }

  #cancelWaiting(): void {
    for (const { claim, control } of this.#locks.values()) {
      if (claim === undefined) control.abort(new SaError(SA_AIS_ERR_TRY_AGAIN))
    }
  }

  /** Reconciles the replicated state with the resources that are open in this process. */
  async #reconcile(): Promise<void> {
    if (this.#isReconciling || !this.isActive) return
    this.#isReconciling = true
    // Changes of the same tick share one pass.
    await Promise.resolve()
    this.#isReconciling = false
    const there = new Set(this.replica.machine.opensOf(this.owner.self).map(({ number }) => number))
    const unwanted = [...there].filter(number => !this.#opened.has(number))
    const missing = [...this.#opened.values()].filter(({ isOpen, number }) => isOpen && !there.has(number))
    const commands = missing.map(opened => openCommand(opened, true))
    if (unwanted.length > 0) commands.push(this.#releaseCommand([], unwanted))
    try {
      await Promise.all(commands.map(command => this.owner.submitIfOpen(command)))
    } catch {
      this.replica.timers.after(RETRY_MS, () => this.#reconcile()).unref()
    }
  }

  #forget(lock: WantedLck): void {
    wanted.delete(lock.id)
    lock.opened.locks.delete(lock)
    this.#locks.delete(lock.number)
  }

  #forgetOpened(opened: OpenedLck): void {
    this.#opened.delete(opened.number)
    opened.user.opened.delete(opened)
  }
}

function openCommand({ number, name, user, connection }: OpenedLck, isCreating: boolean): Uint8Array {
  return openLckCommand({ number, name, connection, isCreating, hasCallback: user.blocked !== undefined })
}

/** Maps an unknown outcome to TRY_AGAIN. A retry is safe, because the library undoes such a command. */
function errorOf(error: unknown): unknown {
  return error instanceof ResultUnknownError ? new SaError(SA_AIS_ERR_TRY_AGAIN) : error
}
