// A host's clock, with an offset from virtual time and a rate. A deadline converted to virtual time is never early, so
// the node's timer is due when it is called. If a rounding error made the call early, the node would request the same
// deadline again and virtual time would stall.

export class HostClock {
  /** The clock's speed: the milliseconds that it advances per millisecond of virtual time. */
  readonly rate: number
  readonly #offset: number

  constructor(offsetMs: number, rate: number) {
    if (!(rate > 0)) throw new RangeError(`the clock rate must be positive, got ${rate}`)
    this.#offset = offsetMs
    this.rate = rate
  }

  /** Converts virtual time to this clock's time. Monotonic. */
  local(virtual: number): number {
    return this.#offset + virtual * this.rate
  }

  /** Converts this clock's time to virtual time, rounding up by a negligible amount if necessary. */
  virtual(local: number): number {
    let virtual = (local - this.#offset) / this.rate
    if (this.local(virtual) >= local) return virtual
    const step = Math.max(Math.abs(local), this.#offset) * Number.EPSILON
    do virtual += step
    while (this.local(virtual) < local)
    return virtual
  }
}

/** Formats a clock rate as a signed drift in parts per million, such as '+250 ppm'. */
export function describeRate(rate: number): string {
  const ppm = Math.round((rate - 1) * 1e6)
  return `${ppm < 0 ? '' : '+'}${ppm} ppm`
}
