// An array of values that faults override temporarily, one per place (a host or a pair of hosts). If faults overlap,
// the worst value applies; when the last one ends, the normal value returns. Must not depend on what the values mean.

export class Worst {
  /** The effective value for each host or pair of hosts. */
  readonly current: Float64Array
  /** The total number of overrides by active faults. */
  inForce = 0
  readonly #normal: number
  readonly #worse: (a: number, b: number) => number
  readonly #values: Map<number, number[]> = new Map()

  /** `worse` picks the worse of two values: Math.min for a limit, Math.max for a delay or loss rate. */
  constructor(places: number, normal: number, worse: (a: number, b: number) => number) {
    this.#normal = normal
    this.#worse = worse
    this.current = new Float64Array(places).fill(normal)
  }

  begin(place: number, value: number): void {
    const values = this.#values.get(place) ?? []
    values.push(value)
    this.#values.set(place, values)
    this.inForce++
    this.#settle(place, values)
  }

  /** Reverts one `begin` with the same value. Does nothing if there was none. */
  end(place: number, value: number): void {
    const values = this.#values.get(place)
    const index = values?.indexOf(value) ?? -1
    if (values === undefined || index < 0) return
    values.splice(index, 1)
    this.inForce--
    this.#settle(place, values)
  }

  endAll(): void {
    this.#values.clear()
    this.inForce = 0
    this.current.fill(this.#normal)
  }

  #settle(place: number, values: readonly number[]): void {
    this.current[place] = values.reduce((worst, value) => this.#worse(worst, value), this.#normal)
  }
}
