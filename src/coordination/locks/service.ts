// The locks and elections of one process: its requests, and the leaders that it follows. In: the calls of api.ts, and
// the status of the service. Out: reads and writes on the store.

import { conditionOf, OwnershipLostError, WaitTimeoutError, withCondition } from '../../connection/core/errors.js'
import type { DisposableTracking } from '../../connection/core/event-stream.js'
import { abortableStream, EventStream, stoppedIfUnreachable } from '../../connection/core/event-stream.js'
import { type CallOptions, signalIn } from '../../connection/core/validation/call-options.js'
import { checkName } from '../../connection/core/validation/values.js'
import { unlessAborted, type WaitOptions } from '../../connection/core/validation/wait-options.js'
import type { CreateSink, EventSink } from '../calls/event-sink.js'
import type { Claim, ClaimRequest } from '../claims/claim.js'
import { ExpiringClaims } from '../claims/expiring-claims.js'
import type { HolderName } from '../fencing/mark-writes.js'
import type { DataServices } from '../queues/service.js'
import type { LockKindCode } from './kind.js'
import { LockKind } from './kind.js'
import { decodeLeader, isSameLeader } from './leader-value.js'
import type {
  Leader,
  LeaderEvent,
  LeaderObserver,
  LockAccess,
  LockInfo,
  LockStore,
  OwnLockTicket,
  StoredLeader,
} from './store.js'

interface Request extends ClaimRequest {
  readonly kind: LockKindCode
  readonly name: string
  readonly isShared: boolean
  readonly value?: Uint8Array | undefined
}

export type LockClaim = Claim<Request, OwnLockTicket>

interface Follower {
  readonly name: string
  readonly stream: EventSink<LeaderEvent>
  store: LockStore
  observer: LeaderObserver
  readonly report: (leader: StoredLeader | undefined) => void
  reported: StoredLeader | undefined
}

export class LockService extends ExpiringClaims<Request, OwnLockTicket> {
  readonly access: LockAccess
  readonly data: DataServices
  readonly #followers = new Set<Follower>()

  constructor(access: LockAccess, data: DataServices) {
    super()
    this.data = data
    this.access = access
  }

  override claim(request: Request, options: WaitOptions, spentMs = 0): Promise<LockClaim> {
    const claiming = super.claim(request, options, spentMs)
    return options.waitMs === undefined ? claiming : claiming.catch(error => this.#nameHolder(request, error, options))
  }

  /** Rethrows the error, and adds the holder to that of a timeout. */
  async #nameHolder(request: Request, error: Error, { signal }: WaitOptions): Promise<never> {
    // The reason of an abort may be the timeout of another lock.
    if (conditionOf(error) !== 'unavailable' || error === signal?.reason) throw error
    const holder = await this.access.store.describeHolder(request.kind, request.name)
    throw holder === undefined
      ? error
      : withCondition(new WaitTimeoutError(`${error.message}: ${holder}`), 'unavailable')
  }

  async list(kind: LockKindCode = LockKind.LOCK, options?: CallOptions): Promise<readonly LockInfo[]> {
    return this.access.read(store => store.list(kind), signalIn(options, 'locks', this.data.context))
  }

  async publish(claim: LockClaim, value: Uint8Array, signal?: AbortSignal): Promise<void> {
    this.checkHeld(claim)
    const writing = this.access.write('lock.publish', { number: claim.number, value }, signal && { signal })
    if ((await unlessAborted(claim.signal, writing)).state === 'gone')
      throw new OwnershipLostError(`${this.nameOf(claim.request)} was lost before the value was published`)
  }

  async leader<Value>(name: string, options?: CallOptions): Promise<Leader<Value> | undefined> {
    return decodeLeader(await this.storedLeader(name, signalIn(options, 'leader', this.data.context)))
  }

  async storedLeader(name: string, signal?: AbortSignal): Promise<StoredLeader | undefined> {
    checkName('name', name)
    return this.access.read(store => store.leader(name), signal)
  }

  async followLeader<Value>(name: string, options?: CallOptions): Promise<DisposableTracking<LeaderEvent<Value>>> {
    return stoppedIfUnreachable(
      await abortableStream(signalIn(options, 'followLeader', this.data.context), () =>
        this.follow(name, (what, onStop) => new EventStream<LeaderEvent<Value>>(what, onStop), decodeLeader),
      ),
    )
  }

  async follow<Sink extends EventSink<LeaderEvent>>(
    name: string,
    createSink: CreateSink<Sink>,
    decode = (leader: StoredLeader | undefined): Leader | undefined => leader,
  ): Promise<Sink> {
    const sentAt = this.access.timers.now()
    const leader = await this.storedLeader(name)
    this.lease.confirm(sentAt)
    const stream = createSink(`the leaders of '${name}'`, async () => {
      this.#followers.delete(follower)
      await follower.observer.stop()
    })
    const { store } = this.access
    const observer = store.observe(name, leader, () => this.#notify(follower))
    const report: Follower['report'] = next => stream.push({ leader: decode(next) }, next?.value?.length)
    const follower: Follower = { name, stream, store, observer, report, reported: leader }
    this.#followers.add(follower)
    report(leader)
    this.lease.keep()
    await observer.start()
    return stream
  }

  override activeChanged(isActive: boolean, reason: string, keepsOwnership = false): void {
    super.activeChanged(isActive, reason, keepsOwnership)
    if (isActive) for (const follower of this.#followers) this.#resume(follower)
  }

  #resume(follower: Follower): void {
    const { store } = this.access
    if (follower.store !== store) {
      follower.observer.stop()
      follower.store = store
      follower.observer = store.observe(follower.name, undefined, () => this.#notify(follower))
    }
    follower.observer.start()
  }

  protected override needsLease(): boolean {
    return this.#followers.size > 0 || super.needsLease()
  }

  protected override leaseChanged(isValid: boolean): void {
    super.leaseChanged(isValid)
    this.#notifyAll()
  }

  override closed(error: Error, willRestart = false): void {
    super.closed(error)
    this.#notifyAll()
    if (willRestart) return
    for (const { stream, observer } of this.#followers) {
      stream.end(error)
      observer.stop()
    }
    this.#followers.clear()
  }

  /** Deferred: if the service closes, the followers end with that cause. */
  #notifyAll(): void {
    queueMicrotask(() => {
      for (const follower of this.#followers) this.#notify(follower)
    })
  }

  #notify(follower: Follower): void {
    const { observer } = follower
    // rule: no-leader-without-majority
    const isKnown = observer.isCurrent && this.lease.isValid
    const leader = isKnown ? observer.leader : undefined
    if (isSameLeader(leader, follower.reported)) return
    follower.reported = leader
    follower.report(leader)
  }

  protected async ask({ request, number, mayWait, terms }: LockClaim): Promise<boolean> {
    const { kind, name, isShared, ttlMs, value, clientPid: pid = process.pid } = request
    const args = { number, kind, name, isShared, mayWait, pid, ttlMs }
    const { state } = await (value === undefined
      ? this.access.write('lock.request', args, terms)
      : this.access.write('lock.campaign', { number, name, mayWait, pid, ttlMs, value }, terms))
    return state !== 'busy'
  }

  protected free(numbers: readonly number[], placed: () => void): Promise<void> {
    return this.access.writeIfOpen('lock.release', { numbers }, placed)
  }

  protected async restartTtl({ number }: LockClaim, signal?: AbortSignal): Promise<void> {
    await this.access.write('lock.renew', { number }, signal && { signal })
  }

  protected ticketOf(number: number): OwnLockTicket | undefined {
    return this.access.store.ticket(number)
  }

  protected isGranted({ fence }: OwnLockTicket): boolean {
    return fence > 0
  }

  protected holderOf({ request: { kind, name, isShared } }: LockClaim): HolderName {
    return { kind: kind === LockKind.ELECTION ? 'election' : 'lock', name, shared: isShared }
  }

  protected nameOf({ kind, name }: Request): string {
    return kind === LockKind.ELECTION ? `the leadership of '${name}'` : `the lock '${name}'`
  }

  protected unavailable(request: Request): string {
    return `${this.nameOf(request)} was not free`
  }
}
