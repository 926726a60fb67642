// The times in which a condition has held, such as "this client is blocked".

export class Periods {
  readonly #clock: { readonly now: number }
  readonly #periods: { readonly from: number; to: number }[] = []

  constructor(clock: { readonly now: number }) {
    this.#clock = clock
  }

  get holds(): boolean {
    return this.#periods.at(-1)?.to === Number.POSITIVE_INFINITY
  }

  set(holds: boolean): void {
    if (holds === this.holds) return
    if (holds) this.#periods.push({ from: this.#clock.now, to: Number.POSITIVE_INFINITY })
    else this.#periods.at(-1)!.to = this.#clock.now
  }

  /** The last time at which the condition held; now if it still does. */
  get last(): number {
    return Math.min(this.#clock.now, this.#periods.at(-1)?.to ?? Number.NEGATIVE_INFINITY)
  }

  /** True if it has held without interruption for that time, until now. */
  lasts(ms: number): boolean {
    return this.holds && this.#periods.at(-1)!.from <= this.#clock.now - ms
  }

  /** The times since `time` at which the condition became true or false. */
  changesSince(time: number): readonly number[] {
    return this.#periods.flatMap(({ from, to }) => [from, to]).filter(at => at > time && at < this.#clock.now)
  }

  /** For how long it has held without interruption since that time, at most. */
  longestSince(time: number): number {
    const { now } = this.#clock
    return Math.max(0, ...this.#periods.map(({ from, to }) => Math.min(to, now) - Math.max(from, time)))
  }

  /** For how long it has held since that time, in total. */
  msSince(time: number): number {
    const { now } = this.#clock
    return this.#periods.reduce((sum, { from, to }) => sum + Math.max(0, Math.min(to, now) - Math.max(from, time)), 0)
  }
}
