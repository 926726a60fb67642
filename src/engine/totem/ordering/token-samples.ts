// Statistics of the last tokens: when they came, and how many messages waited for them (spec: totem 4.16). Nothing is
// allocated per token.

/** Number of tokens in the statistics. */
const SAMPLES = 100

export class TokenSamples {
  readonly #times = new Float64Array(SAMPLES)
  readonly #backlogs = new Float64Array(SAMPLES)
  /** 1 for each sample taken while the ring was idle, when the representative held the token before its next visit. */
  readonly #held = new Uint8Array(SAMPLES)
  readonly #sorted = new Float64Array(SAMPLES)
  #next = 0
  #count = 0

  /**
   * Adds a sample. `backlog` is the number of local messages waiting for the token, and `held` is true if the ring is
   * idle.
   */
  add(now: number, backlog: number, held: boolean): void {
    this.#times[this.#next] = now
    this.#held[this.#next] = held ? 1 : 0
    this.#backlogs[this.#next] = backlog
    this.#next = (this.#next + 1) % SAMPLES
    if (this.#count < SAMPLES) this.#count++
  }

  /** Mean time between two tokens, ms; 0 while there were less than two. */
  get meanIntervalMs(): number {
    if (this.#count < 2) return 0
    const newest = this.#times[(this.#next + SAMPLES - 1) % SAMPLES]!
    const oldest = this.#times[(this.#next + SAMPLES - this.#count) % SAMPLES]!
    return (newest - oldest) / (this.#count - 1)
  }

  /**
   * How long the token takes for one rotation, ms: the median of the rotations in which it was not held. 0 if it was
   * held in all of them.
   */
  get rotationMs(): number {
    let count = 0
    for (let i = 1; i < this.#count; i++) {
      const ms = this.#unheldMs(i)
      if (ms !== undefined) this.#sorted[count++] = ms
    }
    return this.#sorted.subarray(0, count).sort()[count >> 1] ?? 0
  }

  /** The shorter of the last two rotations, so that one lost token does not count. 0 if the token was held. */
  get currentRotationMs(): number {
    return this.#count < 3 ? 0 : Math.min(this.#unheldMs(1) ?? 0, this.#unheldMs(2) ?? 0)
  }

  /** The duration of the `age`th last rotation, unless the token was held in it. */
  #unheldMs(age: number): number | undefined {
    const place = (this.#next + SAMPLES - age) % SAMPLES
    const before = (place + SAMPLES - 1) % SAMPLES
    return this.#held[before] === 0 ? this.#times[place]! - this.#times[before]! : undefined
  }

  get meanBacklog(): number {
    if (this.#count === 0) return 0
    let sum = 0
    for (let i = 0; i < this.#count; i++) sum += this.#backlogs[i]!
    return sum / this.#count
  }
}
