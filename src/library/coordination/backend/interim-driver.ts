// Fills in what the driver does not offer yet.

import { ReplicaDriver as Driver, type ReplicaDriverOptions as Options } from '../../replication/driver.js'

interface More {
  readonly status: {
    isReady: boolean
    isDurable: boolean
    memoryOnlyReason: string | undefined
    missingVoters: readonly number[]
    stateId: string | undefined
  }
  readonly groupNames: readonly string[]
  handOver(timeoutMs: number, absentMs?: number): Promise<void>
  release(): Promise<void>
}
export type InterimDriver<R> = Driver<R> & More
export type InterimOptions<R> = Options<R> & { onLost?(message: string): void; isInUse?(): boolean }
export const HAS_LEVELS = 'handOver' in Driver.prototype

export function interim<R>(driver: Driver<R>): InterimDriver<R> {
  if (!('groupNames' in driver)) Object.assign(driver, { groupNames: [driver.name, `replicas of ${driver.name}`] })
  if (!('release' in driver)) Object.assign(driver, { release: async () => {} })
  if (!HAS_LEVELS) {
    const status = { isReady: true, isDurable: false, memoryOnlyReason: 'interim', missingVoters: [] }
    Object.assign(driver, { status, handOver: async () => {} })
  }
  return driver as InterimDriver<R>
}
