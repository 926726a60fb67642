// Components of which a node may have a copy that it cannot stop (agent/components/). In: the reports of agents.
// Out: the copies that prevent a start.

import type { ManagerContext } from './context.js'
import type { CatalogComponent, CatalogUnit } from './model/catalog.js'
import { type AmfOwner, isSameOwner } from './state.js'

export const COPY_REMEDY =
  'Stop the copy by hand. If there is none, make the stop command succeed when nothing runs, or load a monitor that checks only its own host'

export function notePossibleCopies({ state }: ManagerContext, owner: AmfOwner, copies: readonly string[] = []): void {
  for (const node of state.nodes.values()) {
    if (!isSameOwner(owner, node.owner)) continue
    if (copies.length > 0) node.copies = copies
    else delete node.copies
  }
}

export function possibleCopiesOf(context: ManagerContext, unit: CatalogUnit): readonly CatalogComponent[] {
  const { copies } = context.node(unit)
  return copies === undefined ? [] : unit.components.filter(({ dn }) => copies.includes(dn))
}

export function unprobedOf(context: ManagerContext, unit: CatalogUnit): readonly CatalogComponent[] {
  return unit.components.filter(({ dn }) => context.node(unit).unprobed?.includes(dn))
}

export function lingeringOf(context: ManagerContext, unit: CatalogUnit): readonly CatalogComponent[] {
  return unit.components.filter(({ dn }) => context.node(unit).lingering?.includes(dn))
}

/** True if the unit is planned to be active, and must wait because another node may have a copy. */
export function awaitsPossibleCopy(context: ManagerContext, own: CatalogUnit): boolean {
  const { group, units } = context.catalog.groups.get(own.groupDn)!
  // A monitor that also succeeds here after a stop may always succeed.
  const isEvidence = ({ component }: CatalogComponent): boolean =>
    lingeringOf(context, own).every(each => each.component.name !== component.name)
  const copies = units
    .filter(({ nodeDn }) => nodeDn !== own.nodeDn)
    .flatMap(unit => [
      ...possibleCopiesOf(context, unit),
      ...unprobedOf(context, unit),
      ...lingeringOf(context, unit).filter(isEvidence),
    ])
  if (copies.length === 0 || group.redundancy === 'nwayactive') return false
  const plan = context.state.plans.get(own.groupDn) ?? []
  if (!plan.some(({ unit, role }) => unit === own.unit.name && role === 'active')) return false
  // A remote monitor of a component that is active here keeps succeeding while another component restarts.
  const active = context.partsOf({ unit: own.dn }).filter(({ mayBeActive }) => mayBeActive)
  return copies.some(({ component }) => active.every(part => part.component !== `safComp=${component.name},${own.dn}`))
}
