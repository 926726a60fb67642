// Checks whether all decided actions have completed. In: the manager's state, a distinguished name. Out: the result for
// the service groups that the name refers to.

import { ManagerContext } from './context.js'
import { possibleCopiesOf } from './copies/run-state.js'
import { awaitsFitness } from './fitness.js'
import { Catalog, type CatalogGroup, type CatalogUnit } from './model/catalog.js'
import { awaitsCopy } from './start-gate.js'
import type { AmfState } from './state.js'

/** True if nothing in the entity's service groups is starting, stopping or being handed over. */
export function isAmfSettled(state: AmfState, dn: string): boolean {
  const context = new ManagerContext(new Catalog(state.model), state)
  return groupsOf(context.catalog, dn).every(group => isAtRest(context, group))
}

/** True if the end of maintenance mode for the entity waits for a node that has no agent. */
export function awaitsAbsentNode({ model, maintenance, nodes }: AmfState, dn: string): boolean {
  return groupsOf(new Catalog(model), dn).some(group => {
    const mode = maintenance?.get(group.dn)
    return mode?.phase === 'ending' && mode.waiting.some(node => nodes.get(node)!.owner === undefined)
  })
}

/** The service groups that the entity contains, belongs to or hosts. */
export function groupsOf(catalog: Catalog, dn: string): readonly CatalogGroup[] {
  return [...catalog.groups.values()].filter(group => isAbout(catalog, group, dn))
}

/** True if a node with an agent still has something to do for one of these groups. Lost nodes do not count. */
export function hasOrders(state: AmfState, groups: ReadonlySet<string>): boolean {
  const context = new ManagerContext(new Catalog(state.model), state)
  const units = [...context.catalog.units.values()].filter(({ groupDn }) => groups.has(groupDn))
  if (units.some(unit => awaitsCopy(context, unit.groupDn) && mayClearCopy(context, unit))) return true
  return units.some(unit => isBusy(context, unit) || (context.isFit(unit) && awaitsFitness(context, unit)))
}

function mayClearCopy(context: ManagerContext, unit: CatalogUnit): boolean {
  const isProbing =
    !context.unit(unit).fitness?.lacksModel && unit.components.some(each => context.copies.of(each)?.isProbeDue)
  return isProbing || possibleCopiesOf(context, unit.components).length > 0
}

function isBusy(context: ManagerContext, unit: CatalogUnit): boolean {
  if (!context.isReachable(unit)) return false
  const components = unit.components.map(component => context.component(component))
  const hasOrder = [...components, ...context.partsOf({ unit: unit.dn })].some(({ order }) => order !== undefined)
  return hasOrder || components.some(({ isDelayed }) => isDelayed)
}

function isAbout({ instances, clusterDn }: Catalog, group: CatalogGroup, dn: string): boolean {
  const isAround = dn === clusterDn || dn === group.dn || group.dn.endsWith(`,${dn}`)
  if (isAround || instances.get(dn)?.groupDn === group.dn) return true
  return dn.endsWith(`,${group.dn}`) || group.units.some(({ nodeDn }) => nodeDn === dn)
}

function isAtRest(context: ManagerContext, { dn, units, instances }: CatalogGroup): boolean {
  if (context.isMaintained(dn)) return context.state.maintenance!.get(dn)!.phase === 'on'
  if (units.some(unit => isBusy(context, unit))) return false
  const plan = context.state.plans.get(dn) ?? []
  return instances.every(({ dn: instance, instance: { name } }) => {
    const parts = context.partsOf({ instance })
    const roles = new Map(
      plan.filter(each => each.instance === name).map(({ unit, role }) => [`safSu=${unit},${dn}`, role]),
    )
    return parts.every(({ unit, state, order }) => order === undefined && state === (roles.get(unit) ?? 'none'))
  })
}
