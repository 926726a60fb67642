// Expires items with a time to live, such as locks of clients that hang and map entries. In: added and removed items.
// Out: expired items. The time counts on this host from when it learned of an item, so nothing expires early.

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

interface Watched {
  readonly graceMs: number
  renewals: number
  until: number
}

export class ExpiryWatch<Item extends Expiring> {
  readonly #expired: (items: readonly Item[]) => void
  readonly #watched = new Map<Item, Watched>()
  #timer: NodeJS.Timeout | undefined
  /** When the timer fires. */
  #next = Number.POSITIVE_INFINITY
  /** The earliest time of the next sweep. */
  #earliest = 0

  constructor(expired: (items: readonly Item[]) => void) {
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

  #sweep(): void {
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
    if (expired.length > 0) this.#expired(expired)
  }
}
