// The lease under which a node runs its components. The agent submits heartbeats, and each committed one extends the
// lease. If it expires, the components stop before other nodes may take over. In: a function that submits a heartbeat.
// Out: an expiry notification; deadlines for the guard (process-guard.ts), which stops the components if the agent
// hangs.
//
// Other nodes measure the lease from the commit of a heartbeat, and this node from before its submission. So the lease
// always expires here first, however slow the ring is.

import { hostClock } from './host-clock.js'
import { GUARD_LATE_MS, type LeaseTimes } from './lease-times.js'
import { guardUntil } from './process-guard.js'
import { stopByOf } from './stop-deadlines.js'

/** The retry delay after a heartbeat that was not committed. */
const AGAIN_MS = 20

export interface LeaseOwner {
  times(): LeaseTimes
  /**
   * Submits a heartbeat. Resolves with false if the cluster considers this node lost. Rejects if it was not committed.
   */
  renew(endsWithinMs: number): Promise<boolean>
  /** The lease has expired, so the components must stop now. */
  expired(): void
  /** The lease now counts from `since`. */
  extended?(since: number, times: LeaseTimes): void
}

export class NodeLease {
  readonly #key: string
  readonly #owner: LeaseOwner
  /** The lease deadline on the host's clock. Undefined while there is no lease. */
  #until: number | undefined
  /** See LeaseDeadlines. */
  #stopBy = 0
  /** Incremented whenever a lease starts or ends, so that stale renewals are ignored. */
  #term = 0
  #renewal: NodeJS.Timeout | undefined
  #end: NodeJS.Timeout | undefined

  /** `key` identifies this agent to the guard. */
  constructor(key: string, owner: LeaseOwner) {
    this.#key = key
    this.#owner = owner
  }

  /** Starts the lease. `since`: the host's clock just before the agent submitted its join. */
  begin(since: number): void {
    this.#stop()
    this.#extend(since + this.#owner.times().leaseMs)
    this.#owner.extended?.(since, this.#owner.times())
    this.#renewAt(since)
  }

  /** Ends the lease and removes the guard's deadline. Call this only when no component is running. */
  end(): void {
    this.#stop()
    guardUntil(this.#key, undefined)
  }

  /** Stops the heartbeats. A component may still be running, so the guard keeps its deadline. */
  stopRenewing(): void {
    this.#stop()
  }

  #stop(): void {
    this.#term++
    this.#until = undefined
    clearTimeout(this.#renewal)
    clearTimeout(this.#end)
  }

  #extend(until: number, stopBy = 0): void {
    this.#stopBy = stopBy
    this.#until = until
    guardUntil(this.#key, until + GUARD_LATE_MS, () => this.#expire(), stopBy)
    clearTimeout(this.#end)
    this.#end = setTimeout(() => this.#expire(), Math.max(until - hostClock(), 0)).unref()
  }

  #expire(): void {
    if (this.#until === undefined) return
    // The guard keeps its deadline until all components have stopped.
    this.#stop()
    this.#owner.expired()
  }

  /** Schedules the next heartbeat. `last`: when the previous one was submitted. */
  #renewAt(last: number): void {
    clearTimeout(this.#renewal)
    const { renewMs } = this.#owner.times()
    this.#renewal = setTimeout(() => this.#renew(), Math.max(last + renewMs - hostClock(), 0)).unref()
  }

  async #renew(): Promise<void> {
    const { leaseMs, endsWithinMs } = this.#owner.times()
    const since = hostClock()
    const term = this.#term
    // This heartbeat may shorten the time that other nodes wait, so shorten the local lease first.
    if (since + leaseMs < (this.#until ?? 0)) this.#extend(since + leaseMs)
    const stopBy = stopByOf(since, { leaseMs, endsWithinMs })
    if (stopBy < this.#stopBy && this.#until !== undefined) this.#extend(this.#until, stopBy)
    const isOurs = await this.#owner.renew(endsWithinMs).catch(() => undefined)
    if (this.#term !== term) return
    if (isOurs === false) this.#expire()
    else if (isOurs) {
      this.#extend(since + leaseMs, stopBy)
      this.#owner.extended?.(since, { ...this.#owner.times(), leaseMs, endsWithinMs })
      this.#renewAt(since)
    } else this.#renewal = setTimeout(() => this.#renew(), AGAIN_MS).unref()
  }
}
