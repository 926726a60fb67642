// Copies of a foreground program without a cleanup command, which no agent could stop. They are only reported: they are
// no observations, so no start, command or fence depends on them. In: the reports of agents. Out: the copies to show.

import { isProbed } from '../../../engine/config/amf/probe-default.js'
import type { ManagerContext } from '../context.js'
import { type CatalogComponent, type CatalogUnit, cleanupCommandName } from '../model/catalog.js'

/** True if a success of the component's monitor would now mean such a copy. */
export function mayHaveUnstoppableCopy(context: ManagerContext, each: CatalogComponent): boolean {
  const { component, unitDn } = each
  const unit = context.catalog.units.get(unitDn)!
  const isForeground = component.category === 'local' && cleanupCommandName(component) === undefined
  if (!isForeground || component.address !== undefined || !isProbed(component, unit.unit)) return false
  const { dn, group } = context.groupOf(unitDn)
  return (
    context.isIdle(each) && context.isReachable(unit) && !context.isMaintained(dn) && group.redundancy !== 'nwayactive'
  )
}

export function unstoppableCopiesOf(context: ManagerContext, { components }: CatalogUnit): readonly CatalogComponent[] {
  return components.filter(each => context.component(each).hasUnstoppableCopy && mayHaveUnstoppableCopy(context, each))
}

/** The components of the node for which its report differs from the state. */
export function changedFindings(
  context: ManagerContext,
  nodeDn: string,
  found: readonly string[] | undefined,
): readonly CatalogComponent[] {
  if (found === undefined || !context.has('copyWarnings')) return []
  return context
    .componentsOn(nodeDn)
    .filter(each => found.includes(each.dn) !== (context.component(each).hasUnstoppableCopy === true))
}

export function noteFindings(context: ManagerContext, nodeDn: string, found: readonly string[] | undefined): void {
  for (const each of changedFindings(context, nodeDn, found)) {
    if (found!.includes(each.dn)) context.component(each).hasUnstoppableCopy = true
    else delete context.component(each).hasUnstoppableCopy
  }
}
