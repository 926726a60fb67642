// R3: what submitters of replicated state machines are answered is linearizable, object by object. In: calls and
// answers of commands, and which command led from which state to which. Out: violations, and how many objects were left
// undecided.
//
// Replicas without quorum confirm nothing to each other, so a state may give way to that of another side, and its
// commands with it (docs/reference/library.md). What was answered from such a state is not demanded. It is known by the
// lineage: the states through which the final one came about. A state may give way only when nodes part or meet, or
// when the last replica that has it ends. From the last such loss on every answer counts.

import { Call, type CallJudge, type JudgedCall } from './calls.js'
import type { Process } from './model.js'
import type { ObjectCommand } from './objects.js'

/** `state`: the one from which it was answered. */
class AnsweredCall extends Call {
  state: string | undefined
}

export class AnswerChecker {
  readonly #judge: CallJudge
  readonly #calls: AnsweredCall[] = []
  /** Per state: the command that led there, and from where. */
  readonly #origins: Map<string, { readonly name: string; readonly from: string }> = new Map()
  /** Counts calls and answers, in the order in which the simulation comes to them. */
  #clock = 0
  #lastLoss = 0
  /** By client: the state of each replica that has the one that its group goes by. */
  readonly #holders: Map<number, () => string> = new Map()

  constructor(judge: CallJudge) {
    this.#judge = judge
  }

  called(name: string, command: ObjectCommand, client: number, process: Process): AnsweredCall {
    const call = new AnsweredCall(name, command, client, process, ++this.#clock)
    this.#calls.push(call)
    return call
  }

  /** `state`: the one that the answering replica has. */
  answered(call: AnsweredCall, output: string, state: string): void {
    call.answered = ++this.#clock
    call.output = output
    call.state = state
  }

  applied(name: string, from: string, to: string): void {
    if (!this.#origins.has(to)) this.#origins.set(to, { name, from })
  }

  /** Nodes have parted or met, or one has died: what was answered until now may be lost. */
  mayLose(): void {
    this.#lastLoss = this.#clock
  }

  /** The replica has got the state, or has begun it. */
  holds(client: number, state: () => string): void {
    this.#holders.set(client, state)
  }

  /** The group goes by another state than the replica has. */
  lacks(client: number): void {
    this.#holders.delete(client)
  }

  /** `group`: the replicas that it saw last. One that is cut off and behind will never get its later commands. */
  ended(client: number, group?: readonly number[]): void {
    const state = this.#holders.get(client)?.()
    this.#holders.delete(client)
    if (state === undefined) return
    const { states } = this.#lineageOf(state)
    for (const [otherClient, holder] of this.#holders) {
      const other = holder()
      const catchesUp = states.has(other) && (group?.includes(otherClient) ?? true)
      // One that has no command yet may be the beginning of another state.
      if (this.#origins.has(other) && (catchesUp || this.#lineageOf(other).states.has(state))) return
    }
    this.mayLose()
  }

  /** `state`: the one that prevails in the end; undefined when no replica has one. */
  finish(state: string | undefined): void {
    const { states, places } = this.#lineageOf(state)
    const judged: JudgedCall[] = []
    for (const call of this.#calls) {
      const counts = call.state !== undefined && states.has(call.state)
      if (!counts && call.output !== undefined && call.answered > this.#lastLoss) {
        this.#judge.fail(call, 'was answered and is lost, although no node was cut off and the state had holders')
        return
      }
      // Without an answer that counts, it may still have happened.
      if (counts || places.has(call.name)) judged.push({ call, counts, place: places.get(call.name) ?? 0 })
    }
    this.#judge.judge(judged)
  }

  /** The states on the way to this one, and the places of the commands that led through them: the last has -1. */
  #lineageOf(last: string | undefined): { readonly states: Set<string>; readonly places: Map<string, number> } {
    const states = new Set<string>()
    const places = new Map<string, number>()
    let state = last
    while (state !== undefined && !states.has(state)) {
      states.add(state)
      const origin = this.#origins.get(state)
      if (origin !== undefined) places.set(origin.name, -states.size)
      state = origin?.from
    }
    return { states, places }
  }
}
