// Keeps starting a component on the node where its cleanup has failed, from feature level 7 on. No other node may start
// it, and a start there cannot make it active twice. It stays `termination_failed` until a start or a cleanup succeeds.
// In: the context. Out: the work that stays on such a unit, and whether `repair` can be trusted meanwhile.

import type { InstanceAssignment, PlannedAssignment } from './assignment.js'
import type { ManagerContext } from './context.js'
import { peersOf } from './copies/probe-rounds.js'
import { isResetDue } from './fencing.js'
import type { CatalogComponent, CatalogGroup, CatalogInstance, CatalogUnit } from './model/catalog.js'
import type { StartBlocker } from './start-gate.js'

/** The longest pause between attempts. Their commands have as much time again, so starts are at most 30 s apart. */
export const RETRY_PAUSE_MAX_MS = 15_000

export function failedCleanupsOf(context: ManagerContext, { components }: CatalogUnit): readonly CatalogComponent[] {
  return components.filter(each => context.component(each).presence === 'termination_failed')
}

/** True if the unit keeps or gets the active role, although it is disabled. */
export function isRetried(context: ManagerContext, unit: CatalogUnit): boolean {
  return retriedWork(context, unit).length > 0
}

function retriedWork(context: ManagerContext, unit: CatalogUnit): readonly CatalogInstance[] {
  const failed = failedCleanupsOf(context, unit)
  // rule: doubt-is-retried-in-place
  if (failed.length === 0 || !context.has('doubtRetries')) return []
  const isStartable = (each: CatalogComponent): boolean =>
    !each.isPreinstantiable && (mayRestart(context, each) || needsProgram(context, unit, each))
  const hasGivenUp = unit.components.some(each => context.component(each).presence === 'instantiation_failed')
  if (!failed.every(isStartable) || hasGivenUp || isStopOrdered(context, unit) || isResetDue(context, unit.nodeDn))
    return []
  const known = context.groupOf(unit.dn)
  const { instances } = known
  const own = instances.filter(({ dn }) => failed.some(each => hasWork(context, { component: each.dn, instance: dn })))
  // A node that has returned with a failed cleanup has no work, and gets it only once its doubt blocks the service.
  const isAlone = failed.every(each =>
    peersOf(context.catalog, each.dn).every(peer => peer === each || context.isIdle(peer)),
  )
  // Its workload may be that of any instance, and a start for one would let another start elsewhere.
  const work =
    own.length === 0 && isAlone && takesAllWork(known) ? instances.filter(({ dn }) => !context.isActive(dn)) : own
  return work.filter(({ dn }) => context.adminOf(dn) === 'unlocked')
}

/** True if an active unit of the group is active for all its instances. */
export function takesAllWork({ group, instances }: CatalogGroup): boolean {
  return group.redundancy === '2n' || instances.length === 1
}

/** False while the workload is known to run. Agents of earlier releases report no cause. */
export function mayRestart(context: ManagerContext, failed: CatalogComponent): boolean {
  return (context.component(failed).doubt ?? 'running') !== 'running'
}

/** The stop of a running container fails without its engine, so the unit keeps its work for that program. */
function needsProgram(context: ManagerContext, { components }: CatalogUnit, failed: CatalogComponent): boolean {
  return (
    context.component(failed).doubt === 'running' && components.slice(0, components.indexOf(failed)).some(isForeground)
  )
}

export function isForeground({ component, isPreinstantiable }: CatalogComponent): boolean {
  return component.commands.terminate === undefined && component.address === undefined && !isPreinstantiable
}

function hasWork(context: ManagerContext, filter: Parameters<ManagerContext['partsOf']>[0]): boolean {
  return context.partsOf(filter).some(({ mayBeActive }) => mayBeActive)
}

function isStopOrdered(context: ManagerContext, unit: CatalogUnit): boolean {
  const { owner, isLeaving, isEnabled, isRepairing } = context.node(unit)
  if (owner === undefined || isLeaving || !(isEnabled || isRepairing)) return true
  const { instances } = context.groupOf(unit.dn)
  const isLocked = instances.every(({ dn }) => context.adminOf(...unit.around, dn) !== 'unlocked')
  return isLocked || failedCleanupsOf(context, unit).some(each => context.isStoppedByNextModel(each))
}

/** Plans a group. `instances` are in the order of priority, and `current` has the assignments to keep. */
type Planner = (
  instances: readonly CatalogInstance[],
  current: readonly InstanceAssignment[],
) => readonly PlannedAssignment[]

/** The plan in which a retried unit has its work. Two such units may block each other, so only the first counts. */
export function planWithRetries(
  context: ManagerContext,
  known: CatalogGroup,
  unlocked: readonly CatalogInstance[],
  planFor: Planner,
): readonly PlannedAssignment[] {
  const before = context.state.plans.get(known.dn) ?? []
  const unit = known.units.find(each => isRetried(context, each))
  if (unit === undefined) return planFor(unlocked, before)
  const work = retriedWork(context, unit)
  // No other unit can take this work, so it has the first claim to the unit's capacity.
  const ordered = [...new Set([...work, ...unlocked])]
  const moved = known.group.redundancy === '2n' ? known.instances : work
  const plan = planFor(
    ordered,
    moved.reduce<readonly InstanceAssignment[]>(
      (current, each) => withActiveUnit(context, current, each, unit),
      before,
    ),
  )
  // An attempt that fails would move the work between the other units in every round of decisions.
  return work.every(each => activeUnitsIn(plan, each).some(({ unit: name }) => name === unit.unit.name))
    ? plan
    : planFor(ordered, before)
}

function activeUnitsIn(
  plan: readonly InstanceAssignment[],
  { instance }: CatalogInstance,
): readonly InstanceAssignment[] {
  return plan.filter(each => each.instance === instance.name && each.role === 'active')
}

/** The unit that has waited to take over becomes the standby. */
function withActiveUnit(
  context: ManagerContext,
  plan: readonly InstanceAssignment[],
  work: CatalogInstance,
  { dn, groupDn, unit }: CatalogUnit,
): readonly InstanceAssignment[] {
  const active = activeUnitsIn(plan, work)
  if (active.some(each => each.unit === unit.name)) return plan
  const isShared = context.groupOf(dn).group.redundancy === 'nwayactive'
  const displaced = active.map((each): InstanceAssignment => {
    const stays = isShared && hasWork(context, { unit: `safSu=${each.unit},${groupDn}`, instance: work.dn })
    return stays ? each : { ...each, role: 'standby', standbyRank: 1 }
  })
  const own: InstanceAssignment = { instance: work.instance.name, unit: unit.name, role: 'active', standbyRank: 0 }
  return [...plan.filter(each => each.instance !== own.instance), own, ...displaced]
}

/** A retry has resolved the unit's failure. An administrator who has seen that failure may be about to repair it. */
export function noteRecovery(context: ManagerContext, unit: CatalogUnit): void {
  if (context.has('recoveredUnits')) context.unit(unit).hasRecovered = true
}

/** The result of a `repair` that has found nothing disabled. Undefined if none of the units has recovered. */
export function recoveryText(context: ManagerContext, units: readonly CatalogUnit[]): string | undefined {
  const clauses = units
    .filter(unit => context.unit(unit).hasRecovered)
    .map(({ unit, components }) => {
      const runs = components.every(each => context.component(each).presence === 'instantiated')
      return `${unit.name} has recovered by itself, and ${runs ? 'runs' : 'is enabled'} again`
    })
  return clauses.length === 0 ? undefined : `${clauses.join('; ')}. The repair has confirmed no stop`
}

/** An administrator who has stopped the workload by hand cannot know that a retry has started it again. */
export function repairBlocker(context: ManagerContext, units: readonly CatalogUnit[]): StartBlocker | undefined {
  for (const unit of units.filter(each => context.isReachable(each))) {
    const { name, node } = unit.unit
    for (const each of failedCleanupsOf(context, unit)) {
      const { order, isRelaunched } = context.component(each)
      const subject = `${each.component.name} on ${node}`
      if (order?.kind === 'instantiate')
        return { reason: `a start of ${subject} is in progress. Try again`, isPending: true }
      // rule: repair-needs-retries-stopped
      if (isRelaunched && !isStopOrdered(context, unit)) {
        const steps = `Run 'corosync-amf lock ${name}' first, then stop it by hand, and repeat the repair`
        return { reason: `the manager keeps starting ${subject}, so it may be running again. ${steps}` }
      }
    }
  }
  return undefined
}
