// Under a lock, clients read a list through `lock.map()`, and write it back with one more number. They look at neither
// `isHeld` nor the signal, and may be blocked or frozen at any step. No acknowledged number may be lost.

import assert from 'node:assert/strict'
import { ClusterError } from '../../../../src/library/core/errors.js'
import type { Client } from './deployment.js'
import type { Act, Stage, Workload } from './stage.js'

const NAME = 'guarded'

export class GuardedWrites implements Workload {
  readonly acts: readonly Act[] = [client => this.#append(client)]
  readonly #stage: Stage
  /** The fate of each write, by its number. */
  readonly #fates: ('yes' | 'no' | 'unknown')[] = []
  /** Writes before this one were lost with the memory of all nodes. */
  #first = 0

  constructor(stage: Stage) {
    this.#stage = stage
  }

  stoppedAll(): void {
    if (!this.#stage.setup.isDurable) this.#first = this.#fates.length
  }

  async #append({ cluster, name }: Client): Promise<void> {
    const stage = this.#stage
    await cluster.lock(NAME, stage.prng.chance(0.3) ? { ttlMs: 2000 } : {}, async lock => {
      const map = lock.map<number[]>(NAME)
      const numbers = (await map.get(NAME)) ?? []
      if (stage.prng.chance(0.5)) await stage.pause()
      const number = this.#fates.push('unknown') - 1
      try {
        await map.set(NAME, [...numbers, number])
        this.#fates[number] = 'yes'
      } catch (error) {
        if (error instanceof ClusterError && error.applied === 'no') this.#fates[number] = 'no'
        throw error
      } finally {
        stage.report(
          `guarded writes applied: ${this.#fates[number]}`,
          `${name} writes ${number}: ${this.#fates[number]}`,
        )
      }
    })
  }

  async finish({ cluster }: Client): Promise<void> {
    const numbers = (await cluster.map<number[]>(NAME).get(NAME)) ?? []
    for (const [number, fate] of this.#fates.entries()) {
      const isApplied = numbers.includes(number)
      assert.ok(fate !== 'yes' || isApplied || number < this.#first, `the guarded write ${number} is lost`)
      assert.ok(fate !== 'no' || !isApplied, `the refused write ${number} is applied`)
    }
  }
}
