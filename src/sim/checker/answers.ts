// Checks R3: the results that clients get from replicated state machines are linearizable for each object. Input:
// calls, results, and the state transition that each command caused. Output: violations, and the number of undecided
// objects.
//
// Replicas without quorum do not acknowledge commands to each other, so after a merge one side's state may be discarded
// along with its commands (docs/reference/library.md). Results computed from a discarded state are not checked. They
// are recognised by the lineage, the chain of states that led to the final state. A state may be discarded only on a
// partition or merge, or when the last replica that holds it exits. Every result returned after the last such event is
// checked.

import { Call, type CallChecker, type CheckedCall } from './calls.js'
import type { Process } from './model.js'
import type { ObjectCommand } from './objects.js'

/** A call, with the replica state from which its result was computed. */
class AnsweredCall extends Call {
  state: string | undefined
}

export class AnswerChecker {
  readonly #checker: CallChecker
  readonly #calls: AnsweredCall[] = []
  /** For each state, the command that produced it and the preceding state. */
  readonly #origins: Map<string, { readonly name: string; readonly from: string }> = new Map()
  /** A logical clock that advances with every call and result. */
  #clock = 0
  #lastLoss = 0
  /** For each client whose replica holds the group's current state, a getter for that state. */
  readonly #holders: Map<number, () => string> = new Map()

  constructor(checker: CallChecker) {
    this.#checker = checker
  }

  called(name: string, command: ObjectCommand, client: number, process: Process): AnsweredCall {
    const call = new AnsweredCall(name, command, client, process, ++this.#clock)
    this.#calls.push(call)
    return call
  }

  /** Records a result. `state` is the state of the replica that returned it. */
  answered(call: AnsweredCall, output: string, state: string): void {
    call.answered = ++this.#clock
    call.output = output
    call.state = state
  }

  applied(name: string, from: string, to: string): void {
    if (!this.#origins.has(to)) this.#origins.set(to, { name, from })
  }

  /** Records a partition, merge or crash: commands acknowledged so far may be lost. */
  mayLose(): void {
    this.#lastLoss = this.#clock
  }

  /** Records that the replica has received or created the group's state. */
  holds(client: number, state: () => string): void {
    this.#holders.set(client, state)
  }

  /** Records that the replica no longer holds the group's current state. */
  lacks(client: number): void {
    this.#holders.delete(client)
  }

  /**
   * Records that a replica exited. `group` lists the replicas in its last membership; a lagging replica outside that
   * list never receives its later commands.
   */
  ended(client: number, group?: readonly number[]): void {
    const state = this.#holders.get(client)?.()
    this.#holders.delete(client)
    if (state === undefined) return
    const { states } = this.#lineageOf(state)
    for (const [otherClient, holder] of this.#holders) {
      const other = holder()
      const catchesUp = states.has(other) && (group?.includes(otherClient) ?? true)
      // Another replica prevents the loss only if a command produced its state. An initial state may start a different
      // lineage.
      if (this.#origins.has(other) && (catchesUp || this.#lineageOf(other).states.has(state))) return
    }
    this.mayLose()
  }

  /** Runs the final check. `state` is the surviving state, or undefined if no replica has one. */
  finish(state: string | undefined): void {
    const { states, places } = this.#lineageOf(state)
    const checked: CheckedCall[] = []
    for (const call of this.#calls) {
      const counts = call.state !== undefined && states.has(call.state)
      if (!counts && call.output !== undefined && call.answered > this.#lastLoss) {
        this.#checker.fail(
          call,
          'was acknowledged and is lost, although no node was partitioned and a replica held the state',
        )
        return
      }
      // A command may have taken effect even if its result is missing or not checked.
      if (counts || places.has(call.name)) checked.push({ call, counts, place: places.get(call.name) ?? 0 })
    }
    this.#checker.verify(checked)
  }

  /**
   * Returns the states that led to `last`, and the positions of the commands between them. The last command has
   * position -1.
   */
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
