// Graceful shutdown of the replicas of one cluster handle, on `close` or on a signal. Each replica first transfers its
// state to the replicas that lack it. In: the replicas and a time limit. Out: calls to the replicas. This module is
// independent of the replication algorithm.

import type { Timers } from './timers.js'
import { checkWhole } from './validation/arguments.js'

/** The default time limit of a handover. It is below the 10 s after which Docker kills a container. */
export const HAND_OVER_MS = 8000

/**
 * The last replica of an in-memory state waits this long for a restarted node to appear, because a node is still alone
 * on its first ring when `startNode` resolves.
 */
const ABSENT_MS = 1000

/**
 * On a signal, this fraction of the time limit is reserved for exclusive state such as locks, which is handed over
 * last.
 */
const EXCLUSIVE_SHARE = 1 / 16

/** At most this fraction of the time limit is spent on withdrawing pending requests. */
const WITHDRAWAL_SHARE = 1 / 4

/** Validates `handOverMs`. The maximum is the longest delay of a Node.js timer. */
export function checkHandOver(name: string, value: unknown): void {
  checkWhole(name, value, 0, 2 ** 31 - 1)
}

export interface Leaver {
  /** The process groups that the replica needs until its handover is complete. */
  readonly groupNames: readonly string[]
  /** The application relies on exclusive ownership in this state, such as a lock, for as long as it runs. */
  readonly isExclusive?: boolean
  /** Makes the application's further calls fail, because it has closed the cluster. */
  refuse(): void
  /** Transfers the state, and never rejects. The last replica with the state waits `absentMs` for absent voters. */
  handOver(timeoutMs: number, absentMs: number): Promise<void>
  /** Closes the replica's files. May be called more than once. */
  release(): Promise<void>
}

/** A service whose pending requests must be cancelled explicitly before the process exits. */
export interface Requester {
  /**
   * Cancels the pending requests in the replicated state, and makes no new ones. Returns undefined if there is nothing
   * to wait for.
   */
  withdraw(): Promise<unknown> | undefined
}

export class ReplicaDeparture {
  /** The time limit of the handover. With 0, replicas leave immediately. */
  handOverMs = 0
  absentMs = ABSENT_MS
  /** The application has closed the cluster, or its node has stopped. */
  isClosed = false
  /** Set while this process listens for clients. They leave first, so that no closing replica fails their calls. */
  dismissClients: (() => Promise<void>) | undefined
  readonly requesters = new Set<Requester>()
  readonly #leavers = new Set<Leaver>()
  /** The withdrawal of pending requests. Resolves with its duration in milliseconds. */
  #withdrawal: Promise<number> | undefined
  #handingOver: Promise<void> | undefined

  add(leaver: Leaver): void {
    this.#leavers.add(leaver)
  }

  delete(leaver: Leaver): void {
    this.#leavers.delete(leaver)
  }

  /** The groups that must stay joined for a handover. Empty if there will be none. */
  get groupNames(): readonly string[] {
    return this.handOverMs === 0 ? [] : [...this.#leavers].flatMap(leaver => leaver.groupNames)
  }

  /** Withdraws pending requests; call it before `refuse`. Returns true if the handover must wait for the withdrawal. */
  withdraw(timers: Timers): boolean {
    const calls = this.handOverMs === 0 ? [] : [...this.requesters].flatMap(requester => requester.withdraw() ?? [])
    this.requesters.clear()
    if (calls.length > 0) this.#withdrawal = timeToSettle(calls, timers, this.handOverMs * WITHDRAWAL_SHARE)
    return this.#withdrawal !== undefined
  }

  /** Makes the application's calls fail. Returns the function that closes the files of these replicas. */
  refuse(): () => Promise<unknown> {
    const leavers = [...this.#leavers]
    for (const leaver of leavers) leaver.refuse()
    return () => Promise.allSettled(leavers.map(leaver => leaver.release()))
  }

  /** All replicas hand over in parallel. */
  handOver(): Promise<void> {
    const leavers = [...this.#leavers]
    const start = (spentMs: number): Promise<void> => this.#handOver(leavers, this.handOverMs, spentMs)
    this.#handingOver ??= this.#withdrawal?.then(start) ?? start(0)
    return this.#handingOver
  }

  /** Hands over while the application is still running. Locks are handed over last, so they stay valid until exit. */
  async handOverAtSignal(timers: Timers): Promise<void> {
    if (this.dismissClients !== undefined) await this.dismissClients()
    const leavers = [...this.#leavers]
    this.withdraw(timers)
    if (this.handOverMs > 0) {
      this.#handingOver ??= this.#handOverExclusiveLast(leavers)
      await this.#handingOver
    }
    await Promise.allSettled(leavers.map(leaver => leaver.release()))
  }

  async #handOverExclusiveLast(leavers: readonly Leaver[]): Promise<void> {
    const start = performance.now()
    const [first, last] = [leavers.filter(each => !each.isExclusive), leavers.filter(each => each.isExclusive)]
    await this.#handOver(first, this.handOverMs * (1 - EXCLUSIVE_SHARE), await this.#withdrawal)
    await this.#handOver(last, this.handOverMs, performance.now() - start)
  }

  async #handOver(leavers: readonly Leaver[], timeoutMs: number, spentMs = 0): Promise<void> {
    const left = (ms: number): number => Math.max(0, Math.round(ms - spentMs))
    await Promise.all(leavers.map(leaver => leaver.handOver(left(timeoutMs), left(this.absentMs))))
  }
}

/**
 * Returns how long the calls took to settle. It polls, because a virtual clock advances automatically only in `pause`.
 */
async function timeToSettle(calls: readonly Promise<unknown>[], timers: Timers, limitMs: number): Promise<number> {
  const start = timers.now()
  let isSettled = false
  Promise.allSettled(calls).then(() => {
    isSettled = true
  })
  while (!isSettled && timers.now() - start < limitMs) await timers.pause(1)
  return timers.now() - start
}
