// Timeouts for the graceful shutdown of an availability manager agent.

import type { Catalog } from './catalog.js'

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
