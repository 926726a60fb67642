// Checks calls on replicated registers and queues for linearizability (R3), one object at a time. Input: calls and
// their results. Output: violations, and the number of undecided objects.

import { checkLinearizable, type Operation } from './linearizable.js'
import type { Process, TraceModel } from './model.js'
import { type ObjectCommand, objectOf, stepOf } from './objects.js'

export class Call {
  /** The unique name of the command. */
  readonly name: string
  readonly command: ObjectCommand
  readonly client: number
  readonly process: Process
  readonly called: number
  answered = Number.POSITIVE_INFINITY
  output: string | undefined

  constructor(name: string, command: ObjectCommand, client: number, process: Process, called: number) {
    this.name = name
    this.command = command
    this.client = client
    this.process = process
    this.called = called
  }
}

export interface CheckedCall {
  readonly call: Call
  /** If false, the result is ignored, but the command may still have taken effect. */
  readonly counts: boolean
  /** The estimated position of the call in the linearization. */
  readonly place: number
}

export class CallChecker {
  /** The number of objects on which the linearizability search gave up. */
  undecided = 0
  checked = 0
  readonly #model: TraceModel

  constructor(model: TraceModel) {
    this.#model = model
  }

  verify(calls: Iterable<CheckedCall>): void {
    const objects = new Map<string, { readonly operations: Operation[]; readonly calls: Call[] }>()
    for (const { call, counts, place } of calls) {
      const key = objectOf(call.command)
      const object = objects.get(key) ?? { operations: [], calls: [] }
      objects.set(key, object)
      const { client, called } = call
      const [answered, output] = counts ? [call.answered, call.output] : [Number.POSITIVE_INFINITY, undefined]
      object.operations.push({ client, called, answered, output, place, step: stepOf(call.command) })
      object.calls.push(call)
    }
    for (const [key, { operations, calls }] of objects) {
      const verdict = checkLinearizable(operations)
      if (verdict.kind === 'undecided') this.undecided++
      else this.checked++
      if (verdict.kind !== 'violated') continue
      const call = calls[operations.indexOf(verdict.operation)]!
      this.fail(call, `on ${key} returned '${call.output}', which no order of the commands explains`)
    }
  }

  fail(call: Call, text: string): void {
    this.#model.fail('R3', call.process, `${call.name} ${text}`)
  }
}
