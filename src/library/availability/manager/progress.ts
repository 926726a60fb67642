// Checks whether all decided actions have completed. In: the manager's state, a distinguished name. Out: the result for
// the service groups that the name refers to.

import { Catalog, type CatalogGroup } from './catalog.js'
import { ManagerContext } from './context.js'
import type { AmfState } from './state.js'

/** True if nothing in the entity's service groups is starting, stopping or being handed over. */
export function isAmfSettled(state: AmfState, dn: string): boolean {
  const context = new ManagerContext(new Catalog(state.model), state)
  return [...context.catalog.groups.values()].every(
    group => !isAbout(context.catalog, group, dn) || isAtRest(context, group),
  )
}

function isAbout({ instances, clusterDn }: Catalog, group: CatalogGroup, dn: string): boolean {
  const isAround = dn === clusterDn || dn === group.dn || group.dn.endsWith(`,${dn}`)
  if (isAround || instances.get(dn)?.groupDn === group.dn) return true
  return dn.endsWith(`,${group.dn}`) || group.units.some(({ nodeDn }) => nodeDn === dn)
}

function isAtRest(context: ManagerContext, { dn, units, instances }: CatalogGroup): boolean {
  const components = units.filter(unit => context.isReachable(unit)).flatMap(unit => unit.components)
  const isBusy = components.some(component => {
    const { order, isDelayed } = context.component(component)
    return order !== undefined || isDelayed
  })
  if (isBusy) return false
  const plan = context.state.plans.get(dn) ?? []
  return instances.every(({ dn: instance, instance: { name } }) => {
    const parts = context.partsOf({ instance })
    const roles = new Map(
      plan.filter(each => each.instance === name).map(({ unit, role }) => [`safSu=${unit},${dn}`, role]),
    )
    return parts.every(({ unit, state, order }) => order === undefined && state === (roles.get(unit) ?? 'none'))
  })
}
