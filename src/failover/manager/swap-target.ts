// Moves a service instance to a chosen unit, from feature level 5 on. In: the instance, and a unit or its node. Out: a
// new plan for the group, or a refusal before anything stops.

import { type PlannedAssignment, planAssignments } from './assignment.js'
import type { ManagerContext } from './context.js'
import { readinessOf } from './explanations/overview.js'
import { doubtfulUnit } from './fencing.js'
import { awaitsFitness } from './fitness.js'
import type { Lifecycle } from './lifecycle.js'
import type { AmfAnswer } from './manager.js'
import type { CatalogUnit } from './model/catalog.js'

/** `target`: the name or the distinguished name of a unit or a node. */
export function swapTo(context: ManagerContext, lifecycle: Lifecycle, dn: string, target: string): AmfAnswer {
  const known = context.catalog.instances.get(dn)
  if (known === undefined) return refused(`there is no ${dn}`)
  const group = context.catalog.groups.get(known.groupDn)!
  const named = group.units.filter(each => isNamedBy(each, target))
  if (named.length !== 1) {
    const units = group.units.map(({ unit }) => `${unit.name} on ${unit.node}`)
    return refused(`'${target}' must name one of its units or their nodes: ${units.join(', ')}`)
  }
  const to = named[0]!.unit.name
  const activeIn = (plan: readonly PlannedAssignment[]): readonly string[] =>
    plan.filter(({ instance, role }) => instance === known.instance.name && role === 'active').map(({ unit }) => unit)
  const plan = context.state.plans.get(group.dn) ?? []
  if (activeIn(plan).includes(to)) return { ...refused('already in the requested state'), refusal: 'no_op' }
  const [from, another] = activeIn(plan)
  if (from === undefined || another !== undefined) return refused('it must have exactly one active unit')
  const isReady = (unit: CatalogUnit): boolean => readinessOf(context, unit) === 'in_service'
  const ready = new Set([...lifecycle.wantedUnits(group.dn)].filter(isReady).map(({ unit }) => unit.name))
  if (!ready.has(to) || awaitsFitness(context, named[0]!))
    return refused(`${to} is not ready to take over (corosync-amf explain ${to})`)
  const doubtful = doubtfulUnit(context, group)?.unit.name
  if (doubtful !== undefined) return refused(`${doubtful} may be active (corosync-amf explain ${doubtful})`)
  // In the N-way models, roles belong to single instances. In the others, they belong to whole units.
  const isMoved = ({ instance }: PlannedAssignment): boolean =>
    !group.group.redundancy.startsWith('nway') || instance === known.instance.name
  if (plan.some(each => isMoved(each) && each.unit === to && each.role === 'active'))
    return refused(`${to} is active for another instance`)
  const exchanged = (unit: string): string => (unit === from ? to : unit === to ? from : unit)
  const wanted = plan.map(each => (isMoved(each) ? { ...each, unit: exchanged(each.unit) } : each))
  const instances = group.instances
    .map(({ instance }) => instance)
    .filter(({ name }) => plan.some(each => each.instance === name))
  const next = planAssignments(group.group, instances, ready, wanted)
  const isPlanned = ({ instance, unit, role }: PlannedAssignment): boolean =>
    role !== 'active' || next.some(each => each.instance === instance && each.unit === unit && each.role === role)
  if (!wanted.every(isPlanned)) return refused(`${to} has no capacity for it`)
  context.state.plans.set(group.dn, next)
  return { isDone: true }
}

export function isNamedBy({ dn, nodeDn, unit }: CatalogUnit, target: string): boolean {
  return [dn, unit.name, nodeDn, unit.node].includes(target)
}

function refused(reason: string): AmfAnswer {
  return { isDone: false, reason, refusal: 'bad_operation' }
}
