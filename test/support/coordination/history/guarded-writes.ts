// Under a lock, clients read a list through `lock.map()`, and write it back with one more number. They look at neither
// `isHeld` nor the signal, and may be blocked or frozen at any step. No acknowledged number may be lost.

import assert from 'node:assert/strict'
import { ClusterError } from '../../../../src/connection/core/errors.js'
import type { Client } from './deployment.js'
import type { Act, Stage, Workload } from './stage.js'

const NAME = 'guarded'
const TTL_MS = 2000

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

  async #append(client: Client): Promise<void> {
    const stage = this.#stage
    const { cluster, name } = client
    await cluster.lock(NAME, stage.prng.chance(0.4) ? { ttlMs: TTL_MS } : {}, async lock => {
      const map = lock.map<number[]>(NAME)
      const numbers = (await map.get(NAME)) ?? []
      if (stage.prng.chance(0.5)) await stage.pause()
      const number = this.#fates.push('unknown') - 1
      try {
        const writing = map.set(NAME, [...numbers, number])
        if (stage.prng.chance(0.1)) this.#block(client)
        await writing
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

  /** The holder is blocked before its write has left the process, until the next holder may have written. */
  #block({ process }: Client): void {
    const { scheduler, deployment } = this.#stage
    this.#stage.fault('blocks', `process ${process.pid} blocks for ${2 * TTL_MS} ms`)
    scheduler.block(process)
    deployment.review()
    scheduler.after(2 * TTL_MS, undefined, () => {
      scheduler.unblock(process, false)
      deployment.review()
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
