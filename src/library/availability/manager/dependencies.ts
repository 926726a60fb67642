// The start order of components, and its reverse for stops. In: the scene. Out: which components depend on one, and
// whether an order has to wait for them. These rules apply from feature level 4 on.

import { type CatalogComponent, unitDnOf } from './catalog.js'
import type { Scene } from './scene.js'
import type { PartState } from './state.js'

/** True if the part is active, and its component is neither starting nor stopping. */
export function isServing(scene: Scene, { state, order, component }: PartState): boolean {
  if (state !== 'active' || order !== undefined) return false
  const running = scene.state.components.get(component)!
  return !scene.hasFailoverRules || (running.presence === 'instantiated' && running.order === undefined)
}

/** True if all parts that this one depends on, in the same unit and instance, are being served. */
export function hasDependencies(scene: Scene, { unit, instance, part }: PartState): boolean {
  const needed = scene.catalog.instances.get(instance)!.instance.parts.find(({ name }) => name === part)?.dependencies
  const own = scene.partsOf({ unit, instance })
  return (needed ?? []).every(name => own.some(other => other.part === name && isServing(scene, other)))
}

/** Returns the possibly active parts of the same unit and instance that depend on the given part. */
export function dependentParts(scene: Scene, { unit, instance, part }: PartState): readonly PartState[] {
  const { parts } = scene.catalog.instances.get(instance)!.instance
  const names = parts.filter(({ dependencies }) => dependencies.includes(part)).map(({ name }) => name)
  return scene.partsOf({ unit, instance }).filter(other => other.mayBeActive && names.includes(other.part))
}

/** An order that stops this component, or its work, waits until the components that depend on it have stopped. */
export function waitsForDependents(scene: Scene, dn: string): boolean {
  if (!scene.hasFailoverRules) return false
  // Levels and dependencies may contradict each other. Components in such a cycle do not wait for each other.
  const waitsFor = (other: string): boolean => isBusy(scene, other, dn) && !allDependents(scene, other).has(dn)
  return [...allDependents(scene, dn)].some(waitsFor)
}

/** True if component `dn` has a pending action for which component `dependency` must wait. */
function isBusy(scene: Scene, dn: string, dependency: string): boolean {
  const { order, presence } = scene.state.components.get(dn)!
  // Do not wait for an unreachable node, which may never respond.
  if (!scene.isReachable(scene.catalog.units.get(unitDnOf(dn))!)) return false
  // Do not stop the dependencies of a component in the same unit whose stop failed. For example, a file system stays
  // mounted under a server that may still be running.
  // rule: failed-stop-halts-the-stops
  if (presence === 'termination_failed') return unitDnOf(dn) === unitDnOf(dependency)
  return order !== undefined || scene.partsOf({ component: dn }).some(part => part.order?.to === 'quiesced')
}

function allDependents(scene: Scene, dn: string): ReadonlySet<string> {
  const found = new Set(directDependents(scene, scene.catalog.components.get(dn)!))
  for (const each of found)
    for (const next of directDependents(scene, scene.catalog.components.get(each)!)) found.add(next)
  return found
}

function directDependents(scene: Scene, { dn, unitDn, component, isPreinstantiable }: CatalogComponent): string[] {
  const { units, instances, groups } = scene.catalog
  const active = scene.partsOf({ component: dn }).filter(({ mayBeActive }) => mayBeActive)
  // In nwayactive, other units keep doing the work.
  const isExclusive = groups.get(units.get(unitDn)!.groupDn)!.group.redundancy !== 'nwayactive'
  const needing = [...instances.values()].filter(
    ({ needed }) => isExclusive && needed.some(each => active.some(({ instance }) => instance === each.dn)),
  )
  const parts = [
    ...active.flatMap(part => dependentParts(scene, part)),
    ...needing.flatMap(({ dn: instance }) => scene.partsOf({ instance }).filter(({ mayBeActive }) => mayBeActive)),
  ]
  const higher = units
    .get(unitDn)!
    .components.filter(each => isPreinstantiable && each.isPreinstantiable && each.component.level > component.level)
  return [...parts.map(part => part.component), ...higher.map(each => each.dn)]
}
