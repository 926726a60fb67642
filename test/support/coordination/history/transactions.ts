// Transactions over three keys with conditions on their versions, clears of the two with a prefix, and reads and counts
// of all keys at once. The map as a whole is linearizable. No value is written twice, so a version stands for it.

import { Calls } from './calls.js'
import type { Client } from './deployment.js'
import type { Stage } from './stage.js'

export const ACCOUNTS = 'accounts'
const PREFIX = 'q/'
const KEYS = ['q', 'q/1', 'q/2'] as const
/** One in this many writes is a clear, and one in this many reads is a count. */
const TURNS = { clear: 6, size: 3 }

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
  #reads = 0
  #writes = 0

  constructor(stage: Stage) {
    this.#stage = stage
  }

  read(client: Client): Promise<void> {
    if (++this.#reads % TURNS.size === 0) return this.#count(client, this.#reads % 2 === 0 ? '' : PREFIX)
    return this.calls.record(async () => {
      const entries = await this.#stage.call(client, 'entries', client.cluster.map<number>(ACCOUNTS).entries())
      return stateOf(KEYS.map(key => entries.get(key) ?? 0))
    })
  }

  #count(client: Client, prefix: string): Promise<void> {
    return this.calls.record(
      async () => `${await this.#stage.call(client, 'size', client.cluster.map(ACCOUNTS).size(prefix))}`,
      state => ({
        state,
        output: `${valuesOf(state).filter((value, at) => value > 0 && KEYS[at]!.startsWith(prefix)).length}`,
      }),
    )
  }

  #clear(client: Client): Promise<void> {
    const call = async (): Promise<string> => {
      await this.#stage.call(client, 'clear', client.cluster.map(ACCOUNTS).clear({ prefix: PREFIX }))
      this.#stage.count('cleared prefixes')
      this.#seen.fill({ value: 0, version: 0 }, 1)
      return ''
    }
    return this.calls.record(call, state => ({ state: stateOf(valuesOf(state).fill(0, 1)), output: '' }))
  }

  async transact(client: Client): Promise<void> {
    const stage = this.#stage
    const { prng } = stage
    const map = client.cluster.map<number>(ACCOUNTS)
    const some = (least: number): number[] => prng.shuffled([0, 1, 2]).slice(0, least + prng.int(KEYS.length))
    const conditions = some(0).map(at => ({ at, ...this.#seen[at]! }))
    const writes = some(1).map(at => ({ at, value: prng.chance(0.2) ? 0 : ++this.#values }))
    if (++this.#writes % TURNS.clear === 0) return this.#clear(client)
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
