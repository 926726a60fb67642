// The client side of locks and queues: it owns the claims of this process. A subclass supplies the tickets and the
// writes. In: calls, changes of tickets, the replica's status. Out: requests and releases. The replicated state is
// the authority: after every interruption, each claim is looked up in it again.

import { ERROR_SENTENCES } from '../../base/wire/released-sentences.js'
import {
  ClusterError,
  CommandOutdatedError,
  NoQuorumError,
  OwnershipLostError,
  ResultUnknownError,
  WaitTimeoutError,
  withCondition,
} from '../../connection/core/errors.js'
import type { Restarter } from '../../connection/core/reconnect/restarter.js'
import { afterLongDelay } from '../../connection/core/timers.js'
import type { WaitOptions } from '../../connection/core/validation/wait-options.js'
import type { HeldLease } from '../leases/lease.js'
import type { ServiceView, StateListener } from '../service/store-access.js'
import { clock } from '../time/clock.js'
import { Claim, type ClaimRequest } from './claim.js'

/** The delay before a failed release is retried, for example after a membership change. */
const RETRY_MS = 100
/** A grant that arrives more than this long after its time to live started is renewed first. */
export const LATE_GRANT_MS = 250
/** A request that this process must not hold waits this long for its release, which then continues without it. */
const REJECTION_WAIT_MS = 2000
/** The longest timer of Node.js, 24 days. A longer timeout is treated as infinite. */
const WAIT_MAX_MS = 2 ** 31 - 1

export abstract class Claims<Request extends ClaimRequest, Held> implements StateListener {
  /** The service, whose changes of status this object must receive. */
  abstract readonly access: ServiceView
  readonly #claims = new Map<number, Claim<Request, Held>>()
  /** Claims that are no longer wanted, and may still be in the replicated state. */
  readonly #abandoned = new Set<number>()
  #flushing: Promise<void> | undefined
  /** Resolves when the latest claims to be released or cancelled are free, or cannot be released now. */
  lastRelease: Promise<void> = Promise.resolve()
  /** True while this node can commit commands. */
  protected isActive = false
  /** Tickets up to this number belong to an earlier process with the same id, and appear when a log is replayed. */
  #inherited = Number.POSITIVE_INFINITY
  #last = 0
  #lease: HeldLease | undefined
  /** The number of the last claim before the latest interruption. */
  #lastBefore = 0
  /** True once the process is about to leave. The application gets no further grants. */
  #isWithdrawn = false

  /** Submits the request. Resolves with false if nothing is available and the request was not queued. */
  protected abstract ask(claim: Claim<Request, Held>): Promise<boolean>
  /**
   * Submits the release of these claims. `placed` may be called before the commit, once the release is in the total
   * order.
   */
  protected abstract free(numbers: readonly number[], placed: () => void): Promise<void>
  /** The record of a claim in the replicated state. */
  protected abstract ticketOf(number: number): Held | undefined
  protected abstract isGranted(ticket: Held): boolean
  /** For error messages: "the lock 'a'". */
  protected abstract nameOf(request: Request): string
  /** For error messages: "the lock 'a' was not free". */
  protected abstract unavailable(request: Request): string

  /** The lease under which this process holds its claims. Created lazily, because it needs the subclass's `access`. */
  get lease(): HeldLease {
    this.#lease ??= this.access.createLease({
      heartbeat: () => this.access.heartbeat(),
      isNeeded: () => this.needsLease(),
      changed: isValid => this.leaseChanged(isValid),
    })
    return this.#lease
  }

  protected needsLease(): boolean {
    for (const { state } of this.#claims.values()) if (state === 'held') return true
    return false
  }

  protected leaseChanged(isValid: boolean): void {
    if (isValid) return
    const cause = this.access.blockingReason ?? 'the daemon or the coordination server of this node may be frozen'
    this.#loseAll(`no majority has confirmed its lease for ${this.lease.lengthMs} ms: ${cause}`)
  }

  // Methods called by the application.

  /** Resolves when the claim is granted. `spentMs` is the part of `waitMs` that the call has already used. */
  claim(request: Request, options: WaitOptions, spentMs = 0): Promise<Claim<Request, Held>> {
    const { restarter } = this.access
    if (restarter === undefined || options.waitMs === 0) return this.#claimOnce(request, options, spentMs)
    return this.#claimAcrossOutages(request, options, restarter, spentMs)
  }

  /**
   * Keeps waiting through outages. Each attempt is a new claim: the other replicas release whatever the previous one
   * was granted, together with everything else that its owner held.
   */
  async #claimAcrossOutages(
    request: Request,
    options: WaitOptions,
    restarter: Restarter,
    earlierMs: number,
  ): Promise<Claim<Request, Held>> {
    const { timers } = this.access
    const start = timers.now()
    for (let spentMs = 0; ; spentMs = timers.now() - start) {
      try {
        return await this.#claimOnce(request, options, earlierMs + spentMs)
      } catch (error) {
        // A client that was already waiting also keeps waiting while its restarted node has no majority.
        const lacksQuorum = error instanceof NoQuorumError || error instanceof ResultUnknownError
        const isWaiting = restarter.covers(error) || (lacksQuorum && (spentMs > 0 || restarter.isRestarting))
        if (!isWaiting) throw error
      }
      await new Promise<void>(resolve => timers.after(RETRY_MS, resolve))
    }
  }

  async #claimOnce(request: Request, options: WaitOptions, spentMs: number): Promise<Claim<Request, Held>> {
    const waitMs = options.waitMs ?? undefined
    const signal = options.signal ?? undefined
    signal?.throwIfAborted()
    // Numbers follow the time of day, so that a listing can show when a request was made.
    const { timers } = this.access
    this.#last = Math.max(this.#last + 1, clock(timers))
    this.#inherited = Math.min(this.#inherited, this.#last - 1)
    const claim = new Claim<Request, Held>(this.#last, request, waitMs !== 0)
    this.#claims.set(claim.number, claim)
    const expire = (): void => {
      // It was granted in time.
      if (claim.preparing !== undefined) claim.preparing.then(expire)
      else this.#cancel(claim, this.#timeoutOf(claim, waitMs))
    }
    const timer = waitMs && waitMs <= WAIT_MAX_MS ? timers.after(Math.max(0, waitMs - spentMs), expire) : undefined
    const abort = (): void => this.#cancel(claim, signal?.reason)
    signal?.addEventListener('abort', abort)
    this.#request(claim)
    this.#prepare(claim)
    try {
      await claim.held
      return claim
    } finally {
      timer?.cancel()
      signal?.removeEventListener('abort', abort)
    }
  }

  /**
   * Releases a held claim, and resolves when other clients can acquire it. If this node is partitioned, the other nodes
   * free the claim without this release.
   */
  async release(claim: Claim<Request, Held>): Promise<void> {
    if (claim.state !== 'held') return
    claim.close()
    await this.#abandon(claim.number)
  }

  /**
   * Ends a claim by running `complete`, which removes it from the replicated state. If that fails, the claim is
   * released.
   */
  async finish<Result>(claim: Claim<Request, Held>, complete: () => Promise<Result>): Promise<Result> {
    claim.close()
    try {
      const result = await complete()
      this.#claims.delete(claim.number)
      return result
    } catch (error) {
      this.#abandon(claim.number)
      throw error
    }
  }

  /**
   * Releases, in this tick, all claims but those that the application uses. Waiting calls stay pending until the
   * replica closes. Undefined if there is nothing to release, or no majority.
   */
  protected withdrawExcept(isInUse: (claim: Claim<Request, Held>) => boolean): Promise<void> | undefined {
    this.#isWithdrawn = true
    const unused = [...this.#claims.values()].filter(claim => !isInUse(claim))
    const numbers = [...this.#abandoned, ...unused.map(({ number }) => number)]
    if (numbers.length === 0 || !(this.isActive || this.access.keepsOwnership)) return undefined
    this.#abandoned.clear()
    return this.free(numbers, () => {})
  }

  // Callbacks for changes of the replica's status.

  replaced(): void {
    this.#lookUpAll()
  }

  ticketChanged(number: number): void {
    this.lookUp(number)
  }

  activeChanged(isActive: boolean, reason: string, keepsOwnership = false): void {
    this.isActive = isActive
    if (isActive) {
      this.#lookUpAll()
      // rule: send-releases-on-resume
      this.#flush()
      return
    }
    // rule: left-out-keeps-claims
    if (keepsOwnership) return
    // The other nodes may now release what this process holds.
    this.#lastBefore = this.#last
    // rule: lose-claims-without-quorum
    this.#loseAll(reason)
  }

  #loseAll(reason: string): void {
    const held = [...this.#claims.values()].filter(({ state }) => state === 'held')
    if (held.length > 0) this.access.claimLost?.(this.#lossOf(held[0]!, reason), false)
    // A listener of one signal may release another claim.
    for (const claim of held) if (claim.state === 'held') this.#lose(claim, reason, false)
  }

  /**
   * Fails pending claims after the replica has closed. Claims made since it became inactive, for example in reaction to
   * a loss, are kept: they go to the next replica or fail on their own.
   */
  closed(error: Error): void {
    for (const claim of this.#claims.values()) {
      if (claim.number > this.#lastBefore && !this.#isWithdrawn) continue
      this.#claims.delete(claim.number)
      claim.close(error)
    }
    this.#abandoned.clear()
  }

  // The lifecycle of a claim.

  async #request(claim: Claim<Request, Held>): Promise<void> {
    claim.state = 'asking'
    // Leave the request pending during a shutdown by signal: an error could terminate the process before its handover.
    // After `close`, the request fails below.
    if (this.#isWithdrawn && !this.access.cluster.context.departure.isClosed) return
    try {
      const sentAt = this.access.timers.now()
      const isQueued = await this.ask(claim)
      claim.refusal = undefined
      this.lease.confirm(sentAt)
      if (!isQueued) this.#refuse(claim, this.#timeoutOf(claim, 0))
    } catch (error) {
      const pause = this.access.grantPauseOf(error)
      if (pause !== undefined) claim.refusal = ERROR_SENTENCES.grants_paused
      await pause
      // The request may have been granted in a part of the log that this node did not see.
      const canLookUp = error instanceof ResultUnknownError && (await this.#trySync())
      const mustAskAgain = error instanceof CommandOutdatedError
      if (error instanceof ClusterError && error.applied === 'no' && !mustAskAgain) this.#refuse(claim, error)
      else if (!canLookUp && !mustAskAgain) this.#cancel(claim, error)
    }
    if (claim.state !== 'asking') return
    claim.state = 'waiting'
    this.lookUp(claim.number)
  }

  #trySync(): Promise<boolean> {
    return this.access.sync().then(
      () => true,
      () => false,
    )
  }

  #lookUpAll(): void {
    for (const { number } of this.#claims.values()) this.lookUp(number)
  }

  /** Brings a claim in line with the replicated state. */
  protected lookUp(number: number, isConfirmed = false): void {
    const claim = this.#claims.get(number)
    if (claim?.state === 'asking' || claim?.state === 'confirming' || claim?.state === 'over') return
    if (this.#isWithdrawn && claim?.state === 'waiting') return
    const ticket = this.ticketOf(number)
    if (claim === undefined) {
      // The request was in flight when the caller cancelled it.
      if (ticket !== undefined && number > this.#inherited) this.#abandon(number)
    } else if (claim.state === 'held') {
      if (ticket === undefined) this.#lose(claim, 'the other nodes have released it')
    } else if (ticket === undefined) this.#request(claim)
    // A partitioned node may know of a grant, but not of its revocation. It looks again when it becomes active.
    else if (this.isGranted(ticket) && this.isActive) this.#granted(claim, ticket, isConfirmed)
  }

  /** Passes a grant to the application, first renewing the lease or time to live if it is not fresh. */
  #granted(claim: Claim<Request, Held>, ticket: Held, isConfirmed: boolean): void {
    const preparing = this.#prepare(claim)
    if (preparing !== undefined) {
      claim.state = 'confirming'
      claim.preparing = preparing.then(() => {
        claim.preparing = undefined
        if (claim.state !== 'confirming') return
        claim.state = 'waiting'
        this.lookUp(claim.number)
      })
      return
    }
    const { lease } = this
    const { ttlMs } = claim.request
    const leftMs = this.ttlLeftMs(claim, ticket)
    const isTtlFresh = ttlMs === 0 || (leftMs !== undefined && leftMs >= ttlMs - LATE_GRANT_MS)
    const isTtlKnown = ttlMs === 0 || leftMs !== undefined || claim.wasRenewed
    // rule: grant-needs-fresh-lease
    if (isConfirmed ? !lease.hasTimeLeft || !isTtlKnown : !lease.isFresh || !isTtlFresh) {
      this.#confirm(claim, isTtlFresh)
      return
    }
    claim.hold(ticket)
    this.startTtl(claim)
    lease.keep()
  }

  /** Undefined if the process is ready to hold the claim. Never rejects. */
  #prepare(claim: Claim<Request, Held>): Promise<void> | undefined {
    return this.access.prepareToHold?.()?.catch(error => this.#releaseAndReject(claim, error))
  }

  /** The error may terminate the process, and a grant would then block the other clients for a lease. */
  async #releaseAndReject(claim: Claim<Request, Held>, error: unknown): Promise<void> {
    if (claim.state === 'held' || claim.state === 'over') return
    const isUnsent = claim.state === 'asking' && claim.withdraw?.()
    claim.state = 'over'
    claim.timer = this.access.timers.after(REJECTION_WAIT_MS, () => claim.close(error))
    if (isUnsent) this.#claims.delete(claim.number)
    else await this.#abandon(claim.number)
    claim.close(error)
  }

  async #confirm(claim: Claim<Request, Held>, isTtlFresh: boolean): Promise<void> {
    claim.state = 'confirming'
    const { timers } = this.access
    const { ttlMs } = claim.request
    let isConfirmed = false
    try {
      let tookMs = await this.#renewGrant(claim, isTtlFresh)
      const hasTtlLeft = ttlMs === 0 || tookMs < ttlMs / 2
      // A renewal that has waited through an outage leaves too little time for the next one. It is repeated only once,
      // so that a cluster that is always slow still grants.
      // rule: late-renewal-is-repeated
      if (claim.state === 'confirming' && !(hasTtlLeft && this.lease.isFresh))
        tookMs = await this.#renewGrant(claim, ttlMs === 0)
      // After a late reply, another client may already have the grant.
      isConfirmed = ttlMs === 0 || tookMs < ttlMs + LATE_GRANT_MS
    } catch (error) {
      if (!claim.mayWait) this.#cancel(claim, error)
      await new Promise<void>(resolve => timers.after(RETRY_MS, resolve))
    }
    if (claim.state !== 'confirming') return
    claim.state = 'waiting'
    this.lookUp(claim.number, isConfirmed)
  }

  /** Returns how long the renewal took, in milliseconds. */
  async #renewGrant(claim: Claim<Request, Held>, isTtlFresh: boolean): Promise<number> {
    const sentAt = this.access.timers.now()
    // rule: late-grant-is-renewed
    if (!isTtlFresh) {
      await this.renewTtl(claim)
      // Like a request, this write confirms the lease. A heartbeat after it would use up the new time to live.
      this.lease.confirm(sentAt)
    } else if (!this.lease.isFresh) await this.lease.renew()
    return this.access.timers.now() - sentAt
  }

  /** The remaining time to live of a granted claim. Undefined if only a renewal can tell. */
  protected ttlLeftMs({ request }: Claim<Request, Held>, _ticket: Held | undefined): number | undefined {
    return request.ttlMs
  }

  /** Restarts the time to live in the replicated state. */
  protected async restartTtl(_claim: Claim<Request, Held>, _signal?: AbortSignal): Promise<void> {}

  protected async renewTtl(claim: Claim<Request, Held>, signal?: AbortSignal): Promise<void> {
    const sentAt = this.access.timers.now()
    await this.restartTtl(claim, signal)
    claim.renewedAtMs = sentAt
  }

  protected startTtl(claim: Claim<Request, Held>): void {
    const { ttlMs } = claim.request
    if (ttlMs === 0) return
    // Without the service time, as after a membership change, only the sending of the renewal is certain.
    // rule: unknown-time-counts-from-renewal
    const leftMs = this.ttlLeftMs(claim, this.ticketOf(claim.number)) ?? Number.NEGATIVE_INFINITY
    const expire = (): void => this.#lose(claim, `it was held for longer than ${ttlMs} ms`)
    claim.timer?.cancel()
    // After a slow request, a client overestimates the service time.
    const certainMs = claim.renewedAtMs + ttlMs - this.access.timers.now()
    // Other clients wait longer than LATE_GRANT_MS before they expire the claim, so the holder notices first.
    const delayMs = Math.max(1, certainMs, Math.min(ttlMs, leftMs + LATE_GRANT_MS))
    // rule: holder-expires-first
    claim.timer = afterLongDelay(this.access.timers, delayMs, expire)
    claim.expiresAtMs = this.access.timers.now() + delayMs
  }

  #lossOf({ request }: Claim<Request, Held>, reason: string): Error {
    return new OwnershipLostError(`${this.nameOf(request)} was lost: ${reason}`)
  }

  #lose(claim: Claim<Request, Held>, reason: string, isAlone = true): void {
    const error = this.#lossOf(claim, reason)
    if (isAlone) this.access.claimLost?.(error, true)
    claim.lose(error)
    if (claim.request.clientPid === undefined) this.#abandon(claim.number)
  }

  /** Releases a lost claim with `clientPid`, which stays in the state until its client can know of the loss. */
  async releaseLost(claim: Claim<Request, Held>): Promise<void> {
    if (this.#claims.has(claim.number)) await this.#abandon(claim.number)
  }

  #cancel(claim: Claim<Request, Held>, error: unknown): void {
    if (claim.state === 'held' || claim.state === 'over') return
    // Otherwise callers that time out and retry would queue requests and releases faster than they are sent.
    const isUnsent = claim.state === 'asking' && claim.withdraw?.()
    claim.close(error)
    if (isUnsent) this.#claims.delete(claim.number)
    else this.#abandon(claim.number)
  }

  /** Rejects a claim whose request left no trace in the replicated state. */
  #refuse(claim: Claim<Request, Held>, error: unknown): void {
    if (claim.state !== 'asking') return
    claim.close(error)
    this.#claims.delete(claim.number)
  }

  #abandon(number: number): Promise<void> {
    this.#claims.delete(number)
    this.#abandoned.add(number)
    return this.#flush()
  }

  /** Resolves when all claims abandoned so far are released, or cannot be released now. */
  #flush(): Promise<void> {
    this.#flushing ??= this.#releaseAbandoned()
    this.lastRelease = this.#flushing
    return this.#flushing
  }

  async #releaseAbandoned(): Promise<void> {
    // Releases of the same tick share one command.
    await Promise.resolve()
    this.#flushing = undefined
    const numbers = [...this.#abandoned]
    this.#abandoned.clear()
    if (numbers.length === 0) return
    // Resolve once the release is in the total order. Only the loss of this node can undo that, which releases all its
    // claims anyway.
    await new Promise<void>(resolve => {
      this.free(numbers, resolve).then(resolve, () => {
        // Without a quorum, `activeChanged` retries.
        for (const number of numbers) this.#abandoned.add(number)
        if (this.isActive) this.access.timers.after(RETRY_MS, () => this.#flush()).unref()
        resolve()
      })
    })
  }

  #timeoutOf({ request, state, refusal }: Claim<Request, Held>, waitMs: number | undefined): Error {
    const time = waitMs === 0 ? '' : ` within ${waitMs} ms`
    const isUnanswered = waitMs !== 0 && state !== 'waiting'
    const blocked =
      this.access.blockingReason ?? refusal ?? (isUnanswered ? 'the request is still in flight' : undefined)
    if (waitMs !== 0 && blocked !== undefined) {
      const disk = this.access.diskError?.message
      const cause = disk === undefined || blocked.includes(disk) ? '' : ` (this node cannot write to disk: ${disk})`
      return new WaitTimeoutError(`${this.nameOf(request)} was not granted${time}: ${blocked}${cause}`)
    }
    return withCondition(new WaitTimeoutError(`${this.unavailable(request)}${time}`), 'unavailable')
  }
}
