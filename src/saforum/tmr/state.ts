// The one-shot and periodic timers of one client (spec: ais 8). In: the time, calls. Out: the expired timers with their
// counts. A periodic timer does not drift, and counts missed expirations. Times are milliseconds of a monotonic clock.
// Must not know: what the timers are for, the wall clock.

export interface TimerPlan {
  /** The time of the first expiration. */
  readonly at: number
  /** The timer's period; 0 for a one-shot timer. */
  readonly period: number
}

export interface Expiration {
  readonly id: bigint
  /** The number of expirations so far, from 1. It jumps by more than 1 if some were missed or skipped. */
  readonly count: number
}

interface Timer {
  readonly id: bigint
  /** Its position in the heap. */
  place: number
  plan: TimerPlan
  /** The time of the next expiration; Infinity for a one-shot timer that has expired. */
  next: number
  count: number
  skips: number
}

export class ProgramTimers {
  readonly #timers = new Map<bigint, Timer>()
  /** A binary min-heap of all timers, by their next expiration and then by id. */
  readonly #heap: Timer[] = []

  start(id: bigint, plan: TimerPlan): void {
    const timer = { id, place: this.#heap.length, plan, next: plan.at, count: 0, skips: 0 }
    this.#timers.set(id, timer)
    this.#heap.push(timer)
    this.#sift(timer)
  }

  plan(id: bigint): TimerPlan | undefined {
    return this.#timers.get(id)?.plan
  }

  /** Restarts the timer with a new plan, keeping its expiration count. */
  reschedule(id: bigint, plan: TimerPlan): void {
    const timer = this.#timers.get(id)
    if (timer === undefined) return
    timer.plan = plan
    timer.next = plan.at
    this.#sift(timer)
  }

  /** Removes a timer, even one that has expired. Returns false if there is no such timer. */
  cancel(id: bigint): boolean {
    const timer = this.#timers.get(id)
    if (timer === undefined) return false
    const last = this.#heap.at(-1)!
    this.#swap(timer, last)
    this.#heap.pop()
    if (last !== timer) this.#sift(last)
    return this.#timers.delete(id)
  }

  /** Suppresses the report of one more expiration. Returns false if there is no such periodic timer. */
  skip(id: bigint): boolean {
    const timer = this.#timers.get(id)
    if (timer === undefined || timer.plan.period === 0) return false
    timer.skips++
    return true
  }

  /** The time until the next expiration; 0 if there will be none. Undefined if there is no such timer. */
  remaining(id: bigint, now: number): number | undefined {
    const next = this.#timers.get(id)?.next
    return next === Number.POSITIVE_INFINITY ? 0 : next === undefined ? undefined : Math.max(0, next - now)
  }

  /** The time at which to call `expire` next; Infinity for never. */
  get nextDeadline(): number {
    return this.#heap[0]?.next ?? Number.POSITIVE_INFINITY
  }

  /** Returns the expirations to report, at most one per timer, in time order. */
  expire(now: number): readonly Expiration[] {
    const expired: Expiration[] = []
    const periodic: (readonly [timer: Timer, next: number])[] = []
    while (this.nextDeadline <= now) {
      const timer = this.#heap[0]!
      const { id, next: at, plan } = timer
      const times = plan.period === 0 ? 1 : 1 + Math.floor((now - at) / plan.period)
      timer.count += times
      timer.next = Number.POSITIVE_INFINITY
      this.#sift(timer)
      if (plan.period > 0) periodic.push([timer, at + times * plan.period])
      const skipped = Math.min(timer.skips, times)
      timer.skips -= skipped
      if (skipped < times) expired.push({ id, count: timer.count })
    }
    // Not in the loop: after rounding, the next expiration of a very short period may not be later than `now`.
    for (const [timer, next] of periodic) {
      timer.next = next
      this.#sift(timer)
    }
    return expired
  }

  /** Restores the order of the heap after the time or the position of this timer has changed. */
  #sift(timer: Timer): void {
    for (;;) {
      const parent = timer.place > 0 ? this.#heap[(timer.place - 1) >> 1] : undefined
      const [left, right] = [this.#heap[2 * timer.place + 1], this.#heap[2 * timer.place + 2]]
      const child = right !== undefined && isBefore(right, left!) ? right : left
      if (parent !== undefined && isBefore(timer, parent)) this.#swap(timer, parent)
      else if (child !== undefined && isBefore(child, timer)) this.#swap(timer, child)
      else return
    }
  }

  #swap(a: Timer, b: Timer): void {
    const { place } = a
    a.place = b.place
    b.place = place
    this.#heap[a.place] = a
    this.#heap[b.place] = b
  }
}

function isBefore(a: Timer, b: Timer): boolean {
  return a.next < b.next || (a.next === b.next && a.id < b.id)
}
