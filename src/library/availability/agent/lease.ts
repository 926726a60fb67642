// For how long the components of a node run: until others may start them elsewhere. The agent submits signs of life,
// and each one that was committed lets the components run a while longer. Otherwise they end, before the time has
// passed after which the others take over. In: how to submit a sign of life. Out: word of the end; times for the guard
// (process-guard.ts), which ends the components if the agent hangs.
//
// The others measure from when a sign of life was committed, this node from before it was submitted. So this node is
// always earlier, however long the ring takes.

import { hostClock } from './host-clock.js'
import { GUARD_LATE_MS, type LeaseTimes } from './lease-times.js'
import { guardUntil } from './process-guard.js'

/** After a sign of life that was not committed. */
const AGAIN_MS = 20

export interface LeaseOwner {
  times(): LeaseTimes
  /** Resolves with false if the others have given up this node. Rejects if it was not committed. */
  renew(endsWithinMs: number): Promise<boolean>
  /** The components must end now. */
  expired(): void
}

export class NodeLease {
  readonly #key: string
  readonly #owner: LeaseOwner
  /** By the host's clock. Undefined while there is none. */
  #until: number | undefined
  /** Rises with each beginning and end. */
  #term = 0
  #renewal: NodeJS.Timeout | undefined
  #end: NodeJS.Timeout | undefined

  /** `key`: of this agent, for the guard. */
  constructor(key: string, owner: LeaseOwner) {
    this.#key = key
    this.#owner = owner
  }

  /** `since`: before the agent has joined. */
  begin(since: number): void {
    this.#stop()
    this.#extend(since + this.#owner.times().leaseMs)
    this.#renewAt(since)
  }

  /** Nothing runs here. */
  end(): void {
    this.#stop()
    guardUntil(this.#key, undefined)
  }

  /** Something may still run here, so the guard keeps its deadline. */
  stopRenewing(): void {
    this.#stop()
  }

  #stop(): void {
    this.#term++
    this.#until = undefined
    clearTimeout(this.#renewal)
    clearTimeout(this.#end)
  }

  #extend(until: number): void {
    this.#until = until
    guardUntil(this.#key, until + GUARD_LATE_MS, () => this.#expire())
    clearTimeout(this.#end)
    this.#end = setTimeout(() => this.#expire(), Math.max(until - hostClock(), 0)).unref()
  }

  #expire(): void {
    if (this.#until === undefined) return
    // The guard waits until everything has ended.
    this.#stop()
    this.#owner.expired()
  }

  /** `last`: when the last sign of life was submitted. */
  #renewAt(last: number): void {
    clearTimeout(this.#renewal)
    const { renewMs } = this.#owner.times()
    this.#renewal = setTimeout(() => this.#renew(), Math.max(last + renewMs - hostClock(), 0)).unref()
  }

  async #renew(): Promise<void> {
    const { leaseMs, endsWithinMs } = this.#owner.times()
    const since = hostClock()
    const term = this.#term
    // The others may wait for a shorter time from now on.
    if (since + leaseMs < (this.#until ?? 0)) this.#extend(since + leaseMs)
    const isOurs = await this.#owner.renew(endsWithinMs).catch(() => undefined)
    if (this.#term !== term) return
    if (isOurs === false) this.#expire()
    else if (isOurs) {
      this.#extend(since + leaseMs)
      this.#renewAt(since)
    } else this.#renewal = setTimeout(() => this.#renew(), AGAIN_MS).unref()
  }
}
