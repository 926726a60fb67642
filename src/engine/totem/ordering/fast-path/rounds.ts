// Proves that no member had left the ring at some moment, without a message in the total order. A round asks all
// members directly, under a fresh number. It is complete when each has answered, or when a token that left this node
// after its start has returned. In: answers and tokens. Out: questions, and the last completed round.

import { Probe } from '../../../../base/wire/generation.js'
import { NOT_WAITING } from '../../timers.js'
import type { FastPathContext } from './context.js'

export class Rounds {
  /** The id of the last completed round. Ids count from 1, and never wrap. */
  completed = 0
  readonly #context: FastPathContext
  #started = 0
  /** When each incomplete round started, oldest first. */
  readonly #startTimes: number[] = []
  /** The last round that had started when the token left. */
  #startedBeforeToken = 0
  /** The last round that each member has answered, by position. */
  #answered: number[] = []
  /** The number on the wire is the id plus this, so that no answer to an earlier process fits. */
  #offset: number | undefined

  constructor(context: FastPathContext) {
    this.#context = context
  }

  get waitsSince(): number {
    // rule: round-timeout-runs-from-start
    return this.#startTimes[0] ?? NOT_WAITING
  }

  /** Abandons the incomplete rounds. */
  ringInstalled(): void {
    // rule: rounds-end-with-ring
    this.completed = this.#started
    this.#startTimes.length = 0
    this.#answered = this.#context.members.map(() => 0)
  }

  start(): number {
    const { environment, counts } = this.#context
    this.#offset ??= Math.floor(environment.random() * 2 ** 32)
    this.#startTimes.push(environment.timers.now)
    counts.rounds++
    this.#started++
    environment.observer?.roundStarted?.(this.#started)
    this.#context.multicast(Probe.round, [(this.#started + this.#offset) >>> 0])
    return this.#started
  }

  /** Returns whether a round was completed. */
  answerCame(position: number, number: number): boolean {
    const answered = this.#answered
    // rule: answer-names-round
    const id = this.#started - ((this.#started + (this.#offset ?? 0) - number) >>> 0)
    if (id <= answered[position]!) return false
    answered[position] = id
    let lowest = id
    // rule: all-members-answer-round
    for (let i = 0; i < answered.length; i++) if (i !== this.#context.position) lowest = Math.min(lowest, answered[i]!)
    return this.#complete(lowest)
  }

  /** Call this once in each visit, before the token leaves. Returns whether a round was completed. */
  tokenPasses(): boolean {
    // rule: round-needs-whole-rotation
    const id = this.#startedBeforeToken
    this.#startedBeforeToken = this.#started
    return this.#complete(id)
  }

  #complete(id: number): boolean {
    if (id <= this.completed) return false
    this.#startTimes.splice(0, id - this.completed)
    this.completed = id
    return true
  }
}
