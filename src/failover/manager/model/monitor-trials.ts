// A single run of a changed monitor on a running component, by which `load` finds a typo before it stops the service.
// In: the next model, requests and the agents' results. Out: the trial of each component. No decision depends on it.

import { isDeepStrictEqual } from 'node:util'
import type { PeriodicMonitor } from '../../../engine/config/amf/model.js'
import type { ManagerContext } from '../context.js'
import { asReplicated } from '../plain-text.js'
import { type AmfOwner, isSameOwner, type TrialResult } from '../state.js'
import type { Catalog, CatalogComponent } from './catalog.js'

export interface TrialRequest {
  readonly component: string
  /** Chosen by the caller, who must not take the result of another load. */
  readonly id: string
  readonly monitor: PeriodicMonitor
}

export interface TrialReport extends Pick<TrialRequest, 'component' | 'id'> {
  readonly result: TrialResult
}

/** True if the next model gives the component a monitor whose result may differ. */
export function hasOtherMonitor({ dn, component }: CatalogComponent, next: Catalog): boolean {
  const monitor = next.components.get(dn)?.component.monitor
  if (monitor === undefined || component.monitor === undefined || component.address !== undefined) return false
  const commandOf = (each: PeriodicMonitor): object => asReplicated({ ...each, intervalMs: 0 })
  return !isDeepStrictEqual(commandOf(monitor), commandOf(component.monitor))
}

/** True if the component runs under an agent, and no stop is ordered. */
export function mayTryMonitor(context: ManagerContext, each: CatalogComponent): boolean {
  const { presence, order } = context.component(each)
  return (
    presence === 'instantiated' && order === undefined && context.isReachable(context.catalog.units.get(each.unitDn)!)
  )
}

/** Replaces the component's earlier trial. Returns the reason if the request is refused. */
export function requestTrial(context: ManagerContext, { component, id, monitor }: TrialRequest): string | undefined {
  const each = context.catalog.components.get(component)
  if (each === undefined || !mayTryMonitor(context, each)) return 'the component is not running'
  context.component(each).trial = { id, monitor }
  return undefined
}

/** Returns the reason if the report is refused. */
export function noteTrial(
  context: ManagerContext,
  { component, id, result }: TrialReport,
  owner: AmfOwner,
): string | undefined {
  const each = context.catalog.components.get(component)
  if (each === undefined || context.component(each).trial?.id !== id) return 'the report is out of date'
  if (!isSameOwner(owner, context.node(context.catalog.units.get(each.unitDn)!).owner))
    return "this process is not the agent of the component's node"
  context.component(each).trial = { id, result }
  return undefined
}
