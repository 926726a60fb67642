// Counts the failures of a unit that no healthy period separates. The manager counts within a fixed window, which
// failures that are slow to detect or to recover from never fill. In: starts and failures on this node. Out: the
// recovery to recommend to the manager.

import type { Component, ErrorRecovery } from '../../../engine/config/amf/model.js'
import { DEFAULT_MONITOR_FAILURES } from '../../../engine/config/amf/monitor-keys.js'
import { type Catalog, unitDnOf } from '../../manager/model/catalog.js'

interface FailureSeries {
  readonly count: number
  readonly lastAt: number
  /** When each component was first running again after the last failure. */
  readonly restartedAt: Map<string, number>
}

export class ConsecutiveFailures {
  readonly #units = new Map<string, FailureSeries>()

  started(dn: string, now: number): void {
    const restartedAt = this.#units.get(unitDnOf(dn))?.restartedAt
    if (restartedAt?.has(dn) === false) restartedAt.set(dn, now)
  }

  /** Returns `recommended`, or a failover in place of a restart if the unit has used up its restarts. */
  failed(catalog: Catalog, dn: string, recommended: ErrorRecovery, now: number): ErrorRecovery {
    const { component, unitDn } = catalog.components.get(dn)!
    const { componentRestarts, unitRestarts } = catalog.groups.get(catalog.units.get(unitDn)!.groupDn)!.group
    const wanted = recommended === 'no_recommendation' ? component.recovery : recommended
    const series = this.#units.get(unitDn)
    // An exit and a monitor, or a component and its dependents, can report the same failure.
    if (series?.restartedAt.size === 0) return recommended
    const healthyMs = now - detectionMs(component) - (series?.restartedAt.get(dn) ?? series?.lastAt ?? now)
    const count = healthyMs < componentRestarts.withinMs ? (series?.count ?? 0) + 1 : 1
    const isRestart = wanted === 'component_restart' || wanted === 'no_recommendation'
    const isLast = count > componentRestarts.max + unitRestarts.max
    this.#units.set(unitDn, { count: isRestart && !isLast ? count : 0, lastAt: now, restartedAt: new Map() })
    return isRestart && isLast ? 'component_failover' : recommended
  }
}

/** The longest time for which the component can hang before a check fails. */
function detectionMs({ monitor, monitorFailures = DEFAULT_MONITOR_FAILURES, healthchecks }: Component): number {
  const checks = healthchecks.map(({ periodMs, maxDurationMs }) => periodMs + maxDurationMs)
  return Math.max(monitor === undefined ? 0 : monitorFailures * (monitor.intervalMs + monitor.timeoutMs), ...checks)
}
