// Expires items with a time to live, such as locks of clients that hang and map entries. In: added and removed items.
// Out: expired items. The time counts on this host from when it learned of an item, so nothing expires early.
// Only after a stop of all nodes does the time of day count, because no host has measured the downtime.

import { clock } from './clock.js'

export interface Expiring {
  /** 0 for an item that never expires. */
  readonly ttlMs: number
  /** How often its time to live was restarted. */
  readonly renewals: number
}

/** Renewals are noticed by polling, and count from then. */
const SWEEP_MS = 1000
/** An expired item that is still present after this time is reported again. */
const AGAIN_MS = 5000
/** Items that expire within this time are reported together. */
const TOGETHER_MS = 50
/** Sweeps use at most one twentieth of the time. */
const SHARE = 20
/** At most this many items are reported in one call, so that the command that expires them stays small. */
const BATCH_ITEMS = 10_000

interface Watched {
  readonly graceMs: number
  renewals: number
  until: number
}

export class ExpiryWatch<Item extends Expiring> {
  readonly #expired: (items: readonly Item[]) => unknown
  readonly #watched = new Map<Item, Watched>()
  #timer: NodeJS.Timeout | undefined
  /** When the timer fires. */
  #next = Number.POSITIVE_INFINITY
  /** The earliest time of the next sweep. */
  #earliest = 0

  /** `expired` may return a promise, which must not reject. */
  constructor(expired: (items: readonly Item[]) => unknown) {
    this.#expired = expired
  }

  /** `graceMs`: how much longer this host waits than others. */
  add(item: Item, graceMs: number): void {
    if (item.ttlMs === 0) return
    const now = performance.now()
    const until = now + item.ttlMs + graceMs
    this.#watched.set(item, { graceMs, renewals: item.renewals, until })
    this.#sweepAt(until, now)
  }

  /**
   * Shortens each item's time by what has passed since `sinceOf`, a time of day in microseconds, unless that is
   * unknown. Resolves when the items whose time has passed have been handled.
   */
  async countDowntime(sinceOf: (item: Item) => number | undefined): Promise<void> {
    // The state machine that reports the restart must finish its work before any command is submitted.
    await Promise.resolve()
    if (this.#watched.size === 0) return
    const now = performance.now()
    const micros = clock()
    for (const [item, watched] of this.#watched) {
      const since = sinceOf(item)
      // rule: downtime-counts
      if (since !== undefined) watched.until = Math.min(watched.until, now + item.ttlMs - (micros - since) / 1000)
    }
    await Promise.all(this.#sweep())
  }

  delete(item: Item): void {
    if (this.#watched.delete(item) && this.#watched.size === 0) this.clear()
  }

  clear(): void {
    this.#watched.clear()
    clearTimeout(this.#timer)
    this.#next = Number.POSITIVE_INFINITY
  }

  #sweepAt(time: number, now: number): void {
    const next = Math.max(this.#earliest, Math.min(time, now + SWEEP_MS))
    if (next >= this.#next) return
    clearTimeout(this.#timer)
    this.#next = next
    this.#timer = setTimeout(() => this.#sweep(), Math.ceil(next - now)).unref()
  }

  /** Returns the results of `expired`. */
  #sweep(): readonly unknown[] {
    const now = performance.now()
    const expired: Item[] = []
    let next = Number.POSITIVE_INFINITY
    for (const [item, watched] of this.#watched) {
      if (item.renewals !== watched.renewals) {
        watched.renewals = item.renewals
        watched.until = now + item.ttlMs + watched.graceMs
      } else if (now >= watched.until) {
        watched.until = now + AGAIN_MS
        expired.push(item)
      }
      next = Math.min(next, watched.until)
    }
    const end = performance.now()
    this.#earliest = end + Math.max(TOGETHER_MS, SHARE * (end - now))
    this.#next = Number.POSITIVE_INFINITY
    this.#sweepAt(next, end)
    const batches = Math.ceil(expired.length / BATCH_ITEMS)
    return Array.from({ length: batches }, (_, i) =>
      this.#expired(expired.slice(i * BATCH_ITEMS, (i + 1) * BATCH_ITEMS)),
    )
  }
}
