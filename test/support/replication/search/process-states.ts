// The states of one replica's processes, as immutable values. A step runs the shipped code once for each pair of state
// and input, and is a lookup afterwards. Replicas cannot be copied, so an earlier state is rebuilt by replaying inputs.

import assert from 'node:assert/strict'
import { changeDisk, type Remains } from './disk.js'
import type { Fact } from './facts.js'
import { hashObject } from './hash.js'
import type { Input, Message } from './inputs.js'
import { ReplicaProcess, type Slot } from './process.js'
import type { Summary } from './summary.js'

/** The latest processes are kept, because the search usually continues from their states. */
const KEPT_PROCESSES = 256

export interface Transition {
  readonly next: ProcessState
  readonly sent: readonly Message[]
  readonly facts: readonly Fact[]
}

type Origin = Remains | { readonly previous: ProcessState; readonly input: Input; readonly sends: boolean }

export interface ProcessState {
  readonly id: number
  /** Undefined while no process runs. */
  readonly summary: Summary | undefined
  readonly origin: Origin
  transitions: Map<number, Transition> | undefined
  process: ReplicaProcess | undefined
}

export class ProcessStates {
  readonly initial: ProcessState
  #count = 0
  readonly #slot: Slot
  readonly #byHash: Map<string, ProcessState> | undefined
  readonly #kept: (ProcessState | undefined)[] = []
  #keptAt = 0

  /** Without `mergesStates`, nothing is hashed or stored, and each state can be continued only once. */
  constructor(slot: Slot, mergesStates: boolean) {
    this.#slot = slot
    this.#byHash = mergesStates ? new Map() : undefined
    this.initial = this.#stateOf(undefined, { starts: 0, disk: undefined }, undefined)
  }

  step(state: ProcessState, input: Input, sends: boolean): Transition {
    if (this.#byHash === undefined) return this.#run(state, input, sends)
    const key = 2 * input.id + Number(sends)
    state.transitions ??= new Map()
    let transition = state.transitions.get(key)
    if (transition === undefined) {
      transition = this.#run(state, input, sends)
      state.transitions.set(key, transition)
    }
    return transition
  }

  #run(previous: ProcessState, input: Input, sends: boolean): Transition {
    if (input.kind === 'kill' || input.kind === 'disk change') {
      const remains =
        input.kind === 'disk change'
          ? changeDisk(previous.origin as Remains, input.change)
          : this.#takeProcess(previous, input).kill()
      return { next: this.#stateOf(this.#byHash && hashObject(remains), remains, undefined), sent: [], facts: [] }
    }
    const process = this.#takeProcess(previous, input)
    const { sent, facts } = process.handle(input, sends)
    const next = this.#stateOf(this.#byHash && process.hash, { previous, input, sends }, process)
    if (this.#byHash !== undefined) this.#keep(next)
    next.process = process
    return { next, sent, facts }
  }

  /** Returns a process in this state, which the caller may change with `input`. */
  #takeProcess(state: ProcessState, input: Input): ReplicaProcess {
    const { origin, process: kept } = state
    state.process = undefined
    if (kept !== undefined) return kept
    if (!('previous' in origin)) {
      assert.ok(input.kind === 'start', `no process runs for '${input.kind}'`)
      return new ReplicaProcess(this.#slot, origin, input.release, input.launch)
    }
    const process = this.#takeProcess(origin.previous, origin.input)
    process.handle(origin.input, origin.sends)
    return process
  }

  #keep(state: ProcessState): void {
    this.#keptAt = (this.#keptAt + 1) % KEPT_PROCESSES
    const oldest = this.#kept[this.#keptAt]
    if (oldest !== undefined) oldest.process = undefined
    this.#kept[this.#keptAt] = state
  }

  #stateOf(hash: string | undefined, origin: Origin, process: ReplicaProcess | undefined): ProcessState {
    const known = hash === undefined ? undefined : this.#byHash!.get(hash)
    if (known !== undefined) return known
    const summary = process !== undefined && this.#byHash !== undefined ? { ...process.summary } : process?.summary
    const state = { id: ++this.#count, summary, origin, transitions: undefined, process: undefined }
    if (hash !== undefined) this.#byHash!.set(hash, state)
    return state
  }
}
