// Transactions over three keys with conditions on their versions, and reads of all keys at once. The map as a whole is
// linearizable. No value is written twice, so a version stands for its value.

import { Calls } from './calls.js'
import type { Client } from './deployment.js'
import type { Stage } from './stage.js'

export const ACCOUNTS = 'accounts'
const KEYS = ['p', 'q', 'r'] as const

/** The state is the value of each key, with 0 for none. */
const stateOf = (values: readonly number[]): string => (values.some(value => value > 0) ? values.join() : '')
const valuesOf = (state: string): number[] => (state === '' ? KEYS.map(() => 0) : state.split(',').map(Number))

export class Transactions {
  readonly calls = new Calls('the transactions')
  /** The revisions of acknowledged writes. */
  readonly revisions = new Set<number>()
  readonly #stage: Stage
  /** The value and version of each key that any client saw last. */
  readonly #seen = KEYS.map(() => ({ value: 0, version: 0 }))
  #values = 0

  constructor(stage: Stage) {
    this.#stage = stage
  }

  read(client: Client): Promise<void> {
    return this.calls.record(async () => {
      const entries = await this.#stage.call(client, 'entries', client.cluster.map<number>(ACCOUNTS).entries())
      return stateOf(KEYS.map(key => entries.get(key) ?? 0))
    })
  }

  async transact(client: Client): Promise<void> {
    const stage = this.#stage
    const { prng } = stage
    const map = client.cluster.map<number>(ACCOUNTS)
    const some = (least: number): number[] => prng.shuffled([0, 1, 2]).slice(0, least + prng.int(KEYS.length))
    const conditions = some(0).map(at => ({ at, ...this.#seen[at]! }))
    const writes = some(1).map(at => ({ at, value: prng.chance(0.2) ? 0 : ++this.#values }))
    const call = async (): Promise<string> => {
      const transaction = map.transaction({
        conditions: conditions.map(({ at, version }) => ({ key: KEYS[at]!, version })),
        writes: writes.map(({ at, value }) => ({ key: KEYS[at]!, ...(value > 0 ? { value } : { delete: true }) })),
      })
      const { succeeded, versions } = await stage.call(client, 'transaction', transaction)
      stage.count(succeeded ? 'transactions' : 'failed conditions')
      for (const { at, value } of succeeded ? writes : []) {
        const version = versions.get(KEYS[at]!)!
        this.#seen[at] = { value, version }
        if (value > 0) this.revisions.add(version)
      }
      return `${succeeded}`
    }
    await this.calls.record(call, state => {
      const values = valuesOf(state)
      if (conditions.some(({ at, value }) => values[at] !== value)) return { state, output: 'false' }
      for (const { at, value } of writes) values[at] = value
      return { state: stateOf(values), output: 'true' }
    })
  }
}
