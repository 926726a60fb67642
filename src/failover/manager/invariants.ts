// The invariants of the availability manager. They read the state alone, and none of the code that decides. In: the
// context after a decision. Out: the components that must not start, each with the violation as text.

import type { ManagerContext } from './context.js'

export function startViolations(context: ManagerContext): ReadonlyMap<string, string> {
  const violations = new Map<string, string>()
  for (const { dn, groupDn } of context.catalog.instances.values()) {
    const parts = context.partsOf({ instance: dn })
    const active = parts.filter(part => part.mayBeActive || part.state === 'active' || part.order?.to === 'active')
    const units = new Set(active.map(({ unit }) => unit))
    if (units.size > 1 && context.catalog.groups.get(groupDn)!.group.redundancy !== 'nwayactive')
      for (const { component } of active)
        violations.set(component, `${[...units].sort().join(' and ')} are active for ${dn}`)
    for (const { component, mayBeActive } of active)
      if (!mayBeActive) violations.set(component, `${component} has active work of ${dn}, but counts as stopped`)
  }
  for (const component of context.catalog.components.values()) {
    if (component.isPreinstantiable || context.component(component).order?.kind !== 'instantiate') continue
    const { dn } = component
    if (!context.partsOf({ component: dn }).some(({ mayBeActive }) => mayBeActive))
      violations.set(dn, `${dn} is ordered to start without active work`)
  }
  return violations
}
