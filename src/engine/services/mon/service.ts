// The resource monitor (service 6). It publishes memory use and load average under resources.system.* in cmap, while a
// limit is configured there (spec: services 8.2, config 18.1). In: the map, host readings and the time. Out: cmap keys.
// The watchdog service decides what happens when a limit is exceeded.

import type { LogSink } from '../../../base/log-types.js'
import { SERVICE_DISPLAY_NAMES, ServiceId } from '../../../base/wire/service.js'
import type { MapValue } from '../../config/map.js'
import { type LiveMap, type LiveMapChange, MapEvent } from '../cmap/live-map.js'
import type { HostReadings } from '../host-readings.js'
import type { RingHandler, Service } from '../types.js'

/** The default sampling interval, in ms. */
const POLL_DEFAULT_MS = 3000
const POLL_MIN_MS = 500n
const POLL_MAX_MS = 120_000n

type State = 'stopped' | 'running' | 'failed'

export interface MonServiceOptions {
  readonly map: LiveMap
  readonly log: LogSink
  /** The source of host readings. If omitted, no samples are taken. */
  readonly readings?: HostReadings | undefined
}

interface Kind {
  readonly name: string
  /** The value of the resource's cmap key before the first sample. */
  readonly none: MapValue
  read(readings: HostReadings): (MapValue & { readonly value: number }) | undefined
}

const KINDS: readonly Kind[] = [
  {
    name: 'memory_used',
    none: { type: 'i32', value: 0 },
    read: readings => {
      const value = readings.memoryUsedPercent()
      return value === undefined ? undefined : { type: 'u32', value }
    },
  },
  {
    name: 'load_15min',
    none: { type: 'dbl', value: 0 },
    read: readings => ({ type: 'dbl', value: readings.load15() }),
  },
]

export class MonService implements Service {
  readonly id = ServiceId.mon
  readonly name = SERVICE_DISPLAY_NAMES.mon
  readonly priority = 1
  readonly handlers: readonly RingHandler[] = []
  readonly sync = null
  readonly #resources: readonly Resource[]

  constructor(options: MonServiceOptions) {
    this.#resources = KINDS.map(kind => new Resource(kind, options))
  }

  nextDeadline(): number {
    let next = Number.POSITIVE_INFINITY
    for (let i = 0; i < this.#resources.length; i++) next = Math.min(next, this.#resources[i]!.sampleAt)
    return next
  }

  expire(now: number): void {
    for (const resource of this.#resources) if (now >= resource.sampleAt) resource.sample(now)
  }
}

class Resource {
  /** The time of the next sample: Infinity while monitoring is stopped, or -Infinity to sample immediately. */
  sampleAt = Number.POSITIVE_INFINITY
  readonly #kind: Kind
  readonly #options: MonServiceOptions
  readonly #prefix: string
  #state: State = 'stopped'
  #max = Number.POSITIVE_INFINITY
  #pollMs = POLL_DEFAULT_MS

  constructor(kind: Kind, options: MonServiceOptions) {
    this.#kind = kind
    this.#options = options
    this.#prefix = `resources.system.${kind.name}.`
    const { map } = options
    map.set(`${this.#prefix}current`, this.#kind.none)
    map.set(`${this.#prefix}last_updated`, { type: 'u64', value: 0n })
    map.set(`${this.#prefix}state`, { type: 'str', value: this.#state })
    // As in the C daemon, overwrite any poll_period from the file. Only a value set at run time takes effect.
    map.set(`${this.#prefix}poll_period`, { type: 'u64', value: BigInt(POLL_DEFAULT_MS) })
    map.track(`${this.#prefix}max`, () => this.#limitChanged())
    map.track(`${this.#prefix}poll_period`, change => this.#periodChanged(change), { mask: MapEvent.MODIFY })
    this.#limitChanged()
  }

  sample(now: number): void {
    const { map, readings } = this.#options
    if (readings === undefined) return
    const reading = this.#kind.read(readings)
    // Without a reading, the last value stays. The time is still updated, or the watchdog would reset the host.
    if (reading !== undefined) map.set(`${this.#prefix}current`, reading)
    map.set(`${this.#prefix}last_updated`, { type: 'u64', value: readings.monotonicNs() })
    this.sampleAt = now + this.#pollMs
    if (this.#state === 'running' && reading !== undefined && reading.value > this.#max)
      this.#enter('failed', 'failure')
  }

  #limitChanged(): void {
    const { map, readings } = this.#options
    const max = numberOf(map.getString(`${this.#prefix}max`))
    if (max === undefined || readings === undefined) {
      this.sampleAt = Number.POSITIVE_INFINITY
      this.#enter('stopped', 'config_changed')
      return
    }
    this.#max = max
    this.#enter('running', 'config_changed')
    this.sampleAt = Number.NEGATIVE_INFINITY
  }

  #periodChanged({ after }: LiveMapChange): void {
    if (after?.type !== 'u64' || after.value < POLL_MIN_MS || after.value > POLL_MAX_MS) return
    this.#pollMs = Number(after.value)
    if (this.#state !== 'stopped') this.sampleAt = Number.NEGATIVE_INFINITY
  }

  #enter(state: State, event: string): void {
    if (state === this.#state) return
    const { map, log } = this.#options
    log('info', 'MON', `Fsm:${this.#kind.name} event "${event}", state "${this.#state}" --> "${state}"`)
    this.#state = state
    map.set(`${this.#prefix}state`, { type: 'str', value: state })
  }
}

function numberOf(text: string | undefined): number | undefined {
  // The pattern has no adjacent digit runs, which would cause quadratic backtracking on long input.
  if (text === undefined || !/^\s*[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?\s*$/i.test(text)) return undefined
  return Number(text)
}
