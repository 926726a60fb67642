// Decides whether work may start: in every other unit it is stopped, or that unit's node is fenced, confirmed down, or
// past the lease that its guard enforces. node-agents.ts applies those three events. In: the context, and the part that
// would start. Out: the decision.

import type { ManagerContext } from './context.js'
import {
  copyEvidence,
  isBeingResolved,
  isCopy,
  isLastingCopy,
  NOT_PROBED,
  observedStateOf,
} from './copies/run-state.js'
import { lostRival, needsConfirmation } from './fencing.js'
import type { CatalogComponent, CatalogUnit } from './model/catalog.js'
import type { PartState } from './state.js'

export function mayStart(context: ManagerContext, part: PartState): boolean {
  const { unit, instance } = part
  const others = context.partsOf({ instance }).filter(other => other.unit !== unit)
  // rule: one-active-unit
  if (others.some(other => other.mayBeActive && !context.isPlannedActive(instance, other.unit))) return false
  // rule: doubt-blocks-activation
  if (lostRivalOf(context, part) !== undefined) return false
  return !context.copies.blocks(part)
}

function lostRivalOf(context: ManagerContext, { unit, instance }: PartState): string | undefined {
  const { group } = context.groupOf(unit)
  // rule: gate-spares-last-unit
  const isTakeover = group.redundancy !== 'nwayactive' && context.state.instances.get(instance)!.lastUnit !== unit
  return isTakeover ? lostRival(context, context.groupOf(unit)) : undefined
}

export interface StartBlocker {
  readonly reason: string
  /** A node has yet to report whether it blocks the start. */
  readonly isPending?: true
}

/** The blocker of the start after the units `from` have stopped, and agents have stopped the copies that they can. */
export function blockerAfterStop(
  context: ManagerContext,
  part: PartState,
  from: readonly string[],
): StartBlocker | undefined {
  // The target counts too: a start beside its copy would depend on the commands that have just failed.
  const all = [context.catalog.components.get(part.component)!, ...rivalsOf(context, part)]
  const others = all.filter(each => !from.includes(each.unitDn))
  const unitOf = ({ unitDn }: CatalogComponent) => context.catalog.units.get(unitDn)!.unit
  const copy = others.find(each => isLastingCopy(context, each))
  if (copy !== undefined) {
    const { node, name } = unitOf(copy)
    const evidence = copyEvidence(context.copies.of(copy)!)
    return { reason: `node ${node} may have a copy: ${evidence} (corosync-amf explain ${name})` }
  }
  const lost = part.mayBeActive ? undefined : lostRivalOf(context, part)
  if (lost !== undefined && needsConfirmation(context, lost)) {
    const { name } = context.catalog.nodes.get(lost)!
    return { reason: `node ${name} may be active on the other side of a partition (corosync-amf explain ${name})` }
  }
  // rule: move-awaits-probes
  const busy = others.find(each => isBeingResolved(context, each))
  const fitness = busy && context.state.units.get(busy.unitDn)!.fitness
  if (fitness?.lacksModel) return { reason: `node ${unitOf(busy!).node} cannot probe for a copy: ${fitness.problem}` }
  return busy && { reason: `node ${unitOf(busy).node} is still probing for a copy, or stopping one`, isPending: true }
}

/** The condition on copies from feature level 6 on. */
export function isFreeOfCopies(context: ManagerContext, part: PartState): boolean {
  // "Unknown" allows a start on its own node, but a copy that runs there must stop first.
  // rule: gate-own-copy-stops-first
  if (context.copies.of(context.catalog.components.get(part.component)!)?.state === 'running') return false
  return rivalsOf(context, part).every(each => observedStateOf(context, each).state === 'stopped')
}

/** An order may wait on its node, so the agent asks again. Returns a copy that has been reported meanwhile. */
export function copyAgainst(context: ManagerContext, component: string): string | undefined {
  const parts = context.partsOf({ component }).filter(part => part.mayBeActive)
  return parts
    .flatMap(part => rivalsOf(context, part))
    .find(each => {
      const observed = observedStateOf(context, each)
      return isCopy(observed) && observed !== NOT_PROBED
    })?.dn
}

/** The components of other units that must be stopped. */
function rivalsOf(context: ManagerContext, part: PartState): readonly CatalogComponent[] {
  const { group, units } = context.groupOf(part.unit)
  // A copy of a component that already runs in this unit does not keep another component from restarting.
  // rule: gate-spares-running-components
  const running = context
    .partsOf({ unit: part.unit, instance: part.instance })
    .filter(each => each !== part && each.mayBeActive)
    .map(each => context.catalog.components.get(each.component)!.component.name)
  return units
    .flatMap(({ dn, components }) => (dn === part.unit ? [] : components))
    .filter(({ component }) => group.redundancy !== 'nwayactive' || component.address !== undefined)
    .filter(({ component }) => !running.includes(component.name))
}

/** True if a start in the group waits for a copy or a probe. With `unit`, only its copies count. */
export function awaitsCopy(context: ManagerContext, groupDn: string, unit?: CatalogUnit): boolean {
  const isBlocked = (part: PartState): boolean =>
    unit === undefined
      ? context.copies.blocks(part)
      : rivalsOf(context, part).some(each => each.unitDn === unit.dn && isCopy(context.copies.of(each)))
  const isDown = ({ mayBeActive, component }: PartState): boolean =>
    !mayBeActive || context.state.components.get(component)!.isStartDue === true
  return context.catalog.groups
    .get(groupDn)!
    .instances.flatMap(({ dn }) => context.partsOf({ instance: dn }))
    .some(part => isDown(part) && context.isPlannedActive(part.instance, part.unit) && isBlocked(part))
}
