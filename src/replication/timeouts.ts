// The timers of a replica: for replies during an election, for confirmations, and for the quorum. In: an algorithm,
// which is checked after each change. Out: calls of its timeout methods, and log messages.

import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Member } from '../connection/core/events.js'
import type { Timer, Timers } from '../connection/core/timers.js'
import type { ReplicaState, ReplicationAlgorithm } from './machine/types.js'
import type { ReplicaTicks } from './ticks.js'

/** A replica that takes longer to reply is excluded until it replies, unless it may hold the state. */
const ANSWER_MS = 1000
/** The majority algorithm gets a short first timeout, because its own rules decide which replicas it must wait for. */
const FIRST_ANSWER_MS = 100
/** After this many timeouts, the log names the replicas that have not replied. */
const REPORT_AT = 5
/** After this time, the log says why nothing is committed. */
const REPORT_MS = 5000
/** The longest timer of Node.js, 24 days; a longer one would fire immediately. A larger timeout means no timeout. */
const MAX_TIMER_MS = 2 ** 31 - 1

export interface ReplicaTimeoutsOptions {
  readonly timers: Timers
  readonly ticks: ReplicaTicks
  /** How long commands wait for a quorum. */
  readonly quorumTimeoutMs: number
  /** The members that are replicas, as far as that is known. */
  readonly replicas: () => readonly Member[] | undefined
  /** Returns false while no client uses this state, which suppresses the warnings about waiting. */
  readonly isInUse?: (() => boolean) | undefined
  readonly report: (level: 'warning' | 'notice', words: string) => void
}

type TimedAlgorithm = Omit<ReplicationAlgorithm<unknown>, 'submit'>

export class ReplicaTimeouts {
  readonly #core: TimedAlgorithm
  readonly #options: ReplicaTimeoutsOptions
  #answers: Timer | undefined
  #late = 0
  #quorum: Timer | undefined
  #trouble: Timer | undefined
  /** True if a warning was logged and the replicas have not recovered since. */
  #isReported = false

  constructor(core: TimedAlgorithm, options: ReplicaTimeoutsOptions) {
    this.#core = core
    this.#options = options
  }

  /** To be called when the algorithm has changed. */
  review(): void {
    const { state, awaitsReplies } = this.#core
    this.#watchConfirmations(state)
    if (!awaitsReplies) {
      this.#answers?.cancel()
      this.#answers = undefined
      this.#late = 0
    } else this.#answers ??= this.#after(this.#answerMs, () => this.#repliesTimedOut())
    if (state === 'active' || state === 'closed') {
      this.#quorum?.cancel()
      this.#quorum = undefined
    } else if (this.#core.quorumTimedOut !== undefined) this.#watchQuorum(this.#options.quorumTimeoutMs)
    this.#watchTrouble()
  }

  #watchTrouble(): void {
    const { state, awaitsReplies } = this.#core
    if (state !== 'active' && state !== 'closed') {
      this.#trouble ??= this.#after(REPORT_MS, () => this.#reportTrouble())
      return
    }
    this.#trouble?.cancel()
    this.#trouble = undefined
    if (awaitsReplies || !this.#isReported) return
    this.#isReported = false
    if (state === 'active') this.#options.report('notice', 'continue')
  }

  #reportTrouble(): void {
    this.#trouble = undefined
    const { blockingReason } = this.#core
    if (blockingReason === undefined || this.#isReported) return
    const isUnused = this.#options.isInUse?.() === false
    if (isUnused && !blockingReason.isUnused) {
      this.#watchTrouble()
      return
    }
    this.#isReported = true
    this.#options.report(
      'warning',
      `${isUnused ? 'have no data that a voter reports, but would make calls wait' : 'wait'}: ${blockingReason.text}`,
    )
  }

  get #answerMs(): number {
    return this.#core.quorumTimedOut !== undefined && this.#late === 0 ? FIRST_ANSWER_MS : ANSWER_MS
  }

  async #repliesTimedOut(): Promise<void> {
    // After a busy period, replies and membership events may be waiting to be read.
    await nextTurn()
    this.#answers = undefined
    const missing = this.#core.repliesTimedOut(this.#options.replicas())
    if (++this.#late === REPORT_AT && missing.length > 0 && this.#options.isInUse?.() !== false) {
      const processes = missing.map(({ nodeId, pid }) => `process ${pid} on node ${nodeId}`)
      this.#isReported = true
      this.#options.report('warning', `wait for a reply from ${processes.join(', ')}`)
    }
    this.review()
  }

  #watchConfirmations(state: ReplicaState): void {
    if (state === 'closed') this.#options.ticks.delete(this.#tick)
    else if (this.#core.confirmationsTimedOut !== undefined) this.#options.ticks.add(this.#tick)
  }

  readonly #tick = (): void => this.#core.confirmationsTimedOut?.()

  #watchQuorum(ms: number): void {
    if (ms > MAX_TIMER_MS) return
    this.#quorum ??= this.#after(ms, () => {
      this.#quorum = undefined
      this.#core.quorumTimedOut?.()
      if (this.#core.state !== 'active' && this.#core.state !== 'closed') this.#watchQuorum(ANSWER_MS)
    })
  }

  #after(ms: number, act: () => void): Timer {
    return this.#options.timers.after(ms, act).unref()
  }
}
