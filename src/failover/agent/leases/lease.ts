// The lease under which a node runs its components. The agent submits heartbeats, and each committed one extends the
// lease. If it expires, the components stop before other nodes may take over. In: a function that submits a heartbeat.
// Out: an expiry notification; deadlines for the guard (process-guard.ts), which stops the components if the agent
// hangs.
//
// Other nodes measure the lease from the commit of a heartbeat, and this node from before its submission. So the lease
// always expires here first, however slow the ring is. While a heartbeat waits for the disks, the replicas renew the
// lease in memory (docs/internals/replication/leases.md, "Leases in memory").

import { isDeepStrictEqual } from 'node:util'
import type { StopDeadlines } from '../guard/guard-messages.js'
import { guardOf } from '../guard/process-guard.js'
import { earliestOf, stopByOf } from '../guard/stop-deadlines.js'
import type { Host, HostTimer } from '../host/host.js'
import { GUARD_LATE_MS, type LeaseTimes } from './lease-times.js'

/** The retry delay after a heartbeat that was not committed. */
const AGAIN_MS = 20
/** The lease is renewed in memory when a heartbeat is late by this part of its interval. */
const LATE_PART = 1 / 4

export interface LeaseOwner {
  times(): LeaseTimes
  /**
   * Submits a heartbeat. Resolves with false if the cluster considers this node lost. Rejects if it was not committed.
   */
  renew(times: LeaseTimes): Promise<boolean>
  /** True if the other nodes respect this agent's renewals in memory. */
  mayRenewInMemory(): boolean
  /** Resolves when enough replicas have acknowledged a renewal. */
  renewInMemory(): Promise<void>
  /** Called with true when only renewals in memory keep the lease, and with false at the next committed heartbeat. */
  stalled(isStalled: boolean): void
  /** The lease has expired, so the components must stop now. */
  expired(): void
  /** The lease now counts from `since`. */
  extended?(since: number, times: LeaseTimes): void
}

export class NodeLease {
  readonly #host: Host
  readonly #key: string
  readonly #owner: LeaseOwner
  /** The lease deadline on the host's clock. Undefined while there is no lease. */
  #until: number | undefined
  #stopBy: StopDeadlines = { node: 0, units: {} }
  /** Incremented whenever a lease starts or ends, so that stale renewals are ignored. */
  #term = 0
  #renewal: HostTimer | undefined
  #memoryRenewal: HostTimer | undefined
  #end: HostTimer | undefined
  /** The shortest times of the last committed heartbeat and those after it. Other nodes wait at least that long. */
  #known: LeaseTimes | undefined
  #committedAt = 0
  #isStalled = false

  /** `key` identifies this agent to the guard. */
  constructor(host: Host, key: string, owner: LeaseOwner) {
    this.#host = host
    this.#key = key
    this.#owner = owner
  }

  get remainingMs(): number {
    return Math.max((this.#until ?? 0) - this.#host.uptimeMs(), 0)
  }

  /** Starts the lease. `since`: the host's clock just before the agent submitted its join with `times`. */
  begin(since: number, times = this.#owner.times()): void {
    this.#stop()
    this.#committed(since, times)
  }

  /** Ends the lease and removes the guard's deadline. Call this only when no component is running. */
  end(): void {
    this.#stop()
    guardOf(this.#host).guardUntil(this.#key, undefined)
  }

  /** Stops the heartbeats. A component may still be running, so the guard keeps its deadline. */
  stopRenewing(): void {
    this.#stop()
  }

  #stop(): void {
    this.#term++
    this.#until = undefined
    this.#host.clearTimer(this.#renewal)
    this.#host.clearTimer(this.#memoryRenewal)
    this.#host.clearTimer(this.#end)
  }

  /** `since`: when the heartbeat was sent. No other node takes over until `times.endsWithinMs` after that. */
  #extend(since: number, times: LeaseTimes): void {
    this.#setDeadlines(since + times.leaseMs, stopByOf(since, times))
    this.#owner.extended?.(since, times)
  }

  #setDeadlines(until: number, stopBy: StopDeadlines): void {
    this.#stopBy = stopBy
    this.#until = until
    guardOf(this.#host).guardUntil(this.#key, until + GUARD_LATE_MS, () => this.#expire(), stopBy)
    this.#host.clearTimer(this.#end)
    this.#end = this.#host.setTimeout(() => this.#expire(), Math.max(until - this.#host.uptimeMs(), 0)).unref()
  }

  #expire(): void {
    if (this.#until === undefined) return
    // The guard keeps its deadline until all components have stopped.
    this.#stop()
    this.#owner.expired()
  }

  /** Confirmations arrive out of order, and an older one must not shorten the lease. */
  #confirmed(since: number, times: LeaseTimes): void {
    if (this.#until === undefined || since + times.leaseMs >= this.#until) this.#extend(since, times)
  }

  #committed(since: number, times: LeaseTimes): void {
    this.#confirmed(since, times)
    this.#known = times
    this.#committedAt = this.#host.uptimeMs()
    this.#setStalled(false)
    const dueMs = since + times.renewMs - this.#host.uptimeMs()
    this.#renewal = this.#host.setTimeout(() => this.#renew(), Math.max(dueMs, 0)).unref()
    this.#renewInMemoryAfter(dueMs + times.renewMs * LATE_PART)
  }

  #setStalled(isStalled: boolean): void {
    if (isStalled !== this.#isStalled) this.#owner.stalled(isStalled)
    this.#isStalled = isStalled
  }

  async #renew(): Promise<void> {
    const times = this.#owner.times()
    const since = this.#host.uptimeMs()
    const term = this.#term
    // This heartbeat may shorten the time that other nodes wait, so shorten the local lease first.
    const until = Math.min(this.#until!, since + times.leaseMs)
    const stopBy = earliestOf(this.#stopBy, stopByOf(since, times))
    if (until < this.#until! || !isDeepStrictEqual(stopBy, this.#stopBy)) this.#setDeadlines(until, stopBy)
    this.#known = shortest(this.#known!, times)
    const isOurs = await this.#owner.renew(times).catch(() => undefined)
    if (this.#term !== term) return
    if (isOurs === false) this.#expire()
    else if (isOurs) this.#committed(since, times)
    else this.#renewal = this.#host.setTimeout(() => this.#renew(), this.#isStalled ? times.renewMs : AGAIN_MS).unref()
  }

  #renewInMemoryAfter(ms: number): void {
    this.#host.clearTimer(this.#memoryRenewal)
    this.#memoryRenewal = this.#host.setTimeout(() => this.#renewInMemory().catch(() => {}), Math.max(ms, 0)).unref()
  }

  async #renewInMemory(): Promise<void> {
    this.#renewInMemoryAfter(this.#known!.renewMs)
    if (!this.#owner.mayRenewInMemory()) return
    const since = this.#host.uptimeMs()
    const term = this.#term
    await this.#owner.renewInMemory()
    if (this.#term !== term) return
    // The expiry may already be proven, and wait for its commit.
    // rule: expired-lease-stays-expired
    if (this.#host.uptimeMs() >= this.#until!) return
    // Suppose that the token timeout is raised while all disks are full. This node must not use the longer lease while
    // the others wait for the shorter one.
    // rule: renewal-keeps-committed-time
    const times = this.#known!
    this.#confirmed(since, times)
    if (since > this.#committedAt + times.leaseMs) this.#setStalled(true)
  }
}

function shortest(a: LeaseTimes, b: LeaseTimes): LeaseTimes {
  const waitsOf = ({ endsWithinMs, unitWaits = {} }: LeaseTimes): StopDeadlines => ({
    node: endsWithinMs,
    units: unitWaits,
  })
  const { node, units } = earliestOf(waitsOf(a), waitsOf(b))
  return {
    ...(a.leaseMs < b.leaseMs ? a : b),
    endsWithinMs: node,
    unitWaits: units,
    graceMs: Math.min(a.graceMs ?? 0, b.graceMs ?? 0),
  }
}
