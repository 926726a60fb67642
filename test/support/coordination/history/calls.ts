// The calls on one object, with the times of each call and its result. Throws if they are not linearizable.

import assert from 'node:assert/strict'
import { ClusterError } from '../../../../src/connection/core/errors.js'
import { checkLinearizable, type ObjectStep, type Operation } from '../../../../src/sim/checker/linearizable.js'

export class Calls {
  readonly #name: string
  readonly #operations = new Set<Operation>()
  #clock = 0

  constructor(name: string) {
    this.#name = name
  }

  /** `step` is the specification of `call`. Without it, the call is a read of the whole state. */
  async record(call: () => Promise<string>, step?: ObjectStep): Promise<void> {
    const called = ++this.#clock
    const open: Operation = {
      client: called,
      step: step ?? (state => ({ state, output: state })),
      called,
      answered: Number.POSITIVE_INFINITY,
      output: undefined,
      place: called,
    }
    if (step !== undefined) this.#operations.add(open)
    try {
      const output = await call()
      const answered = ++this.#clock
      this.#operations.delete(open)
      this.#operations.add({ ...open, answered, output, place: answered })
    } catch (error) {
      if (error instanceof ClusterError && error.applied === 'no') this.#operations.delete(open)
      throw error
    }
  }

  /** False if the search has given up. */
  verify(): boolean {
    const verdict = checkLinearizable([...this.#operations])
    if (verdict.kind !== 'violated') return verdict.kind === 'linearizable'
    const { called, answered, output } = verdict.operation
    assert.fail(`no order explains the results for ${this.#name}: '${output}' between steps ${called} and ${answered}`)
  }
}
