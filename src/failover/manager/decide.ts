// Makes the manager's decisions under one model, until the state no longer changes. In: the context after an event.
// Out: orders and timers in its state.

import { Administration } from './administration.js'
import type { ManagerContext } from './context.js'
import { Handover } from './handover.js'
import { Lifecycle } from './lifecycle.js'
import { Maintenance } from './maintenance.js'
import { reviewProgramTrial } from './model/program-trials.js'
import { ErrorHandling } from './recovery.js'

export const STARTUP = 'startup'
/** The limit on decision rounds per event, which is far more than any event needs. */
const ROUNDS_MAX = 10_000

export function lifecycleOf(context: ManagerContext): Lifecycle {
  return new Lifecycle(context, nodeDn => new ErrorHandling(context).giveUpNode(nodeDn))
}

export function decide(context: ManagerContext): void {
  const lifecycle = lifecycleOf(context)
  const handover = new Handover(context)
  const administration = new Administration(context)
  context.copies.beforeDecisions()
  for (let round = 0; round < ROUNDS_MAX; round++) {
    context.isChanged = false
    new Maintenance(context).step()
    lifecycle.step()
    if (!context.state.isStarted && isSettled(context)) {
      context.stopTimer(STARTUP)
      context.state.isStarted = true
    }
    if (context.state.isStarted) {
      for (const group of context.catalog.groups.values()) handover.step(group, lifecycle.wantedUnits(group.dn))
    }
    administration.finishShutdowns()
    reviewProgramTrial(context)
    if (!context.isChanged) return
  }
  throw new Error('the decisions of the availability manager do not converge')
}

/** True if every component that should run is running or has failed to start. */
function isSettled({ catalog, state }: ManagerContext): boolean {
  if (![...state.nodes.values()].every(node => node.owner !== undefined)) return false
  return [...catalog.components.values()].every(component => {
    const { presence, order } = state.components.get(component.dn)!
    // Proxied components start only after their proxy has received its first work.
    const isLater = !component.isPreinstantiable || component.component.category === 'proxied'
    return order === undefined && (presence !== 'uninstantiated' || isLater)
  })
}
