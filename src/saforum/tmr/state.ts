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
  plan: TimerPlan
  /** The time of the next expiration; Infinity for a one-shot timer that has expired. */
  next: number
  count: number
  skips: number
}

export class ProgramTimers {
  readonly #timers = new Map<bigint, Timer>()

  start(id: bigint, plan: TimerPlan): void {
    this.#timers.set(id, { plan, next: plan.at, count: 0, skips: 0 })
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
  }

  /** Removes a timer, even one that has expired. Returns false if there is no such timer. */
  cancel(id: bigint): boolean {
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
    let next = Number.POSITIVE_INFINITY
    for (const timer of this.#timers.values()) next = Math.min(next, timer.next)
    return next
  }

  /** Returns the expirations to report, at most one per timer, in time order. */
  expire(now: number): readonly Expiration[] {
    const expired: (Expiration & { readonly at: number })[] = []
    for (const [id, timer] of this.#timers) {
      const at = timer.next
      if (at > now) continue
      const { period } = timer.plan
      const times = period === 0 ? 1 : 1 + Math.floor((now - at) / period)
      timer.count += times
      timer.next = period === 0 ? Number.POSITIVE_INFINITY : at + times * period
      const skipped = Math.min(timer.skips, times)
      timer.skips -= skipped
      if (skipped < times) expired.push({ id, count: timer.count, at })
    }
    return expired.sort((a, b) => a.at - b.at).map(({ id, count }) => ({ id, count }))
  }
}
