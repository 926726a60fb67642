// Expires items with a time to live, such as locks of clients that hang. In: added and removed items.
// Out: expired items. An item expires at its deadline in the service time. Without one, the time counts from when this
// host learned of it.

import { SYSTEM_TIMERS, type Timer, type Timers } from '../../core/timers.js'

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
/** At most this many items are reported in one call, so that the command that expires them stays small. */
const BATCH_ITEMS = 10_000

interface Watched {
  readonly graceMs: number
  renewals: number
  /** When this host learned of the item or of its renewal. */
  since: number
  until: number
  isReported: boolean
}

export class ExpiryWatch<Item extends Expiring> {
  readonly #expired: (items: readonly Item[]) => unknown
  readonly #watched = new Map<Item, Watched>()
  readonly #serviceTime: () => number | undefined
  readonly #timers: Timers
  #timer: Timer | undefined
  /** When the timer fires. */
  #next = Number.POSITIVE_INFINITY
  /** The earliest time of the next sweep. */
  #earliest = 0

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
    const watched = { graceMs, renewals: item.renewals, since: now, until: 0, isReported: false }
    watched.until = deadlineOf(item, watched, now, this.#serviceTime())
    this.#watched.set(item, watched)
    this.#sweepAt(watched.until, now)
  }

  delete(item: Item): void {
    if (this.#watched.delete(item) && this.#watched.size === 0) this.clear()
  }

  clear(): void {
    this.#watched.clear()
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

  /** Reports expired items in batches and schedules the next sweep. Returns the results of the `expired` callback. */
  #sweep(): readonly unknown[] {
    const now = this.#timers.now()
    const micros = this.#serviceTime()
    const expired: Item[] = []
    let next = Number.POSITIVE_INFINITY
    for (const [item, watched] of this.#watched) {
      if (item.renewals !== watched.renewals) {
        watched.renewals = item.renewals
        watched.since = now
        watched.until = deadlineOf(item, watched, now, micros)
        watched.isReported = false
      } else if (item.expiresAt && !watched.isReported) watched.until = deadlineOf(item, watched, now, micros)
      if (now >= watched.until) {
        watched.until = now + AGAIN_MS
        watched.isReported = true
        expired.push(item)
      }
      next = Math.min(next, watched.until)
    }
    const end = this.#timers.now()
    this.#earliest = end + Math.max(TOGETHER_MS, SHARE * (end - now))
    this.#next = Number.POSITIVE_INFINITY
    this.#sweepAt(next, end)
    const batches = Math.ceil(expired.length / BATCH_ITEMS)
    return Array.from({ length: batches }, (_, i) =>
      this.#expired(expired.slice(i * BATCH_ITEMS, (i + 1) * BATCH_ITEMS)),
    )
  }
}

/** Returns an item's deadline on the monotonic clock. The grace period lets a holder renew a delayed grant. */
function deadlineOf(item: Expiring, { since, graceMs }: Watched, now: number, micros: number | undefined): number {
  const local = since + (item.ttlMs || Number.POSITIVE_INFINITY)
  if (!item.expiresAt || micros === undefined) return local + graceMs
  // rule: deadline-travels-with-state
  return Math.max(since, now + (item.expiresAt - micros) / 1000) + graceMs
}
