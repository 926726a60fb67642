// Expires items with a time to live, such as locks of clients that hang. In: added and removed items.
// Out: expired items. An item expires at its deadline in the service time. Without one, the time counts from when this
// host learned of it.

import { SYSTEM_TIMERS, type Timer, type Timers } from '../../connection/core/timers.js'
import { LargeMap } from '../state-machine/large-map.js'
import { STEP_ITEMS } from '../state-machine/steps.js'

export interface Expiring {
  /** 0 for an item that never expires, or only at `expiresAt`. */
  readonly ttlMs: number
  /** The deadline in service time; 0 or undefined if the item has none. */
  readonly expiresAt?: number | undefined
  /** How often its time to live was restarted. */
  readonly renewals: number
}

/**
 * The longest interval between sweeps. A renewal is noticed only at a sweep, and a local time to live restarts then.
 */
const SWEEP_MS = 1000
/** An expired item that is still present after this time is reported again. */
const AGAIN_MS = 5000
/** Items that expire within this time are reported together. */
const TOGETHER_MS = 50
/** Sweeps use at most one twentieth of the elapsed time. */
const SHARE = 20
/** One step of a sweep looks at this many items, which is much cheaper than expiring them. */
const SWEEP_STEP_ITEMS = 4 * STEP_ITEMS

interface Watched<Item> {
  readonly item: Item
  readonly graceMs: number
  renewals: number
  /** When this host learned of the item or of its renewal. */
  since: number
  until: number
  isReported: boolean
}

export class ExpiryWatch<Item extends Expiring> {
  readonly #expired: (items: readonly Item[]) => unknown
  readonly #watched = new LargeMap<Item, Watched<Item>>()
  readonly #serviceTime: () => number | undefined
  readonly #timers: Timers
  #timer: Timer | undefined
  /** When the timer fires. */
  #next = Number.POSITIVE_INFINITY
  /** The earliest time of the next sweep. */
  #earliest = 0
  /** The sweep in progress, with the earliest deadline that it has seen. */
  #sweeping: { next: number } | undefined

  /** `expired` may return a promise, which must not reject. `serviceTime` is in microseconds. */
  constructor(
    expired: (items: readonly Item[]) => unknown,
    serviceTime: () => number | undefined = () => undefined,
    timers = SYSTEM_TIMERS,
  ) {
    this.#serviceTime = serviceTime
    this.#timers = timers
    this.#expired = expired
  }

  /** Watches an item. `graceMs` is how long this host waits beyond the item's deadline. */
  add(item: Item, graceMs: number): void {
    if (item.ttlMs === 0 && !item.expiresAt) return
    const now = this.#timers.now()
    const watched = { item, graceMs, renewals: item.renewals, since: now, until: 0, isReported: false }
    watched.until = deadlineOf(watched, now, this.#serviceTime())
    this.#watched.set(item, watched)
    if (this.#sweeping === undefined) this.#sweepAt(watched.until, now)
    else this.#sweeping.next = Math.min(this.#sweeping.next, watched.until)
  }

  delete(item: Item): void {
    if (this.#watched.delete(item) && this.#watched.size === 0) this.clear()
  }

  clear(): void {
    this.#watched.clear()
    this.#sweeping = undefined
    this.#timer?.cancel()
    this.#next = Number.POSITIVE_INFINITY
  }

  #sweepAt(time: number, now: number): void {
    const next = Math.max(this.#earliest, Math.min(time, now + SWEEP_MS))
    if (next >= this.#next) return
    this.#timer?.cancel()
    this.#next = next
    this.#timer = this.#timers.after(Math.max(1, Math.ceil(next - now)), () => this.#sweep()).unref()
  }

  /** Reports expired items in steps, and schedules the next sweep. */
  async #sweep(): Promise<void> {
    const sweep = { next: Number.POSITIVE_INFINITY }
    this.#sweeping = sweep
    this.#timer?.cancel()
    this.#next = Number.POSITIVE_INFINITY
    const remaining = this.#watched.values()
    const reports: unknown[] = []
    for (let busyMs = 0, unhandled = 0; this.#sweeping === sweep; ) {
      const now = this.#timers.now()
      const micros = this.#serviceTime()
      const expired: Item[] = []
      for (let seen = 0; seen < SWEEP_STEP_ITEMS && expired.length < STEP_ITEMS; seen++) {
        const { value: watched, done } = remaining.next()
        if (done) {
          this.#sweeping = undefined
          break
        }
        if (review(watched, now, micros)) expired.push(watched.item)
        sweep.next = Math.min(sweep.next, watched.until)
      }
      const end = this.#timers.now()
      busyMs += end - now
      this.#earliest = end + Math.max(TOGETHER_MS, SHARE * busyMs)
      if (this.#sweeping === undefined) this.#sweepAt(sweep.next, end)
      // Report in the same step: an item may be renewed before the next one.
      if (expired.length > 0) reports.push(this.#expired(expired))
      unhandled += expired.length
      if (unhandled >= STEP_ITEMS) {
        // Otherwise the commands would pile up, and be applied in one turn of the event loop.
        await Promise.all(reports.splice(0))
        unhandled = 0
      }
      if (this.#sweeping === sweep) await this.#timers.pause(0)
    }
  }
}

/** Updates the deadline. Returns true if the item must be reported. */
function review(watched: Watched<Expiring>, now: number, micros: number | undefined): boolean {
  const { item } = watched
  if (item.renewals !== watched.renewals) {
    watched.renewals = item.renewals
    watched.since = now
    watched.until = deadlineOf(watched, now, micros)
    watched.isReported = false
  } else if (item.expiresAt && !watched.isReported) watched.until = deadlineOf(watched, now, micros)
  if (now < watched.until) return false
  watched.until = now + AGAIN_MS
  watched.isReported = true
  return true
}

/** Returns an item's deadline on the monotonic clock. The grace period lets a holder renew a delayed grant. */
function deadlineOf({ item, since, graceMs }: Watched<Expiring>, now: number, micros: number | undefined): number {
  const local = since + (item.ttlMs || Number.POSITIVE_INFINITY)
  const { expiresAt } = item
  if (!expiresAt || micros === undefined) return local + graceMs
  // rule: deadline-travels-with-state
  return Math.max(since, now + (expiresAt - micros) / 1000) + graceMs
}
