// The orderly end of the replicas of one cluster handle, at `close` or at a signal. Each replica first hands over what
// the others lack. In: the replicas, and a time limit. Out: calls of the replicas. It knows no replication algorithm.

import { checkWhole } from './arguments.js'
import type { Timers } from './timers.js'

/** Below the 10 s after which Docker kills a container. */
export const HAND_OVER_MS = 8000

/**
 * A node is alone on its first ring when `startNode` resolves. The last replica of a state in memory waits this long
 * for such a node to appear.
 */
const ABSENT_MS = 1000

/** At a signal, this part of the time is reserved for the states that hand over last. They are small. */
const EXCLUSIVE_SHARE = 1 / 16

/** At most this part of the time is spent on withdrawing requests. */
const WITHDRAWAL_SHARE = 1 / 4

/** Up to the longest timer of Node.js. */
export function checkHandOver(name: string, value: unknown): void {
  checkWhole(name, value, 0, 2 ** 31 - 1)
}

export interface Leaver {
  /** The process groups that it needs until it has handed over. */
  readonly groupNames: readonly string[]
  /** The application relies on exclusive ownership in this state, such as a lock, for as long as it runs. */
  readonly isExclusive?: boolean
  /** The application has closed the cluster: its calls fail from now on. */
  refuse(): void
  /** Never rejects. `absentMs`: how long the last holder of the state waits for voters that are absent. */
  handOver(timeoutMs: number, absentMs: number): Promise<void>
  /** Closes its files. May be called more than once. */
  release(): Promise<void>
}

/** A service whose open requests would do harm if they simply ended with the process. */
export interface Requester {
  /** Cancels them in the replicated state, and makes no new ones. Undefined if there is nothing to wait for. */
  withdraw(): Promise<unknown> | undefined
}

export class ReplicaDeparture {
  /** With 0, replicas leave at once. */
  handOverMs = 0
  absentMs = ABSENT_MS
  /** The application has closed the cluster, or its node has stopped. */
  isClosed = false
  readonly requesters = new Set<Requester>()
  readonly #leavers = new Set<Leaver>()
  /** Resolves with the time that it took. */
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

  /** The first step, before `refuse`. Returns true if the handover has to wait for it. */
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

  /** For a process that ends while the application still runs. Its locks stay valid until the last moment. */
  async handOverAtSignal(timers: Timers): Promise<void> {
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

/** Polls, because a virtual clock skips only pauses by itself. */
async function timeToSettle(calls: readonly Promise<unknown>[], timers: Timers, limitMs: number): Promise<number> {
  const start = timers.now()
  let isSettled = false
  Promise.allSettled(calls).then(() => {
    isSettled = true
  })
  while (!isSettled && timers.now() - start < limitMs) await timers.pause(1)
  return timers.now() - start
}
