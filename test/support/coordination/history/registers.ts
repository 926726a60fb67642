// Reads and writes of single keys: get, set, delete, compareAndSet, update and increment. Each key is linearizable.

import { ClusterError } from '../../../../src/connection/core/errors.js'
import type { ObjectStep } from '../../../../src/sim/checker/linearizable.js'
import { Calls } from './calls.js'
import type { Client } from './deployment.js'
import type { Stage } from './stage.js'

const MAP = 'registers'

/** Most calls are for one key, so that they overlap. */
const KEYS = ['x', 'x', 'x', 'y'] as const

function ignoreClusterError(error: unknown): void {
  if (!(error instanceof ClusterError)) throw error
}

const textOf = (value: number | undefined): string => `${value ?? ''}`
const countStep: ObjectStep = state => ({ state: `${Number(state) + 1}`, output: `${Number(state) + 1}` })

export class Registers {
  readonly calls = { x: new Calls("the key 'x'"), y: new Calls("the key 'y'") }
  readonly #stage: Stage
  /** No value is set twice. */
  #values = 0
  #lastSeen: number | undefined

  constructor(stage: Stage) {
    this.#stage = stage
  }

  read(client: Client, key: 'x' | 'y' = this.#stage.prng.pick(KEYS)): Promise<void> {
    return this.calls[key].record(async () => {
      this.#lastSeen = await this.#stage.call(client, 'get', client.cluster.map<number>(MAP).get(key))
      return textOf(this.#lastSeen)
    })
  }

  write(client: Client): Promise<void> {
    const stage = this.#stage
    const key = stage.prng.pick(KEYS)
    const map = client.cluster.map<number>(MAP)
    const value = ++this.#values * 1000
    const expected = stage.prng.chance(0.2) ? undefined : this.#lastSeen
    const record = (call: () => Promise<unknown>, step: ObjectStep): Promise<void> =>
      this.calls[key].record(async () => `${await call()}`, step)
    switch (stage.prng.pick(['set', 'delete', 'compareAndSet', 'update', 'increment'] as const)) {
      case 'set':
        return record(
          () => stage.call(client, 'set', map.set(key, value)).then(() => ''),
          () => ({ state: `${value}`, output: '' }),
        )
      case 'delete':
        return record(
          () => stage.call(client, 'delete', map.delete(key)),
          state => ({ state: '', output: `${state !== ''}` }),
        )
      case 'compareAndSet':
        return record(
          () => map.compareAndSet(key, expected, value),
          state => (state === textOf(expected) ? { state: `${value}`, output: 'true' } : { state, output: 'false' }),
        )
      case 'update': {
        // The increment comes between its read and its write.
        let calls = 0
        const next = (n = 0): number => {
          if (calls++ === 0) record(() => map.increment(key), countStep).catch(ignoreClusterError)
          return n + 1
        }
        return record(() => map.update(key, next), countStep)
      }
      case 'increment':
        return record(() => stage.call(client, 'increment', map.increment(key)), countStep)
    }
  }
}
