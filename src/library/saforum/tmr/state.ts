// Timers of one program (spec: ais 8): one-shot and periodic. In: the time, calls. Out: how often each has expired
// since it was last asked. A periodic timer keeps its rhythm, and counts what was missed. Times are milliseconds of a
// clock that never goes back. Must not know: what the timers are for, the time of day.

export interface TimerPlan {
  /** When it expires first. */
  readonly at: number
  /** 0 for a timer that expires once. */
  readonly period: number
}

export interface Expiration {
  readonly id: bigint
  /** From 1. It is higher than the last one by more than 1 if some were missed or skipped. */
  readonly count: number
}

interface Timer {
  plan: TimerPlan
  /** Infinity for one that has expired and does not again. */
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

  /** It begins again from there; its count goes on. */
  reschedule(id: bigint, plan: TimerPlan): void {
    const timer = this.#timers.get(id)
    if (timer === undefined) return
    timer.plan = plan
    timer.next = plan.at
  }

  /** Also of one that has expired. False if there is no such timer. */
  cancel(id: bigint): boolean {
    return this.#timers.delete(id)
  }

  /** One more expiration is counted, and not told. False if there is no such periodic timer. */
  skip(id: bigint): boolean {
    const timer = this.#timers.get(id)
    if (timer === undefined || timer.plan.period === 0) return false
    timer.skips++
    return true
  }

  /** Until its next expiration; 0 for one that does not expire again. Undefined if there is no such timer. */
  remaining(id: bigint, now: number): number | undefined {
    const next = this.#timers.get(id)?.next
    return next === Number.POSITIVE_INFINITY ? 0 : next === undefined ? undefined : Math.max(0, next - now)
  }

  /** When `expire` is to be called; Infinity for never. */
  get nextDeadline(): number {
    let next = Number.POSITIVE_INFINITY
    for (const timer of this.#timers.values()) next = Math.min(next, timer.next)
    return next
  }

  /** Those whose programs are to be told, each once, in the order of their times. */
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
