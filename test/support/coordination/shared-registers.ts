// The entries of a shared map, as programs see them: each has to be linearizable. In: calls of programs. Out: a
// verdict.

import assert from 'node:assert/strict'
import { openMap } from '../../../src/library/coordination/maps/api.js'
import { ClusterError } from '../../../src/library/core/errors.js'
import type { ClusterHandle } from '../../../src/library/core/handle.js'
import { checkLinearizable, type ObjectStep, type Operation } from '../../../src/sim/checker/linearizable.js'
import type { Prng } from '../../../src/sim/prng.js'

const MAP = 'm'

const textOf = (value: number | undefined): string => (value === undefined ? '' : `${value}`)

export class SharedRegisters {
  readonly #operations = new Map<string, Operation[]>()
  /** No value is set twice. */
  #values = 0
  #lastSeen: number | undefined
  #clock = 0
  answered = 0
  undecided = 0

  async #call(key: string, step: ObjectStep, act: () => Promise<string>): Promise<void> {
    const called = ++this.#clock
    const known = this.#operations.get(key) ?? []
    this.#operations.set(key, known)
    const open = { client: called, step, called, answered: Number.POSITIVE_INFINITY, output: undefined, place: called }
    const at = known.push(open) - 1
    try {
      const output = await act()
      const answered = ++this.#clock
      known[at] = { ...open, answered, output, place: answered }
      this.answered++
    } catch (error) {
      // It has not happened, and never will.
      if (error instanceof ClusterError && error.applied === 'no')
        known[at] = { ...open, step: state => ({ state, output: '' }) }
      throw error
    }
  }

  read(handle: ClusterHandle, key: string): Promise<void> {
    return this.#call(
      key,
      state => ({ state, output: state }),
      async () => {
        this.#lastSeen = await openMap<number>(handle, MAP).get(key)
        return textOf(this.#lastSeen)
      },
    )
  }

  change(handle: ClusterHandle, key: string, prng: Prng): Promise<void> {
    const map = openMap<number>(handle, MAP)
    const value = ++this.#values * 1000
    const roll = prng.float()
    if (roll < 0.4) {
      const expected = prng.chance(0.2) ? undefined : this.#lastSeen
      return this.#call(
        key,
        state => (state === textOf(expected) ? { state: textOf(value), output: 'true' } : { state, output: 'false' }),
        async () => `${await map.compareAndSet(key, expected, value)}`,
      )
    }
    if (roll < 0.6) {
      const step: ObjectStep = state => ({ state: '', output: `${state !== ''}` })
      return this.#call(key, step, async () => `${await map.delete(key)}`)
    }
    return this.#call(
      key,
      () => ({ state: textOf(value), output: '' }),
      async () => {
        await map.set(key, value)
        return ''
      },
    )
  }

  count(handle: ClusterHandle, key: string): Promise<void> {
    const next = (state: string): string => `${Number(state) + 1}`
    return this.#call(
      key,
      state => ({ state: next(state), output: next(state) }),
      async () => textOf(await openMap<number>(handle, MAP).update(key, n => (n ?? 0) + 1)),
    )
  }

  judge(): void {
    for (const [key, operations] of this.#operations) {
      const verdict = checkLinearizable(operations)
      if (verdict.kind === 'undecided') this.undecided++
      if (verdict.kind !== 'violated') continue
      const { called, answered, output } = verdict.operation
      assert.fail(
        `no order explains the answers for '${key}': '${output}', called at ${called}, answered at ${answered}`,
      )
    }
  }
}
