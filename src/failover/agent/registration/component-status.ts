// Describes components to local clients. In: the manager's state. Out: the names of the model, and the status of one
// component. Changes nothing.

import type { ManagerContext } from '../../manager/context.js'
import { possibleCopiesOf } from '../../manager/copies/run-state.js'
import { readinessOf } from '../../manager/explanations/overview.js'
import type { ComponentStatus } from './component-frames.js'
import { workNameOf } from './component-work.js'

/** The distinguished names of all components and component service instances. */
export function distinguishedNamesOf({ catalog }: ManagerContext): readonly string[] {
  const works = [...catalog.instances.values()].flatMap(({ dn, instance }) =>
    instance.parts.map(({ name }) => workNameOf({ instance: dn, part: name })),
  )
  return [...catalog.components.keys(), ...works]
}

/** Returns undefined if the model has no such component. */
export function componentStatusOf(context: ManagerContext, dn: string): ComponentStatus | undefined {
  const known = context.catalog.components.get(dn)
  if (known === undefined) return undefined
  const unit = context.catalog.units.get(known.unitDn)!
  const parts = context.partsOf({ component: dn })
  const isShuttingDown = context.adminOf(...unit.around, ...parts.map(({ instance }) => instance)) === 'shutting_down'
  const isLosingWork = parts.some(part => part.state === 'active' && !context.isPlannedActive(part.instance, unit.dn))
  return {
    capability: known.component.capability,
    readiness: readinessOf(context, unit),
    operation: isShuttingDown ? 'shutdown' : isLosingWork ? 'switchover' : 'none',
    isEnabled: context.unit(unit).isEnabled,
    hasUnconfirmedStop:
      unit.components.some(each => context.component(each).presence === 'termination_failed') ||
      possibleCopiesOf(context, unit.components).length > 0,
  }
}
