// Reads the wall clocks of the nodes that hold a service's state, and answers their polls. In: `ask` and `tell`
// commands without a stamp (../state-machine/control-commands.ts). Out: the same, and a reading for each node that has
// replied.

import { NoQuorumError } from '../../connection/core/errors.js'
import { nodesInWords } from '../../connection/core/members.js'
import type { Timer } from '../../connection/core/timers.js'
import { relayCommand } from '../../replication/commands.js'
import { majorityOf } from '../../replication/consensus/voters.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import type { Owner } from '../claims/tickets.js'
import type { MachineObserver } from '../state-machine/connections.js'
import { controlCommand } from '../state-machine/envelope.js'
import { clock } from './clock.js'

/** The maximum age of a usable clock reading, and the difference up to which two clocks agree. */
export const LAG_MS = 250
/** A request for readings is sent at most this often if its replies are late. */
export const QUESTIONS_MAX = 3
/** How long to wait for the clock readings of other replicas. */
export const REPLY_MS = 2000

export interface WallClocksOptions {
  readonly driver: ReplicaDriver<unknown>
  readonly self: Owner
  /** The configured voters. Those of the log are fewer after a takeover or a forced recovery. */
  readonly configured: () => readonly number[] | undefined
}

export interface PollOptions {
  /** Subtracted from the clock of a node. A node without an offset is left out of the result. */
  readonly offsetOf?: (nodeId: number) => number | undefined
  /** True if the result is no longer needed. */
  readonly isObsolete?: () => boolean
}

export interface PollResult {
  /** By node, a lower bound of its wall clock now, in microseconds, minus its offset. */
  readonly readings: ReadonlyMap<number, number>
  /** True if enough nodes agree with this one that no further reply would change the median. */
  readonly isConfirmed: boolean
  /** True if another node has replied, even one without an offset. */
  readonly hasReply: boolean
  /** The nodes that hold the state, and have not replied. */
  readonly silent: readonly number[]
}

type Replies = Map<number, { readonly timeOfDay: number; readonly receivedMs: number }>

export function silentClocksError({ readings, silent }: PollResult): NoQuorumError {
  const reason = `the time cannot be confirmed: the replicas on ${nodesInWords(silent)} have not reported their clocks`
  return new NoQuorumError(readings.size, readings.size + 1, reason)
}

export class WallClocks implements MachineObserver {
  readonly #options: WallClocksOptions
  /** The replies to each poll in progress. */
  readonly #polls = new Set<Replies>()
  readonly #waiters = new Set<() => void>()
  #isReplyDue = false

  constructor(options: WallClocksOptions) {
    this.#options = options
  }

  get #voters(): readonly number[] {
    const { driver, configured } = this.#options
    const [current, listed] = [driver.algorithm.voters ?? [], configured() ?? []]
    return current.length > listed.length ? current : listed
  }

  /** The fewest clocks that may decide. */
  get needed(): number {
    return this.#voters.length > 1 ? 2 : 1
  }

  /** Waits until this node's clock is confirmed, all voters have replied, or a timeout. Rejects like a command. */
  async poll({ offsetOf = () => 0, isObsolete = () => false }: PollOptions = {}): Promise<PollResult> {
    const { driver } = this.#options
    const { timers } = driver
    const replies: Replies = new Map()
    const isComplete = (): boolean => {
      const { isConfirmed, readings, silent } = this.#resultOf(replies, offsetOf)
      const isAlone = replies.size === 0 && silent.length === 0
      // rule: disagreement-waits-for-voters
      return isConfirmed || isAlone || this.#voters.every(voter => readings.has(voter) || replies.has(voter))
    }
    this.#polls.add(replies)
    try {
      for (let questions = 1; ; questions++) {
        const askedAt = timers.now()
        replies.clear()
        await relayCommand(driver, controlCommand({ kind: 'ask', id: clock(timers) }))
        await this.until(() => isComplete() || isObsolete(), REPLY_MS)
        const result = this.#resultOf(replies, offsetOf)
        // A reply that has waited in a queue looks like that of a clock that is behind.
        const isLate = [...replies.values()].some(({ receivedMs }) => receivedMs - askedAt > LAG_MS)
        const isFinal = result.isConfirmed || isObsolete() || questions === QUESTIONS_MAX
        if (isFinal || !(isLate || (replies.size === 0 && result.silent.length > 0))) return result
      }
    } finally {
      this.#polls.delete(replies)
    }
  }

  #resultOf(replies: Replies, offsetOf: NonNullable<PollOptions['offsetOf']>): PollResult {
    const { driver, self } = this.#options
    const nowMs = driver.timers.now()
    const all = new Map(replies).set(self.nodeId, { timeOfDay: clock(driver.timers), receivedMs: nowMs })
    const readings = new Map<number, number>()
    for (const [nodeId, { timeOfDay, receivedMs }] of all) {
      const offset = offsetOf(nodeId)
      if (offset !== undefined) readings.set(nodeId, timeOfDay + Math.floor((nowMs - receivedMs) * 1000) - offset)
    }
    const own = readings.get(self.nodeId)
    const agreeing = [...readings.values()].filter(each => own !== undefined && Math.abs(each - own) <= LAG_MS * 1000)
    const holders = new Set(driver.algorithm.established.map(({ nodeId }) => nodeId))
    const silent = [...holders].filter(nodeId => !all.has(nodeId))
    return { readings, isConfirmed: agreeing.length >= majorityOf(this.#voters), hasReply: replies.size > 0, silent }
  }

  /** Resolves when the condition holds at a `review`, or at the timeout. */
  async until(isMet: () => boolean, timeoutMs: number): Promise<void> {
    if (isMet()) return
    await new Promise<void>(resolve => {
      const end = (): void => {
        timer.cancel()
        this.#waiters.delete(review)
        resolve()
      }
      const review = (): void => {
        if (isMet()) end()
      }
      const timer: Timer = this.#options.driver.timers.after(timeoutMs, end).unref()
      this.#waiters.add(review)
    })
  }

  wallClockRead(timeOfDay: number, from: Owner, isPoll: boolean): void {
    const { driver, self } = this.#options
    if (from.nodeId === self.nodeId) return
    for (const replies of this.#polls) replies.set(from.nodeId, { timeOfDay, receivedMs: driver.timers.now() })
    this.review()
    if (isPoll && !this.#isReplyDue) this.#reply()
  }

  /** To be called when a condition of `until` may have changed. */
  review(): void {
    for (const review of this.#waiters) review()
  }

  async #reply(): Promise<void> {
    const { driver } = this.#options
    this.#isReplyDue = true
    // Let the state machine finish its current commands first.
    await Promise.resolve()
    this.#isReplyDue = false
    if (driver.algorithm.state !== 'active') return
    // The poll is repeated if this reply is lost.
    await relayCommand(driver, controlCommand({ kind: 'tell', ids: [clock(driver.timers)] })).catch(() => {})
  }
}
