// The keys of a supervised process in the configuration map, resources.process.PID.*, from which the daemon's watchdog
// reads its health (spec: services 8.3, config 18.2). In: states, heartbeats. Out: sequential key writes. Must not
// know: what leads to a state.

import { ConfigurationMap } from '../core/cmap.js'
import type { RecoveryPolicy, SupervisedState } from './recovery.js'

/** The methods of the configuration map that ProcessKeys needs. */
export type ProcessKeysMap = Pick<ConfigurationMap, 'set' | 'delete'>

const KEYS = ['recovery', 'poll_period', 'last_updated', 'state'] as const

/** The key names in use by this process, which may supervise several children. */
const names = new Set<string>()

export class ProcessKeys {
  readonly #map: ProcessKeysMap
  readonly #onError: (error: Error) => void
  readonly #name: string
  readonly #intervalMs: number
  #last: Promise<void> = Promise.resolve()
  #isTouching = false
  #state: SupervisedState = 'stopped'
  /** The policy in the map, and the generation of the map that has it. */
  #registered: { readonly policy: RecoveryPolicy; readonly generation: number } | undefined

  /** `onError` receives the errors of writes that are not awaited. */
  constructor(map: ProcessKeysMap, intervalMs: number, onError: (error: Error) => void) {
    this.#map = map
    this.#intervalMs = intervalMs
    this.#onError = onError
    // The process id is that of the supervisor, as in C: it stays the same after a restart.
    let name = `${process.pid}`
    for (let n = 2; names.has(name); n++) name = `${process.pid}-${n}`
    names.add(name)
    this.#name = name
  }

  /** Rejects if the keys cannot be written. */
  async register(policy: RecoveryPolicy): Promise<void> {
    try {
      await this.#writeAll(policy)
    } catch (error) {
      names.delete(this.#name)
      throw error
    }
  }

  state(value: SupervisedState): void {
    this.#write(() => {
      this.#state = value
      return this.#map.set(this.#key('state'), { type: 'str', value })
    })
  }

  /** Records a heartbeat in `last_updated`. */
  touch(): void {
    // If no heartbeats are expected, the time stays 0, because the watchdog would treat an old time as a timeout.
    if (this.#intervalMs === 0 || this.#isTouching) return
    this.#isTouching = true
    this.#write(() => {
      this.#isTouching = false
      return this.#map.set(this.#key('last_updated'), { type: 'u64', value: process.hrtime.bigint() })
    })
  }

  /** Resolves when everything is written. The keys of a process that has failed stay, for the watchdog. */
  async end(hasFailed: boolean): Promise<void> {
    if (!hasFailed) for (const key of [...KEYS].reverse()) this.#write(() => this.#map.delete(this.#key(key)))
    await this.#last
    if (!hasFailed) names.delete(this.#name)
  }

  async #writeAll(policy: RecoveryPolicy): Promise<void> {
    const generation = this.#generation
    // The watchdog starts monitoring a resource when it has a state, so write that key last.
    await this.#map.set(this.#key('recovery'), { type: 'str', value: policy })
    await this.#map.set(this.#key('poll_period'), { type: 'u64', value: BigInt(Math.ceil(this.#intervalMs)) })
    await this.#map.set(this.#key('last_updated'), { type: 'u64', value: 0n })
    await this.#map.set(this.#key('state'), { type: 'str', value: this.#state })
    this.#registered = { policy, generation }
  }

  get #generation(): number {
    return this.#map instanceof ConfigurationMap ? this.#map.generation : 0
  }

  /** A daemon that has restarted has none of the keys, so its watchdog would not monitor the process. */
  async #restore(): Promise<void> {
    const registered = this.#registered
    if (registered === undefined || registered.generation === this.#generation) return
    await this.#writeAll(registered.policy).catch(this.#onError)
  }

  #key(key: (typeof KEYS)[number]): string {
    return `resources.process.${this.#name}.${key}`
  }

  #write(write: () => Promise<void>): void {
    this.#last = this.#last
      .then(() => this.#restore())
      .then(write)
      .catch(this.#onError)
  }
}
