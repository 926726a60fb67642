// Decides when units of a lost node count as stopped before the node's own wait has passed: after its guard's stop
// notice, or after the shorter wait that its last heartbeat has committed for them. In: the context. Out: decisions,
// and the timers of those waits. node-agents.ts releases the units.

import type { ManagerContext } from './context.js'
import { lostTimer, nodeHasFailedCleanup, quorumRuleOf, trustsGuard } from './fencing.js'
import type { CatalogUnit } from './model/catalog.js'
import type { UnitWaits } from './state.js'

const UNIT_TIMER = /^units within (\d+) (saf.*)$/s

/** True if only the guard's work stands between a loss of the node and a takeover. */
export function mayReleaseEarly(context: ManagerContext, nodeDn: string): boolean {
  // On the other side of a partition, the node may have committed a new agent or longer waits.
  if (!context.has('earlyRelease') || quorumRuleOf(context) !== 'majority') return false
  // rule: early-release-leaves-fencing
  if (!trustsGuard(context, nodeDn) || context.state.nodes.get(nodeDn)!.hasWatchdog) return false
  return !nodeHasFailedCleanup(context, nodeDn)
}

/** True if the notice with this hash is of the node's last agent, and other nodes may be waiting for it. */
export function awaitsStopNotice({ state }: ManagerContext, nodeDn: string, hash: string): boolean {
  const node = state.nodes.get(nodeDn)
  if (node?.stopHash === undefined || node.hasStopNotice) return false
  return node.stopHash === hash && state.timers.has(lostTimer(nodeDn))
}

/** The time after a heartbeat by which that unit has stopped. */
export function waitOf(
  times: { readonly endsWithinMs: number; readonly unitWaits?: UnitWaits | undefined },
  unitDn: string,
): number {
  return times.unitWaits?.[unitDn] ?? times.endsWithinMs
}

/** The unit, and those on its node that may depend on it, even through other nodes. They stop in parallel. */
export function withDependents(context: ManagerContext, { groupDn, nodeDn, dn }: CatalogUnit): readonly CatalogUnit[] {
  const { groups, instances, units } = context.catalog
  const needed = new Set(groups.get(groupDn)!.instances.map(each => each.dn))
  const dependentGroups = new Set<string>()
  for (const each of needed) {
    for (const instance of instances.values()) {
      if (!instance.needed.some(other => other.dn === each)) continue
      needed.add(instance.dn)
      dependentGroups.add(instance.groupDn)
    }
  }
  const dependents = [...dependentGroups].flatMap(each => groups.get(each)!.units)
  return [units.get(dn)!, ...dependents.filter(each => each.nodeDn === nodeDn && each.dn !== dn)]
}

/** Units with the same wait share a timer, because every heartbeat restarts them all. */
function unitTimer(nodeDn: string, ms: number): string {
  return `units within ${ms} ${nodeDn}`
}

/** The node of a timer that `startUnitTimers` has started; undefined for any other timer. */
export function nodeOfUnitTimer(purpose: string): string | undefined {
  return UNIT_TIMER.exec(purpose)?.[2]
}

export function startUnitTimers(context: ManagerContext, nodeDn: string): void {
  for (const ms of Object.values(context.state.nodes.get(nodeDn)!.unitWaits ?? {}))
    context.startTimer(unitTimer(nodeDn, ms), ms)
}

export function stopUnitTimers(context: ManagerContext, nodeDn: string): void {
  for (const ms of Object.values(context.state.nodes.get(nodeDn)!.unitWaits ?? {}))
    context.stopTimer(unitTimer(nodeDn, ms))
}
