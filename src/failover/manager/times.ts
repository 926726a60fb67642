// Timeouts for the lease and the graceful shutdown of an availability manager agent.

import type { Component } from '../../engine/config/amf/model.js'
import { type Catalog, type CatalogUnit, cleanupCommandName } from './model/catalog.js'

/** The shortest lease if the manager follows the cluster's quorum. */
export const FOLLOWER_LEASE_MIN_MS = 7500

/** The time that a component adds to the wait for a lost node. */
export function cleanupTimeOf(component: Component): number {
  const name = cleanupCommandName(component)
  return name === undefined ? 0 : component.commands[name]!.timeoutMs
}

/** The cleanups of one unit run one after another. */
export function unitCleanupTimeOf({ unit }: CatalogUnit): number {
  return unit.components.reduce((sum, each) => sum + cleanupTimeOf(each), 0)
}

/**
 * A closing agent waits this long, plus `stopTimeOf`, for other nodes to take over. Then it cleans up what still runs.
 */
export const AGENT_CLOSE_MS = 60_000

/** The longest time that the components of one unit may take to stop, one after another. */
export function stopTimeOf(catalog: Catalog | undefined): number {
  const sums = [...(catalog?.units.values() ?? [])].map(({ unit }) =>
    unit.components.reduce((sum, each) => sum + (each.commands.terminate?.timeoutMs ?? each.stopTimeoutMs ?? 0), 0),
  )
  return Math.max(0, ...sums)
}
