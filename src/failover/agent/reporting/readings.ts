// The availability manager's figures for the metrics. In: the local replica, after each change. Out: plain data. The
// counters start with this process.

import { unfencedNodes } from '../../../engine/config/amf/fencing-declaration.js'
import type { AvailabilityReading } from '../../../runtime/observe/availability-reading.js'
import type { ManagerContext } from '../../manager/context.js'
import { possibleCopiesOf } from '../../manager/copies/run-state.js'
import { unstoppableCopiesOf } from '../../manager/copies/unstoppable.js'
import { nameInDn, unitsWith } from '../../manager/explanations/overview.js'
import { applicationDnOf, serviceHealthOf } from '../../manager/explanations/problems.js'
import { fenceTestsOf } from '../../manager/fence-tests.js'
import { isLost } from '../../manager/fencing.js'
import { fitnessProblemOf } from '../../manager/fitness.js'
import { AmfManager } from '../../manager/manager.js'
import { type CatalogInstance, type CatalogUnit, unitDnOf } from '../../manager/model/catalog.js'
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
  return {
    services: Array.from(catalog.instances.values(), instance => ({
      name: instance.instance.name,
      application: nameInDn(applicationDnOf(instance.dn)),
      ...serviceHealthOf(context, instance),
      activeOn: [...new Set(unitsWith(context, instance.dn, 'active').map(({ unit }) => unit.node))],
      onlyOn: soleNodeOf(context, instance),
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

/** In maintenance mode, nothing takes over. */
function soleNodeOf(context: ManagerContext, { dn, groupDn }: CatalogInstance): number | undefined {
  const active = unitsWith(context, dn, 'active')
  const isSpare = (unit: CatalogUnit): boolean =>
    !context.isHeld(unit) &&
    context.isFit(unit) &&
    context.adminOf(...unit.around) === 'unlocked' &&
    fitnessProblemOf(context, unit) === undefined
  const able = [...active, ...context.catalog.groups.get(groupDn)!.units.filter(isSpare)]
  const [first] = active
  return first && able.every(({ nodeDn }) => nodeDn === first.nodeDn) ? context.node(first).owner?.nodeId : undefined
}

function hasCopy(context: ManagerContext, unit: CatalogUnit): boolean {
  const copies = [...possibleCopiesOf(context, unit.components), ...unstoppableCopiesOf(context, unit)]
  return copies.length > 0 || context.copies.hasForeignAddress(unit)
}
