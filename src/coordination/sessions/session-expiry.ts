// Ends the sessions whose clients no longer renew them. Every replica runs one; repeated commands have no effect.
// In: the sessions, the clock. Out: `expire` commands. A lease counts from after this replica has applied the renewal,
// which is later than the client sent it. Time in which no client could have renewed does not count.

import type { Timers } from '../../connection/core/timers.js'
import type { LogProgress, ReplicaState } from '../../replication/machine/types.js'
import { LEASE_MARGIN_MS } from '../leases/lease.js'
import type { SessionCommand } from './commands.js'
import type { SessionTable, StoredSession } from './state.js'

const TICK_MS = 500
/** Bounds the work of one command. */
const EXPIRIES_MAX = 1024

interface ExpiringReplica {
  readonly state: ReplicaState
  readonly logProgress?: LogProgress | undefined
  submitForSessions(command: SessionCommand): Promise<unknown>
}

export class SessionExpiry {
  readonly #table: SessionTable
  readonly #replica: ExpiringReplica
  readonly #timers: Timers
  /** A restore replaces the sessions, which restarts their leases. */
  readonly #seen = new WeakMap<StoredSession, { readonly renewals: number; readonly deadline: number }>()
  /** The sessions that need a new deadline at the next tick. */
  readonly #renewed = new Set<StoredSession>()
  /** No deadline is earlier than this, so most ticks need not look at all sessions. */
  #nextScan = 0
  /** How long this replica has been active, and neither frozen nor stalled. Deadlines refer to this clock. */
  #activeMs = 0
  /** The length of the log at the last tick that counted. */
  #awaitedLength = 0
  #isScheduled = false

  constructor(table: SessionTable, replica: ExpiringReplica, timers: Timers) {
    this.#table = table
    this.#replica = replica
    this.#timers = timers
  }

  leaseStarted(session: StoredSession): void {
    if (this.#replica.state === 'active') this.#renewed.add(session)
    else this.#nextScan = 0
    this.start()
  }

  /** Runs until no session is left. */
  start(): void {
    if (this.#isScheduled || this.#table.size === 0 || this.#replica.state === 'closed') return
    this.#isScheduled = true
    const since = this.#timers.now()
    this.#timers.after(TICK_MS, () => this.#tick(this.#timers.now() - since)).unref()
  }

  async #tick(elapsedMs: number): Promise<void> {
    const { length = 0, committed = 0 } = this.#replica.logProgress ?? {}
    // Renewals wait behind the uncommitted entries. A new term may have shortened the log.
    this.#awaitedLength = Math.min(this.#awaitedLength, length)
    if (this.#replica.state === 'active' && committed >= this.#awaitedLength) {
      this.#awaitedLength = length
      this.#activeMs += Math.min(elapsedMs, 2 * TICK_MS)
      const sessions = this.#expired()
      // The next tick repeats a failed command.
      if (sessions.length > 0) await this.#replica.submitForSessions({ kind: 'expire', sessions }).catch(() => {})
    }
    this.#isScheduled = false
    this.start()
  }

  #deadlineOf(session: StoredSession): number {
    const { renewals, leaseMs } = session
    const seen = this.#seen.get(session)
    if (seen?.renewals === renewals) return seen.deadline
    const waitMs = /* rule: session-expiry-waits */ leaseMs + LEASE_MARGIN_MS
    const deadline = this.#activeMs + waitMs
    this.#seen.set(session, { renewals, deadline })
    return deadline
  }

  #expired(): SessionCommand<'expire'>['sessions'] {
    for (const session of this.#renewed) this.#nextScan = Math.min(this.#nextScan, this.#deadlineOf(session))
    this.#renewed.clear()
    if (this.#activeMs < this.#nextScan) return []
    this.#nextScan = Number.POSITIVE_INFINITY
    const expired: { id: number; renewals: number }[] = []
    for (const session of this.#table.values()) {
      const deadline = this.#deadlineOf(session)
      this.#nextScan = Math.min(this.#nextScan, deadline)
      if (deadline <= this.#activeMs) expired.push({ id: session.id, renewals: session.renewals })
    }
    return expired.slice(0, EXPIRIES_MAX)
  }
}
