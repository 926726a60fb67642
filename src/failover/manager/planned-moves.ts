// Keeps a swap, a restart or a failback from stopping work that could not start again. In: the context, and the move.
// Out: the reason to refuse it. The move is tried on a clone of the state, and start-gate.ts judges its starts.

import type { ManagerContext } from './context.js'
import { decide } from './decide.js'
import { fitnessProblemOf, holdsAddresses } from './fitness.js'
import { groupsOf } from './progress.js'
import { blockerAfterStop, type StartBlocker } from './start-gate.js'

export function moveRefusal(
  context: ManagerContext,
  move: (trial: ManagerContext) => unknown,
): StartBlocker | undefined {
  if (!context.has('runStates')) return undefined
  const trial = context.withState(context.catalog, structuredClone(context.state))
  move(trial)
  decide(trial)
  const activeUnits = (instance: string): readonly string[] =>
    context.partsOf({ instance }).flatMap(each => (each.mayBeActive ? each.unit : []))
  const planned = [...trial.state.parts.values()].filter(
    ({ instance, unit }) => activeUnits(instance).length > 0 && trial.isPlannedActive(instance, unit),
  )
  const moved = planned.filter(({ instance, unit, component }) => {
    const restartsIn = ({ state }: ManagerContext): boolean =>
      state.components.get(component)!.presence === 'restarting'
    return !context.isPlannedActive(instance, unit) || (restartsIn(trial) && !restartsIn(context))
  })
  const needsMoved = (instance: string): boolean =>
    context.catalog.instances
      .get(instance)!
      .needed.some(({ dn }) => moved.some(part => part.instance === dn) || needsMoved(dn))
  // An instance is suspended while one that it depends on is not active.
  for (const part of [...moved, ...planned.filter(({ instance }) => needsMoved(instance))]) {
    const blocker = blockerAfterStop(trial, part, activeUnits(part.instance))
    if (blocker === undefined) continue
    if (blocker.isPending) return { ...blocker, reason: `nothing was stopped, because ${blocker.reason}. Try again` }
    const subject = moved.includes(part) ? 'it' : `the dependent ${part.instance}`
    return { reason: `${subject} could not start again, because ${blocker.reason}` }
  }
  return undefined
}

/** Replicas of version 0.2.0 make this check too, so it does not depend on the feature level. */
export function addressRefusal(context: ManagerContext, dn: string): string | undefined {
  const one = context.catalog.components.get(dn)?.component
  if (one && one.address === undefined) return undefined
  const taken = groupsOf(context.catalog, dn)
    .filter(({ units }) => units.some(unit => holdsAddresses(context, unit)))
    .flatMap(({ units }) => units)
    .find(unit => context.copies.hasForeignAddress(unit))
  return (
    taken &&
    `it could not start again, because of node ${taken.unit.node}: ${fitnessProblemOf(context, taken) ?? 'it may still have the address'}`
  )
}
