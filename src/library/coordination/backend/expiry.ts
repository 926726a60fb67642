// Finds what has been there for longer than it may: locks of programs that hang, entries with a time to live. In: what
// is there, and no longer. Out: what is overdue. The time is that of this host, from when it heard of the item: a
// little longer, and never shorter.

export interface Expiring {
  /** 0 for what stays. */
  readonly ttlMs: number
  /** How often its time has begun again. */
  readonly renewals: number
}

/** Items do not say when their time begins again: it counts from the next look. */
const SWEEP_MS = 1000
/** Until all have heard that it is gone. */
const AGAIN_MS = 5000
/** What is overdue in this time after another item goes together. */
const TOGETHER_MS = 50
/** Looking at all items takes at most one part in so many of the time. */
const SHARE = 20

interface Watched {
  readonly graceMs: number
  renewals: number
  until: number
}

export class ExpiryWatch<Item extends Expiring> {
  readonly #overdue: (items: readonly Item[]) => void
  readonly #watched = new Map<Item, Watched>()
  #timer: NodeJS.Timeout | undefined
  /** When the timer ends. */
  #next = Number.POSITIVE_INFINITY
  /** Not before. */
  #earliest = 0

  constructor(overdue: (items: readonly Item[]) => void) {
    this.#overdue = overdue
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
    const overdue: Item[] = []
    let next = Number.POSITIVE_INFINITY
    for (const [item, watched] of this.#watched) {
      if (item.renewals !== watched.renewals) {
        watched.renewals = item.renewals
        watched.until = now + item.ttlMs + watched.graceMs
      } else if (now >= watched.until) {
        watched.until = now + AGAIN_MS
        overdue.push(item)
      }
      next = Math.min(next, watched.until)
    }
    const end = performance.now()
    this.#earliest = end + Math.max(TOGETHER_MS, SHARE * (end - now))
    this.#next = Number.POSITIVE_INFINITY
    this.#sweepAt(next, end)
    if (overdue.length > 0) this.#overdue(overdue)
  }
}
