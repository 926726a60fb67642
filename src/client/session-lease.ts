// The clocks of a client for one service: its lease, and the service time. Both count from the sending of a request,
// so that no delay in the network or a server makes a holder stop late. In: confirmations. Out: the lease's expiry.

import { LOOP_STALL_MS, type Timers } from '../connection/core/timers.js'
import type { HeldLease, LeaseHolder } from '../coordination/leases/lease.js'
import { newSharedTime, readSharedTime, type SharedSession, writeSharedTime } from './shared-leases.js'

type SharedLease = Pick<SharedSession, 'leaseMs' | 'confirmedAt' | 'keptAliveAt'>

/** By how much a server's clock may run faster than this one. */
const DRIFT = 0.001

export class SessionLease implements HeldLease {
  lengthMs: number
  /** With a session, a read confirms nothing, because the cluster does not count it as a renewal. */
  hasSession = false
  holder: LeaseHolder | undefined
  readonly renew: () => Promise<void>
  readonly #timers: Timers
  #confirmedAt = Number.NEGATIVE_INFINITY
  #shared: SharedLease | undefined
  #wasValid = false
  #tickDueAt = Number.POSITIVE_INFINITY
  #stall: { readonly ms: number; readonly endedAt: number } | undefined
  #reading: { readonly micros: number; readonly atMs: number } | undefined

  constructor(timers: Timers, lengthMs: number, renew: () => Promise<void>) {
    this.#timers = timers
    this.lengthMs = lengthMs
    this.renew = renew
  }

  get confirmedAt(): number {
    return this.#shared ? Math.max(this.#confirmedAt, readSharedTime(this.#shared.keptAliveAt)) : this.#confirmedAt
  }

  /** Lets another thread prolong the lease of the current session. */
  share(): SharedLease {
    const at = this.#confirmedAt
    this.#shared ??= { leaseMs: this.lengthMs, confirmedAt: newSharedTime(at), keptAliveAt: newSharedTime(at) }
    return this.#shared
  }

  get end(): number {
    return this.confirmedAt + this.lengthMs
  }

  get hasTimeLeft(): boolean {
    return this.#timers.now() < this.end
  }

  get isValid(): boolean {
    return this.hasTimeLeft
  }

  get isFresh(): boolean {
    return this.#timers.now() < this.confirmedAt + this.lengthMs / 2
  }

  checkValid(): boolean {
    return this.isValid
  }

  confirm(sentAt: number): void {
    if (!this.hasSession) this.renewed(sentAt)
  }

  /** A client renews its lease whether or not it holds anything. */
  keep(): void {}

  opened(sentAt: number, lengthMs: number): void {
    this.hasSession = true
    this.#confirmedAt = sentAt
    // A renewal of the previous session says nothing about this one.
    this.#shared = undefined
    this.lengthMs = lengthMs
  }

  renewed(sentAt: number): void {
    this.review()
    // rule: session-lease-from-sending
    this.#confirmedAt = Math.max(this.#confirmedAt, sentAt)
    if (this.#shared) writeSharedTime(this.#shared.confirmedAt, this.#confirmedAt)
    if (!this.#wasValid) this.review()
  }

  /** Notifies the holder if the lease has expired, or is valid again. */
  review(): void {
    const { isValid } = this
    if (isValid === this.#wasValid) return
    this.#wasValid = isValid
    this.#noteStall()
    this.holder?.changed(isValid)
  }

  /** The session's timer is due after this time. If it is late, this process is to blame for an expiry. */
  expectTick(ms: number): void {
    if (this.#wasValid) this.#noteStall()
    this.#tickDueAt = this.#timers.now() + ms
  }

  #noteStall(): void {
    const now = this.#timers.now()
    const ms = Math.round(now - this.#tickDueAt)
    if (ms > Math.max(LOOP_STALL_MS, this.lengthMs / 3) && !this.hasTimeLeft) this.#stall = { ms, endedAt: now }
  }

  /** The cause and the remedy, if the lease has just expired because this process stalled. */
  get stall(): string | undefined {
    const stall = this.#stall
    if (stall === undefined || this.#timers.now() > stall.endedAt + this.lengthMs) return undefined
    return (
      `this process has stalled for at least ${stall.ms} ms, and could not renew its lease. It was paused, ` +
      'reached no server meanwhile, or blocked its event loop for longer than the option maxBlockedMs of connect'
    )
  }

  /** An upper bound of the service time, in microseconds. */
  serviceTime(atMs = this.#timers.now()): number | undefined {
    const reading = this.#reading
    return reading && Math.ceil(reading.micros + (atMs - reading.atMs) * 1000 * (1 + DRIFT))
  }

  /** Takes a reading from between `sentAt` and now, if it gives a closer bound or shows that the time has jumped. */
  observe(micros: number | undefined, sentAt: number): void {
    if (micros === undefined) return
    const isKnown = this.#reading !== undefined && this.serviceTime(sentAt)! <= micros && micros <= this.serviceTime()!
    if (!isKnown) this.#reading = { micros, atMs: sentAt }
  }
}
