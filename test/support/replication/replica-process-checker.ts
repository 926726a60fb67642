// Checks the records that replica processes wrote under faults. In: the records of each process. Out: violations.
//
// Replicas record which entry they apply at which position, and all must agree on one history. The results are then
// checked for linearizability independently of it, object by object (src/sim/checker/linearizable.ts). The history only
// shows which unacknowledged calls took effect, and which order to try first. Processes move on to new objects
// regularly, which keeps each check fast.

import { checkLinearizable, type Operation } from '../../../src/sim/checker/linearizable.js'
import { type ObjectCommand, stepOf } from '../../../src/sim/checker/objects.js'
import { digestOf } from './replica-process-machine.js'
import type { RegisterRead, ReplicaRecord } from './replica-process-records.js'

export interface CheckResult {
  readonly violations: readonly string[]
  readonly replicas: number
  readonly entries: number
  readonly answers: number
  /** The number of failed calls, by the outcome that the error reported. */
  readonly errors: Readonly<Record<string, number>>
  readonly reads: number
  readonly objects: number
  /** The number of objects that had too many concurrent calls to check. */
  readonly undecided: number
}

type Call = Extract<ReplicaRecord, { is: 'call' }>
type Answer = Extract<ReplicaRecord, { is: 'answer' }>

/** Limits the report, because a failed run produces very many violations. */
const MAX_VIOLATIONS = 20

export function checkRecords(programs: readonly (readonly ReplicaRecord[])[]): CheckResult {
  return new Checker(programs).verify()
}

class Checker {
  readonly #violations: string[] = []
  readonly #programs: readonly (readonly ReplicaRecord[])[]
  readonly #all: readonly ReplicaRecord[]
  /** The entries by position, starting at 1. */
  readonly #entries: string[] = []
  /** Per command: its places in the history. */
  readonly #places: Map<string, number> = new Map()
  readonly #calls: Map<string, Call> = new Map()
  readonly #answers: Map<string, Answer> = new Map()
  readonly #errors: Record<string, number> = {}

  constructor(programs: readonly (readonly ReplicaRecord[])[]) {
    this.#programs = programs
    this.#all = programs.flat()
  }

  verify(): CheckResult {
    for (const record of this.#all) {
      if (record.is === 'call') this.#calls.set(record.command.name, record)
      else if (record.is === 'answer') this.#answers.set(record.name, record)
    }
    this.#collectHistory()
    for (const program of this.#programs) this.#checkProgress(program)
    this.#checkAnswers()
    this.#checkErrors()
    this.#checkEnds()
    const reads = this.#all.filter(record => record.is === 'read')
    this.#checkValues(reads)
    const objects = this.#operations(reads)
    let undecided = 0
    for (const [object, operations] of objects) {
      const verdict = checkLinearizable(operations)
      if (verdict.kind === 'undecided') undecided++
      if (verdict.kind === 'violated') {
        this.#fail(`no order of the calls on ${object} explains the answer '${verdict.operation.output}'`)
      }
    }
    return {
      violations: this.#violations.slice(0, MAX_VIOLATIONS),
      replicas: this.#all.filter(({ is }) => is === 'replica').length,
      entries: this.#entries.length - 1,
      answers: this.#answers.size,
      errors: this.#errors,
      reads: reads.length,
      objects: objects.size,
      undecided,
    }
  }

  #fail(text: string): void {
    this.#violations.push(text)
  }

  /** Checks that all replicas applied the same entry at each position, and each command once. */
  #collectHistory(): void {
    for (const program of this.#programs) {
      let node = 0
      // After the first divergence, further differences are not reported.
      let hasParted = false
      for (const record of program) {
        if (record.is === 'replica') {
          node = record.node
          hasParted = false
        }
        if (record.is !== 'entry') continue
        const { place, entry } = record
        const known = this.#entries[place]
        this.#entries[place] ??= entry
        if (known !== undefined && known !== entry && !hasParted) {
          hasParted = true
          this.#fail(`node ${node} applied '${entry}' at place ${place}, where another replica has '${known}'`)
        }
      }
    }
    for (let place = 1; place < this.#entries.length; place++) {
      const entry = this.#entries[place]
      if (entry === undefined) this.#fail(`no replica applied anything at place ${place}`)
      const name = entry === undefined || entry.startsWith('members ') ? undefined : entry.slice(entry.indexOf(' ') + 1)
      if (name === undefined) continue
      if (this.#places.has(name)) this.#fail(`${name} was applied at places ${this.#places.get(name)} and ${place}`)
      this.#places.set(name, place)
    }
  }

  /** Checks that a replica's visible state never goes backwards. */
  #checkProgress(program: readonly ReplicaRecord[]): void {
    let node = 0
    let last = 0
    for (const record of program) {
      if (record.is === 'replica') {
        node = record.node
        last = 0
      }
      if (record.is !== 'read' && record.is !== 'answer') continue
      if (record.place < last && record.is === 'read') {
        this.#fail(`node ${node} read the state of place ${record.place} after that of place ${last}`)
      }
      last = Math.max(last, record.place)
    }
  }

  #checkAnswers(): void {
    for (const { name, place } of this.#answers.values()) {
      if (this.#places.get(name) !== place) this.#fail(`${name} was answered at place ${place}, and is lost`)
    }
  }

  /** Checks that each error reports the true outcome of its command. */
  #checkErrors(): void {
    for (const record of this.#all) {
      if (record.is !== 'error') continue
      const { name, applied, error } = record
      const kind = `${error.slice(0, error.indexOf(':'))}, applied: ${applied}`
      this.#errors[kind] = (this.#errors[kind] ?? 0) + 1
      const place = this.#places.get(name)
      if (applied === undefined) this.#fail(`'${error}' does not say what became of ${name}`)
      if (applied === 'no' && place !== undefined)
        this.#fail(`${name} was applied at place ${place}, despite '${error}'`)
      if (applied === 'yes' && place === undefined) this.#fail(`${name} was not applied, despite '${error}'`)
    }
  }

  /** All replicas end with the same history, and with all its commands. */
  #checkEnds(): void {
    const digests = ['']
    for (let place = 1; place < this.#entries.length; place++) {
      digests.push(digestOf(digests[place - 1]!, this.#entries[place] ?? ''))
    }
    const lastCommand = Math.max(...this.#places.values())
    const ends = this.#all.filter(record => record.is === 'end')
    if (ends.length === 0) this.#fail('no replica has written down its last state')
    for (const { place, digest } of ends) {
      if (place < lastCommand) this.#fail(`a replica ended at place ${place}, and the last command has ${lastCommand}`)
      if (digest !== digests[place]) this.#fail(`a replica ended at place ${place} with another history`)
    }
  }

  /** Every read shows the register as of the place that it names. */
  #checkValues(reads: readonly RegisterRead[]): void {
    const waiting = reads.toSorted((a, b) => a.place - b.place)
    const states = new Map<string, string>()
    let next = 0
    for (let place = 0; place < this.#entries.length; place++) {
      const entry = this.#entries[place] ?? ''
      const call = this.#calls.get(entry.slice(entry.indexOf(' ') + 1))
      if (call !== undefined) {
        const { object, step } = call.command
        states.set(object, stepOf(step)(states.get(object) ?? '').state)
      }
      for (let read = waiting[next]; read?.place === place; read = waiting[++next]) {
        const value = states.get(read.object) ?? ''
        if (read.value !== value) {
          this.#fail(`a read at place ${place} found '${read.value}' in ${read.object}, which has '${value}'`)
        }
      }
    }
  }

  /** By object: the commands that have happened, and the reads that promise to be current. */
  #operations(reads: readonly RegisterRead[]): Map<string, Operation[]> {
    const objects = new Map<string, Operation[]>()
    const add = (object: string, operation: Operation): void => {
      const operations = objects.get(object)
      if (operations === undefined) objects.set(object, [operation])
      else operations.push(operation)
    }
    for (const { at, client, command } of this.#calls.values()) {
      const answer = this.#answers.get(command.name)
      const place = this.#places.get(command.name) ?? answer?.place
      if (place === undefined) continue
      const { at: answered = Number.POSITIVE_INFINITY, output } = answer ?? {}
      const step = stepOf(command.step as ObjectCommand)
      add(command.object, { client, called: at, answered, output, place, step })
    }
    for (const { current, object, client, called, answered, value, place } of reads) {
      if (!current) continue
      const step = (state: string) => ({ state, output: state })
      add(object, { client, called, answered, output: value, place: place + 0.5, step })
    }
    return objects
  }
}
