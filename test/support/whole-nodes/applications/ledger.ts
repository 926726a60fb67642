// Checks what the users of `replicate()` may expect (docs/reference/library.md#replicated-state). In: every call of
// every state machine, and the outcome of every command. Out: an AssertionError that ends the history.

import assert from 'node:assert/strict'
import type { Stage } from '../../coordination/history/stage.js'
import type { State } from './machine.js'

/** Clocks that differ by a second agree, and a drifting one is corrected once a second. */
const CLOCK_SLACK_MS = 2000

interface Command {
  readonly id: number
  readonly version: number
  readonly timeMs: number | undefined
}

interface Entry extends Command {
  /** Known once a replica with the right state has applied the command. `result` is undefined if it threw. */
  effect?: { readonly result: number | undefined; readonly cells: readonly number[] }
}

export class Ledger {
  /** Some commands throw on all replicas. */
  readonly refusesCommands: boolean
  /** The highest version that any replica has had. */
  version = 0
  /** The highest version that the deployed code, its holds and the calls of finalize have ever allowed. */
  allowedVersion = 0
  /** The index of the last acknowledged command. */
  acknowledged = 0
  readonly #stage: Stage
  readonly #startOfTime: number
  /** By index, from 1. */
  readonly #entries: Entry[] = []
  readonly #indexes = new Map<number, number>()
  readonly #notApplied = new Set<number>()

  /** To be created before any clock is wrong. */
  constructor(stage: Stage, refusesCommands: boolean) {
    this.refusesCommands = refusesCommands
    this.#stage = stage
    this.#startOfTime = stage.deployment.hosts[0]!.clockStartMs
  }

  /** Unlike `assert`, it works inside `apply`, whose errors the replica catches. */
  check(holds: boolean, fault: string): void {
    if (!holds) this.#stage.scheduler.fail(new assert.AssertionError({ message: fault }))
  }

  sawVersion(version: number, nodeId: number): void {
    if (version <= this.version) return
    this.check(version <= this.allowedVersion, `the version rises to ${version} under a hold or beside older code`)
    this.version = version
    this.#stage.tell(`node ${nodeId} has version ${version}`, true)
    this.#stage.occurred('new versions', nodeId)
    this.#stage.burst()
  }

  applied(name: string, command: Command, { index, cells, isWrong }: State, result: number | undefined): void {
    this.#stage.tell(`${name} applies command ${index}, with id ${command.id} and result ${result}`)
    const entry = this.#entries[index] ?? this.#append(index, command)
    const isLost = entry.id !== command.id && index <= this.acknowledged
    this.check(!isLost, `the acknowledged command ${index} is lost on ${name}`)
    for (const key of ['id', 'version', 'timeMs'] as const) {
      const fault = `${name} differs: command ${index} has ${key} ${command[key]}, and has had ${entry[key]}`
      this.check(command[key] === entry[key], fault)
    }
    if (isWrong) return
    entry.effect ??= { result, cells: [...cells] }
    const isSame = entry.effect.result === result && `${entry.effect.cells}` === `${cells}`
    this.check(isSame, `${name} differs: command ${index} has another effect`)
  }

  #append(index: number, command: Command): Entry {
    const { id, version, timeMs } = command
    const previous = this.#entries[index - 1]
    this.#stage.count('commands')
    this.check(!this.#indexes.has(id), `command ${this.#indexes.get(id)} is applied twice, again as ${index}`)
    this.check(!this.#notApplied.has(id), `command ${index} is applied, although its error says that it is not`)
    this.check(version >= (previous?.version ?? 0), `the version goes back at command ${index}`)
    this.check((timeMs === undefined) === (version === 0), `command ${index} of version ${version} has time ${timeMs}`)
    this.check((timeMs ?? 0) >= (previous?.timeMs ?? 0), `the time goes back at command ${index}`)
    const aheadMs = (timeMs ?? 0) - this.#startOfTime - this.#stage.now
    this.check(aheadMs <= CLOCK_SLACK_MS, `the time of command ${index} is ${Math.round(aheadMs)} ms ahead`)
    this.#indexes.set(id, index)
    this.#entries[index] = { ...command }
    return this.#entries[index]
  }

  /** The last cell is left to the next command, because members may change between two commands. */
  restored(name: string, { index, cells, isWrong }: State): void {
    this.#stage.tell(`${name} restores the state after command ${index}`)
    const expected = this.#entries[index]?.effect?.cells ?? cells
    const isSame = `${expected.slice(0, -1)}` === `${cells.slice(0, -1)}`
    this.check(isWrong || isSame, `${name} differs: it restores a state that did not exist after command ${index}`)
  }

  /** `submit` has resolved, or has rejected with the error of `apply`. */
  settled(name: string, id: number, result: number | undefined, isWrong: boolean): void {
    const index = this.#indexes.get(id)
    this.check(index !== undefined, `${name} acknowledges a command that no replica has applied`)
    const { effect } = this.#entries[index ?? 0] ?? {}
    this.check(isWrong || effect?.result === result, `${name} differs: it returns another result of command ${index}`)
    this.acknowledged = Math.max(this.acknowledged, index ?? 0)
  }

  /** `submit` has rejected with `applied: 'no'`. */
  notApplied(id: number): void {
    this.#notApplied.add(id)
    this.check(
      !this.#indexes.has(id),
      `command ${this.#indexes.get(id)} is applied, although its error says that it is not`,
    )
  }

  /** True if the time of this command is not far behind the moment at which it was submitted. */
  isTimely(id: number, submittedAt: number): boolean {
    const { timeMs } = this.#entries[this.#indexes.get(id)!]!
    return timeMs === undefined || timeMs >= this.#startOfTime + submittedAt - CLOCK_SLACK_MS
  }
}
