// Changes the model in place, from feature level 5 on. The components that differ stop under the old model, while their
// units keep their roles. Then the new model applies, and they start again. In: the context, what differs. Out: what
// blocks the change; the state under the new model.

import { isDeepStrictEqual } from 'node:util'
import type { AmfModel } from '../../../engine/config/amf/model.js'
import type { ManagerContext } from '../context.js'
import { isCopy } from '../copies/run-state.js'
import { keepTracking } from '../copies/tracking.js'
import { doubtfulUnit, isLost, mayBeSplit } from '../fencing.js'
import { addressesOfUnit, reportsFitness } from '../fitness.js'
import { type AmfState, createAmfState } from '../state.js'
import type { Catalog, CatalogComponent } from './catalog.js'
import type { ModelDiff } from './model-diff.js'
import { catalogOf } from './name-lookups.js'

export function stoppingComponents({ components }: Catalog, diff: ModelDiff): readonly CatalogComponent[] {
  return [...components.values()].filter(({ dn, unitDn }) => diff.components.has(dn) || diff.units.has(unitDn))
}

export function hasStopped(context: ManagerContext, component: CatalogComponent): boolean {
  const { presence, order } = context.component(component)
  const isIdle = context.partsOf({ component: component.dn }).every(part => !part.mayBeActive)
  return isIdle && order === undefined && (presence === 'uninstantiated' || presence === 'instantiation_failed')
}

/**
 * The reason why the change cannot complete now. The old model then keeps running, because the components that were
 * stopped for the change could not start again.
 */
export function changeBlocker(context: ManagerContext, diff: ModelDiff): string | undefined {
  const { catalog } = context
  for (const component of stoppingComponents(catalog, diff)) {
    const unit = catalog.units.get(component.unitDn)!
    const { name, node } = unit.unit
    if (context.component(component).presence === 'termination_failed')
      return `component ${component.component.name} of ${name} has failed to stop (corosync-amf explain ${name})`
    if (!context.isReachable(unit) && !hasStopped(context, component))
      return `node ${node} is lost, and may still run ${name} (corosync-amf explain ${node})`
    // The manager would forget the copy of a component that is removed or renamed.
    const isRemoved = diff.units.has(unit.dn) || diff.removed.has(component.dn)
    if (context.state.observations !== undefined && isRemoved && isCopy(context.copies.of(component)))
      return `node ${node} may have a copy of ${component.component.name} (corosync-amf explain ${name})`
    // A unit that gives up its work also loses the right to restart it beside a node in doubt.
    const doubtful = diff.units.has(unit.dn)
      ? doubtfulUnit(context, catalog.groups.get(unit.groupDn)!)?.unit
      : undefined
    if (doubtful !== undefined)
      return `${doubtful.name} may be active on node ${doubtful.node} (corosync-amf explain ${doubtful.name})`
  }
  // The other side of a partition may load the same components for its own nodes, or may run those that move.
  if (!diff.changesPlacement || !context.has('runStates') || !mayBeSplit(context)) return undefined
  const lost = [...catalog.nodes].find(([dn]) => isLost(context, dn))?.[1].name
  return lost && `node ${lost} may be quorate, and start the same components (corosync-amf explain ${lost})`
}

/** Returns the state under the next model, or undefined while a component that differs may still run. */
export function underChangedModel(context: ManagerContext, next: AmfModel): AmfState | undefined {
  const { state, stopping } = context
  if (stopping === undefined) return undefined
  const stopped = stoppingComponents(context.catalog, stopping)
  // rule: old-components-stop-first
  if (!stopped.every(component => hasStopped(context, component))) return undefined
  const catalog = catalogOf(state, next)
  const fresh = createAmfState(next, catalog)
  const reset = new Set([...stopping.units, ...stopped.map(({ dn }) => dn), ...repairedBy(context, catalog)])
  const isKept = (dn: string): boolean => (catalog.lockable.has(dn) || catalog.components.has(dn)) && !reset.has(dn)
  const merged = <Value>(to: ReadonlyMap<string, Value>, from: ReadonlyMap<string, Value>): Map<string, Value> =>
    new Map([...to, ...[...from].filter(([dn]) => isKept(dn))])
  const plans = [...state.plans].filter(([dn]) => catalog.groups.has(dn))
  const changed: AmfState = {
    ...state,
    model: next,
    next: undefined,
    admin: new Map([...state.admin].filter(([dn]) => catalog.lockable.has(dn))),
    nodes: merged(fresh.nodes, state.nodes),
    units: merged(fresh.units, state.units),
    components: merged(fresh.components, state.components),
    instances: merged(fresh.instances, state.instances),
    parts: new Map([...state.parts].filter(([, { component }]) => isKept(component))),
    plans: new Map(plans.map(([dn, plan]) => [dn, plan.filter(({ unit }) => isKept(`safSu=${unit},${dn}`))])),
    timers: new Map(
      [...state.timers].filter(([key]) => !key.includes(' saf') || isKept(key.slice(key.indexOf(' saf') + 1))),
    ),
  }
  delete changed.isNextInPlace
  for (const instance of changed.instances.values()) if (!isKept(instance.lastUnit ?? '')) delete instance.lastUnit
  // A report from before the checks were removed must not count when they return.
  for (const unit of context.catalog.units.values()) {
    const hasSameAddresses = isDeepStrictEqual(
      addressesOfUnit(unit),
      addressesOfUnit(catalog.units.get(unit.dn) ?? unit),
    )
    if (!reportsFitness(context, unit) || !hasSameAddresses) delete changed.units.get(unit.dn)?.fitness
  }
  context
    .withState(catalog, changed)
    .copies.modelChanged(context, dn => !context.catalog.components.has(dn) || reset.has(dn))
  keepTracking(context, context.withState(catalog, changed))
  keepInService(changed, catalog)
  omitFalseEvents(context, catalog)
  return changed
}

/** The failed units of changed groups, with their components. The change may be the fix, so they are tried again. */
export function repairedBy(context: ManagerContext, next: Catalog): readonly string[] {
  return [...context.catalog.groups.values()]
    .filter(group => !isDeepStrictEqual(group, next.groups.get(group.dn)))
    .flatMap(({ units }) => units)
    .filter(unit => !context.unit(unit).isEnabled && unit.components.every(each => hasStopped(context, each)))
    .flatMap(({ dn, components }) => [dn, ...components.map(each => each.dn)])
}

/** A unit keeps its role while its components restart, but not while they start for the first time. */
function keepInService(state: AmfState, { units }: Catalog): void {
  for (const { unit, groupDn, nodeDn, components } of units.values()) {
    const hasRole = state.plans.get(groupDn)?.some(each => each.unit === unit.name)
    if (!hasRole || state.nodes.get(nodeDn)!.owner === undefined) continue
    for (const { dn, isPreinstantiable } of components) {
      const component = state.components.get(dn)!
      if (isPreinstantiable && component.presence === 'uninstantiated') component.presence = 'restarting'
    }
  }
}

/** A new unit was not repaired, a new node has not stopped, and a new part does not interrupt its instance. */
function omitFalseEvents(context: ManagerContext, next: Catalog): void {
  const { facts } = context.state
  for (const dn of next.units.keys()) if (!facts.has(dn)) facts.set(dn, { state: 'enabled', since: undefined })
  for (const dn of next.nodes.keys()) if (!facts.has(dn)) facts.set(dn, { state: 'absent', since: undefined })
  for (const { dn, instance } of context.catalog.instances.values()) {
    const hasGrown = (next.instances.get(dn)?.instance.parts.length ?? 0) > instance.parts.length
    if (hasGrown && context.isActive(dn)) facts.delete(dn)
  }
}
