// The start order of components, and its reverse for stops. In: the context. Out: which components depend on one, and
// whether an order has to wait for them. These rules apply from feature level 4 on.

import type { ManagerContext } from './context.js'
import { isAmbiguous } from './copies/run-state.js'
import { type CatalogComponent, unitDnOf } from './model/catalog.js'
import { isRetried } from './retries.js'
import type { PartState } from './state.js'

/** True if the part is active, and its component is neither starting nor stopping. */
export function isServing(context: ManagerContext, { state, order, component }: PartState): boolean {
  if (state !== 'active' || order !== undefined) return false
  const running = context.state.components.get(component)!
  return !context.has('stopOrder') || (running.presence === 'instantiated' && running.order === undefined)
}

/** True if all parts that this one depends on, in the same unit and instance, are being served. */
export function hasDependencies(context: ManagerContext, { unit, instance, part }: PartState): boolean {
  const needed = context.catalog.instances.get(instance)!.instance.parts.find(({ name }) => name === part)?.dependencies
  const own = context.partsOf({ unit, instance })
  return (needed ?? []).every(name => own.some(other => other.part === name && isServing(context, other)))
}

/** Returns the possibly active parts of the same unit and instance that depend on the given part. */
export function dependentParts(context: ManagerContext, { unit, instance, part }: PartState): readonly PartState[] {
  const { parts } = context.catalog.instances.get(instance)!.instance
  const names = parts.filter(({ dependencies }) => dependencies.includes(part)).map(({ name }) => name)
  return context.partsOf({ unit, instance }).filter(other => other.mayBeActive && names.includes(other.part))
}

/** An order that stops this component, or its work, waits until the components that depend on it have stopped. */
export function waitsForDependents(context: ManagerContext, dn: string): boolean {
  if (!context.has('stopOrder')) return false
  // Levels and dependencies may contradict each other. Components in such a cycle do not wait for each other.
  const waitsFor = (other: string): boolean => !allDependents(context, other).has(dn) && isBusy(context, other, dn)
  return [...allDependents(context, dn)].some(waitsFor)
}

/** True if component `dn` has a pending action for which component `dependency` must wait. */
function isBusy(context: ManagerContext, dn: string, dependency: string): boolean {
  const { order, presence, doubt } = context.state.components.get(dn)!
  const unit = context.catalog.units.get(unitDnOf(dn))!
  // Do not wait for an unreachable node, which may never respond.
  if (!context.isReachable(unit)) return false
  // A restart in place needs its dependencies, so one that has failed must restart first.
  const isForeground = context.catalog.components.get(dependency)!.component.commands.terminate === undefined
  const mayHaveExited = isForeground && context.state.components.get(dependency)!.order?.kind === 'cleanup'
  if ((isAmbiguous(doubt) || mayHaveExited) && isRetried(context, unit)) {
    // A stop between the two may itself be waiting for the failed cleanup.
    if (order === undefined || (presence !== 'termination_failed' && waitsForDependents(context, dn))) return false
  }
  // Do not stop the dependencies of a component in the same unit whose stop failed. For example, a file system stays
  // mounted under a server that may still be running.
  // rule: failed-stop-halts-the-stops
  if (presence === 'termination_failed') return unitDnOf(dn) === unitDnOf(dependency)
  return order !== undefined || context.partsOf({ component: dn }).some(part => part.order?.to === 'quiesced')
}

function allDependents(context: ManagerContext, dn: string): ReadonlySet<string> {
  const found = new Set(directDependents(context, context.catalog.components.get(dn)!))
  for (const each of found)
    for (const next of directDependents(context, context.catalog.components.get(each)!)) found.add(next)
  return found
}

function directDependents(
  context: ManagerContext,
  { dn, unitDn, component, isPreinstantiable }: CatalogComponent,
): string[] {
  const { units, instances, groups } = context.catalog
  const active = context.partsOf({ component: dn }).filter(({ mayBeActive }) => mayBeActive)
  // In nwayactive, other units keep doing the work.
  const isExclusive = groups.get(units.get(unitDn)!.groupDn)!.group.redundancy !== 'nwayactive'
  const served = new Set(active.map(({ instance }) => instance))
  const needing = [...instances.values()].filter(
    ({ needed }) => isExclusive && needed.some(each => served.has(each.dn)),
  )
  const parts = [
    ...active.flatMap(part => dependentParts(context, part)),
    ...needing.flatMap(({ dn: instance }) => context.partsOf({ instance }).filter(({ mayBeActive }) => mayBeActive)),
  ]
  const higher = units
    .get(unitDn)!
    .components.filter(each => isPreinstantiable && each.isPreinstantiable && each.component.level > component.level)
  return [...parts.map(part => part.component), ...higher.map(each => each.dn)]
}
