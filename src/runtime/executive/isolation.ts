// The engine's side of an isolated start (node/membership/first-contact.ts). In: signs of other nodes, and calls of
// the main thread. Out: one report of ring traffic, and the end of the isolation. It keeps a deadline of its own,
// because a busy application must not keep its node out of the ring.

const NEVER = Number.POSITIVE_INFINITY

export interface IsolationOutput {
  ringTraffic(): void
  connect(): void
}

export class Isolation {
  /** While true, the isolation lasts, because no peer is known to belong to this cluster (name-check.ts). */
  awaitsPeer = false
  readonly #output: IsolationOutput
  #isOver: boolean
  #isDue = false
  #hasSeenTraffic = false
  #firstSignAt = NEVER
  #limit = { since: NEVER, ms: 0 }

  constructor(isIsolated: boolean, output: IsolationOutput) {
    this.#isOver = !isIsolated
    this.#output = output
  }

  get deadline(): number {
    if (this.#isOver || this.awaitsPeer) return NEVER
    return this.#isDue ? -NEVER : Math.max(this.#firstSignAt, this.#limit.since) + this.#limit.ms
  }

  packetDropped(now: number): void {
    this.signCame(now)
    if (!this.#hasSeenTraffic) this.#output.ringTraffic()
    this.#hasSeenTraffic = true
  }

  signCame(now: number): void {
    this.#firstSignAt = Math.min(this.#firstSignAt, now)
  }

  /** From now on, the isolation lasts at most `ms` once another node has been seen. */
  limit(now: number, ms: number): void {
    this.#limit = { since: now, ms }
  }

  end(): void {
    this.#isDue = true
    if (this.#isOver || this.awaitsPeer) return
    this.#isOver = true
    this.#output.connect()
  }
}
