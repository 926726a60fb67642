// The server's state of one service: its rate and its connections (spec: ipc 12).

import type { Connection } from './connection.js'
import type { IpcRate } from './types.js'

interface RateEffect {
  /** The flow control level that clients check before they send. */
  readonly level: number
  /** Requests of one connection per turn. */
  readonly quota: number
}

const RATES: Readonly<Record<IpcRate, RateEffect>> = {
  fast: { level: 0, quota: 50 },
  normal: { level: 0, quota: 5 },
  slow: { level: 0, quota: 1 },
  off: { level: 1, quota: 0 },
  off2: { level: 2, quota: 0 },
}

export class ServiceState {
  readonly name: string
  readonly id: number
  readonly connections = new Set<Connection>()
  #rate: IpcRate = 'normal'
  /** The level and quota of the current rate, cached because every request reads them. */
  level = RATES.normal.level
  quota = RATES.normal.quota

  constructor(name: string, id: number) {
    this.name = name
    this.id = id
  }

  get rate(): IpcRate {
    return this.#rate
  }

  setRate(rate: IpcRate): void {
    if (rate === this.#rate) return
    this.#rate = rate
    this.level = RATES[rate].level
    this.quota = RATES[rate].quota
    for (const connection of this.connections) connection.rateChanged()
  }
}
