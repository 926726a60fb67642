// The availability manager's figures for the metrics. In: the local replica, after each change. Out: plain data. The
// counters start with this process.

import { unfencedNodes } from '../../../engine/config/amf/fencing-declaration.js'
import type { AvailabilityReading } from '../../../runtime/observe/availability-reading.js'
import { planAssignments } from '../../manager/assignment.js'
import type { ManagerContext } from '../../manager/context.js'
import { possibleCopiesOf } from '../../manager/copies/run-state.js'
import { unstoppableCopiesOf } from '../../manager/copies/unstoppable.js'
import { nameInDn, unitsWith } from '../../manager/explanations/overview.js'
import { applicationDnOf, serviceHealthOf } from '../../manager/explanations/problems.js'
import { fenceTestsOf } from '../../manager/fence-tests.js'
import { isLost } from '../../manager/fencing.js'
import { fitnessProblemOf } from '../../manager/fitness.js'
import { AmfManager } from '../../manager/manager.js'
import { type CatalogUnit, unitDnOf } from '../../manager/model/catalog.js'
import type { AmfService } from '../manager-service.js'

type ObservedService = Pick<AmfService, 'manager' | 'isActive' | 'listen'> & {
  readonly replica: { readonly violations: { readonly count: number } }
}

/** Returns a function that reads the figures. Its result is undefined while there is no model. */
export function followReadings(service: ObservedService): () => AvailabilityReading | undefined {
  /** The failures of each group, and the fences of each node. */
  const counts = new Map<string, number>()
  let last: number | undefined
  const changed = (): void => {
    const { state, catalog } = service.manager
    if (state === undefined) return
    const newest = state.events.at(-1)?.number ?? 0
    const seen = last ?? newest
    last = newest
    if (newest <= seen) return
    for (const { number, what, name } of state.events) {
      if (number <= seen || (what !== 'failed' && what !== 'refused' && what !== 'fenced')) continue
      const dn = what === 'fenced' ? name : catalog!.units.get(unitDnOf(name))?.groupDn
      if (dn !== undefined) counts.set(dn, (counts.get(dn) ?? 0) + 1)
    }
  }
  changed()
  service.listen({ changed, activeChanged(): void {} })
  return () => readingOf(service, counts)
}

function readingOf(service: ObservedService, counts: ReadonlyMap<string, number>): AvailabilityReading | undefined {
  const context = AmfManager.contextOf(service.manager)
  if (context === undefined) return undefined
  if (!service.isActive) return 'unknown'
  const { catalog, state } = context
  const sole = soleNodes(context)
  return {
    services: Array.from(catalog.instances.values(), instance => ({
      name: instance.instance.name,
      application: nameInDn(applicationDnOf(instance.dn)),
      ...serviceHealthOf(context, instance),
      activeOn: [...new Set(unitsWith(context, instance.dn, 'active').map(({ unit }) => unit.node))],
      onlyOn: sole.get(instance.dn),
      failures: counts.get(instance.groupDn) ?? 0,
    })),
    nodes: Array.from(catalog.nodes, ([dn, { name }]) => ({
      name,
      isUp: state.nodes.get(dn)!.owner !== undefined,
      isLost: isLost(context, dn),
      failedCleanups: context.componentsOn(dn).filter(each => context.component(each).presence === 'termination_failed')
        .length,
      copies: context.unitsOn(dn).filter(unit => hasCopy(context, unit)).length,
      fences: counts.get(dn) ?? 0,
    })),
    violations: service.replica.violations.count,
    ...(unfencedNodes(state.model).length > 0 && { lacksFencing: true as const }),
    fenceTests: fenceTestsOf(context).map(({ node, from, problem }) => ({ node, from, isOk: problem === undefined })),
  }
}

/** By the distinguished name of each instance, the node without which it would be active nowhere. */
function soleNodes(context: ManagerContext): ReadonlyMap<string, number | undefined> {
  const sole = new Map<string, number | undefined>()
  // In maintenance mode, nothing takes over.
  const isAble = (unit: CatalogUnit): boolean =>
    !context.isHeld(unit) &&
    context.isFit(unit) &&
    context.adminOf(...unit.around) === 'unlocked' &&
    fitnessProblemOf(context, unit) === undefined
  for (const { dn, group, units, instances } of context.catalog.groups.values()) {
    const plan = context.state.plans.get(dn) ?? []
    const running = instances.filter(instance => unitsWith(context, instance.dn, 'active').length > 0)
    const models = running.map(({ instance }) => instance)
    for (const unit of new Map(units.map(each => [each.nodeDn, each])).values()) {
      const isElsewhere = ({ nodeDn }: CatalogUnit): boolean => nodeDn !== unit.nodeDn
      const leaving = running.filter(instance => !unitsWith(context, instance.dn, 'active').some(isElsewhere))
      if (leaving.length === 0) continue
      const others = new Set(units.filter(each => isElsewhere(each) && isAble(each)).map(each => each.unit.name))
      const next = planAssignments(group, models, others, plan)
      const placed = new Set(next.flatMap(({ instance, role }) => (role === 'active' ? instance : [])))
      for (const each of leaving)
        if (!placed.has(each.instance.name)) sole.set(each.dn, context.node(unit).owner?.nodeId)
    }
  }
  return sole
}

function hasCopy(context: ManagerContext, unit: CatalogUnit): boolean {
  const copies = [...possibleCopiesOf(context, unit.components), ...unstoppableCopiesOf(context, unit)]
  return copies.length > 0 || context.copies.hasForeignAddress(unit)
}
