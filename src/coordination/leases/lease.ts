// The lease under which a process holds locks and jobs. It runs on this process's monotonic clock, from the sending of
// the last request or heartbeat that a majority confirmed. Other replicas wait longer than that after they last heard
// of its node (./evictor.ts), so a holder that runs is notified first. In: confirmations. Out: heartbeats, the
// expiry.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { FeatureKey } from '../../connection/core/context.js'
import { NoQuorumError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import {
  DEFAULT_RING_CHANGE_MS,
  readRingChangeMs,
  readSlowNodeRemoval,
} from '../../connection/core/ring-change-time.js'
import { LOOP_STALL_MS, type Timer, type Timers } from '../../connection/core/timers.js'

const LEASE_LENGTH = new FeatureKey<LeaseLength>()

/** Lease time beyond a membership change. It covers the last heartbeat and an election that excludes a busy replica. */
export const SLACK_MS = 5000
/** Other replicas wait this much longer than a lease, to allow for late timers and clock drift. */
export const LEASE_MARGIN_MS = 1000
const HEARTBEAT_MS = 1000
const TICK_MS = 500
/** A holder that sends heartbeats has at least this much of its lease left after a membership change. */
export const LEASE_REST_MS = SLACK_MS - HEARTBEAT_MS - TICK_MS
/** A replica that may have been evicted has this long to read the log. */
export const CATCH_UP_MS = 250
/** A healthy node replies to a heartbeat within this many ticks, however long they take. */
const REPLY_TICKS = 4
/** The minimum call timeout, used when the lease is shorter. */
const CALL_TIMEOUT_MS = 10_000
/** How often the ring's timeouts are read again, because a configuration reload can change them. */
const REREAD_MS = 10_000

/** The lease duration of a cluster, derived from the ring's timeouts. */
export class LeaseLength {
  readonly #cluster: ClusterHandle
  /** The lease duration. Until the ring's timeouts are read, a holder must assume the shortest one. */
  #ms = SLACK_MS
  #readAt = Number.NEGATIVE_INFINITY
  #isGiven = false
  #removal: 'yes' | 'auto' | 'no' = 'no'
  /** The lease duration before it was last shortened, and the time until which a holder may still rely on it. */
  #former = { ms: 0, until: 0 }

  static of(cluster: ClusterHandle): LeaseLength {
    return cluster.context.feature(LEASE_LENGTH, () => new LeaseLength(cluster))
  }

  private constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
  }

  /** The lease duration as last read. */
  get ms(): number {
    this.#refresh()
    return this.#ms
  }

  /** A client of a coordination server takes the server's value. */
  set ms(ms: number) {
    this.#ms = ms
    this.#isGiven = true
  }

  /** True if ownership outlasts a ring without a majority, because this node may only have been removed as slow. */
  get coversRemovals(): boolean {
    this.#refresh()
    return this.#removal !== 'no'
  }

  /** True if an early removal only replaces the timeouts, so that other waits last as long as without it. */
  get followsTimeouts(): boolean {
    return this.#removal === 'auto'
  }

  /** A failed read is repeated after a tick. */
  #refresh(): void {
    if (!this.#isGiven && this.#cluster.context.timers.now() - this.#readAt >= REREAD_MS) {
      this.read().catch(() => {
        this.#readAt = this.#cluster.context.timers.now() - REREAD_MS + TICK_MS
      })
    }
  }

  /** After this many seconds without a commit, calls fail. A membership change alone must not take that long. */
  get callSeconds(): number {
    return Math.ceil(Math.max(CALL_TIMEOUT_MS, this.ms) / 1000)
  }

  /** The longest lease that a holder may have now. Rejects if that is unknown: a guess could be too short. */
  async read(): Promise<number> {
    this.#readAt = this.#cluster.context.timers.now()
    this.#isGiven = false
    const [changeMs, removal] = await Promise.all([readRingChangeMs(this.#cluster), readSlowNodeRemoval(this.#cluster)])
    this.#removal = removal
    const before = this.#ms
    const now = this.#cluster.context.timers.now()
    if (changeMs !== undefined || before === SLACK_MS) this.#ms = (changeMs ?? DEFAULT_RING_CHANGE_MS) + SLACK_MS
    if (this.#ms < before) this.#former = { ms: before, until: now + REREAD_MS + before }
    return Math.max(this.#ms, now < this.#former.until ? this.#former.ms : 0)
  }
}

/** Where a node is that has been in a minority since its replica last read the log. */
export type Removal = 'in minority' | 'returned'

export interface LeaseHolder {
  /** Resolves when a majority has heard from this node after the call. */
  heartbeat(): Promise<unknown>
  /** False if the process holds nothing, so that the heartbeats may stop. */
  isNeeded(): boolean
  /** The lease has expired, or has been renewed after that. */
  changed(isValid: boolean): void
  /** Undefined if the other nodes cannot have evicted this replica, as far as it knows. */
  removal?(): Removal | undefined
}

/** A holder's view of its lease. A client with a session has its own implementation. */
export type HeldLease = Readonly<Pick<Lease, keyof Lease>>

export class Lease {
  isValid = true
  readonly #cluster: ClusterHandle
  readonly #length: LeaseLength
  readonly #timers: Timers
  readonly #holder: LeaseHolder
  /** When the last confirmed request or heartbeat was sent. */
  #confirmedAt = Number.NEGATIVE_INFINITY
  /** The end of the grace period that extends the lease after the event loop was blocked. */
  #graceUntil = Number.NEGATIVE_INFINITY
  /** When the holder first found that its lease has run out after a removal. */
  #doubtedAt: number | undefined
  #unansweredTicks = 0
  #renewing: Promise<void> | undefined
  #timer: Timer | undefined

  constructor(cluster: ClusterHandle, holder: LeaseHolder) {
    this.#cluster = cluster
    this.#length = LeaseLength.of(cluster)
    this.#timers = cluster.context.timers
    this.#holder = holder
  }

  get lengthMs(): number {
    return this.#length.ms
  }

  /** True if enough of the lease is left to outlast a membership change. */
  get isFresh(): boolean {
    return this.#timers.now() - this.#confirmedAt <= HEARTBEAT_MS + TICK_MS
  }

  get hasTimeLeft(): boolean {
    return this.#timers.now() < this.end
  }

  /** When the lease ends, on the monotonic clock. */
  get end(): number {
    // A holder in a minority gives up early, so that it has as long to stop as without the removal.
    // rule: minority-leaves-time-to-stop
    const endsEarly = this.#length.followsTimeouts && this.#holder.removal?.() === 'in minority'
    return this.#confirmedAt + this.#length.ms - (endsEarly ? LEASE_REST_MS : 0)
  }

  /**
   * Like `isValid`, but first expires a lease that has run out while the node itself was removed, or paused for long
   * enough to be excluded. The expiry is final, so that a holder that stops working also releases what it holds.
   */
  checkValid(): boolean {
    if (this.hasTimeLeft || this.#cluster.nodes.length === 1) return this.isValid
    const now = this.#timers.now()
    const pauseMs = this.#cluster.context.nodePauses?.pauseWithin(now - this.#confirmedAt) ?? 0
    if (pauseMs > Math.max(this.#length.ms - SLACK_MS, DEFAULT_RING_CHANGE_MS) || this.#mayBeEvicted(now)) {
      this.#graceUntil = Number.NEGATIVE_INFINITY
      this.#expireIfDue(now)
    }
    return this.isValid
  }

  /** A refused heartbeat would show the same, but takes several turns of the event loop, each of which may be long. */
  #mayBeEvicted(now: number): boolean {
    // rule: removal-ends-grace-at-once
    const removal = this.#holder.removal?.()
    this.#doubtedAt = removal && (this.#doubtedAt ?? now)
    return removal === 'in minority' || now > (this.#doubtedAt ?? now) + CATCH_UP_MS
  }

  /** Records that a majority confirmed the request or heartbeat sent at `sentAt`. */
  confirm(sentAt: number): void {
    this.#confirmedAt = Math.max(this.#confirmedAt, sentAt)
    this.#unansweredTicks = 0
    if (this.hasTimeLeft) this.#doubtedAt = undefined
    if (this.isValid || !this.hasTimeLeft) return
    this.isValid = true
    this.#holder.changed(true)
  }

  /** Sends a heartbeat, unless one is in flight. Rejects like a read. */
  renew(): Promise<void> {
    this.#renewing ??= this.#renew().finally(() => {
      this.#renewing = undefined
    })
    return this.#renewing
  }

  async #renew(): Promise<void> {
    const sentAt = this.#timers.now()
    await this.#holder.heartbeat()
    // The other replicas count from a later moment, so the lease ends here first.
    // rule: lease-runs-from-sending
    this.confirm(sentAt)
  }

  /** Keeps the lease from now on, for as long as it is needed. */
  keep(): void {
    const now = this.#timers.now()
    // rule: holder-sends-heartbeats
    if (now - this.#confirmedAt >= HEARTBEAT_MS) this.renew().catch(error => this.#refused(error))
    if (this.#timer !== undefined) return
    const leftMs = Math.max(this.end, this.#graceUntil) - now
    const delayMs = leftMs > 0 ? Math.min(TICK_MS, Math.ceil(leftMs)) : TICK_MS
    this.#timer = this.#timers.after(delayMs, () => this.#tick(now + delayMs)).unref()
  }

  async #tick(dueAt: number): Promise<void> {
    // A reply may be waiting to be read.
    if (!this.hasTimeLeft) await nextTurn()
    this.#timer = undefined
    if (!this.#holder.isNeeded()) return
    const now = this.#timers.now()
    const stallMs = Math.min(now - dueAt, this.#length.ms)
    // The event loop was blocked, so the lease could not be renewed. Extend it long enough for a heartbeat to check it.
    // rule: stall-extends-lease
    if (stallMs > LOOP_STALL_MS && this.#unansweredTicks < REPLY_TICKS) {
      // If the process resumes before its lease ends, cap the extension: it must give up its locks before other nodes
      // evict it.
      const limit = now < this.end ? this.end + LEASE_MARGIN_MS / 2 : Number.POSITIVE_INFINITY
      this.#graceUntil = Math.max(this.#graceUntil, Math.min(now + stallMs, limit))
    }
    if (this.#renewing !== undefined) this.#unansweredTicks++
    this.keep()
    // rule: paused-node-gets-no-grace
    this.checkValid()
    this.#expireIfDue(now)
  }

  #refused(error: unknown): void {
    // Otherwise 1 could resume after a minute, find itself alone, and keep its lock for another lease.
    // rule: minority-ends-grace
    if (!(error instanceof NoQuorumError)) return
    this.#graceUntil = Number.NEGATIVE_INFINITY
    this.#expireIfDue(this.#timers.now())
  }

  #expireIfDue(now: number): void {
    // rule: lease-expires
    if (!this.isValid || now < Math.max(this.end, this.#graceUntil)) return
    this.isValid = false
    this.#holder.changed(false)
  }
}
