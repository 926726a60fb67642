// Logs why services stay below the feature level of this release, and when they switch. In: the driver of a replica.
// Out: one line for each lasting reason, not one for each service.

import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { isUpgrade } from '../../replication/consensus/feature-rules.js'
import type { ReplicaDriver } from '../../replication/driver.js'

const LEVEL_LOG = new FeatureKey<Map<string, string>>()

/** A reason is logged when two checks in a row find it, so that the restart of a node logs nothing. */
const CHECK_MS = 5000

export function logBlockedLevel({ context }: ClusterHandle, driver: ReplicaDriver<unknown>): void {
  const logged = context.feature(LEVEL_LOG, () => new Map<string, string>())
  const logOnce = (level: 'warning' | 'notice', message: string): void => {
    if (![...logged.values()].includes(message)) context.log(level, message)
    logged.set(driver.name, message)
  }
  const check = (previous?: string): void => {
    if (driver.isClosed) return
    const state = driver.algorithm.control?.upgrade
    if (state !== undefined) {
      const { featureLevel, supportedLevel, blockedReason } = state
      if (blockedReason !== undefined && blockedReason === previous) {
        logOnce(
          'warning',
          `Coordination services stay at feature level ${featureLevel} of ${supportedLevel}: ${blockedReason}.`,
        )
      } else if (!isUpgrade(featureLevel, supportedLevel) && logged.has(driver.name)) {
        logOnce('notice', `Coordination services have switched to feature level ${featureLevel}.`)
      }
    }
    context.timers.after(CHECK_MS, () => check(state?.blockedReason)).unref()
  }
  check()
}
