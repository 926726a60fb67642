// The state of each pair of node and component: stopped, running or unknown. In: the manager's own orders, and the
// evidence that agents have reported. Out: the state with its evidence.

import { EVIDENCE_SENTENCES } from '../../../base/wire/released-sentences.js'
import { builtInMonitor } from '../../../engine/config/amf/component-types.js'
import type { Component } from '../../../engine/config/amf/model.js'
import type { ManagerContext } from '../context.js'
import { mayHaveDecided } from '../fencing.js'
import type { CatalogComponent } from '../model/catalog.js'
import type { CleanupDoubt, Observation } from '../state.js'

export const FOREIGN_ADDRESS: Observation = { state: 'running', evidence: 'the host has the address' }
export const FAILED_CLEANUP: Observation = { state: 'unknown', evidence: 'its cleanup has failed', stop: 'stuck' }
export const REPORTED_COPY: Observation = {
  state: 'unknown',
  evidence: EVIDENCE_SENTENCES.reported_copy,
  code: 'reported_copy',
}
export const NEVER_STARTED: Observation = { state: 'stopped', evidence: 'no start or copy is known' }
const LOST: Observation = { state: 'unknown', evidence: 'the node is lost' }
export const NOT_PROBED: Observation = { state: 'unknown', evidence: 'the node must probe it, and stop any copy' }
export const ESCAPED =
  'its monitor succeeds although its tracked processes have exited, so their absence is no evidence of a stop'

/** False if a stopped code or a resource agent supplies the evidence of a stop. */
export function reliesOnTracking(component: Component): boolean {
  return component.monitorStoppedCodes === undefined && builtInMonitor(component) === undefined
}

export function isCopy(observation: Observation | undefined): boolean {
  return observation !== undefined && observation.state !== 'stopped'
}

/** True if the commands of the component work, but cannot tell a stopped workload from an unhealthy one. */
export function isAmbiguous(doubt: CleanupDoubt | undefined): boolean {
  return doubt === 'inconclusive' || doubt === 'never_up'
}

/** The evidence for a copy, as a clause. */
export function copyEvidence({ evidence, stop }: Observation): string {
  return stop === 'failed' ? `${evidence}, and its stop has failed` : evidence
}

/**
 * True for a copy that no pending step is expected to end. A monitor that succeeds may only be reaching the active
 * node, and its agent stops a real copy once no node is active. A report without the monitor's result counts alike.
 */
export function isLastingCopy(context: ManagerContext, each: CatalogComponent): boolean {
  const known = context.copies.of(each) ?? NEVER_STARTED
  if (!isCopy(known)) return false
  if (each.component.address || context.copies.isInDoubt(context.catalog.units.get(each.unitDn)!)) return true
  // rule: move-needs-working-stop
  if (known.stop === 'failed') return true
  return known.state === 'unknown' && !known.isProbeDue && known.code !== 'reported_copy'
}

/** True while its node probes it, or stops a copy without waiting for the active node to stop. */
export function isBeingResolved(context: ManagerContext, each: CatalogComponent): boolean {
  const observed = observedStateOf(context, each)
  if (observed === NOT_PROBED || observed.isProbeDue) return true
  return isCopy(observed) && builtInMonitor(each.component) !== undefined
}

/** The state of a component, apart from what the manager has started. */
export function observedStateOf(context: ManagerContext, component: CatalogComponent): Observation {
  const observation = context.copies.of(component) ?? NEVER_STARTED
  // rule: gate-copy-is-not-stopped
  if (isCopy(observation)) return observation
  // rule: gate-awaits-probe
  if (observation.isProbeDue) return NOT_PROBED
  const unit = context.catalog.units.get(component.unitDn)!
  const isUnchecked = context.isReachable(unit) && context.unit(unit).fitness === undefined
  // rule: gate-awaits-address-check
  if (component.component.address !== undefined && isUnchecked) return NOT_PROBED
  return { state: 'stopped', evidence: observation.evidence }
}

export function runStateOf(context: ManagerContext, component: CatalogComponent): Observation {
  const unit = context.catalog.units.get(component.unitDn)!
  if (context.isHeld(unit)) return { state: 'unknown', evidence: 'it is in maintenance mode' }
  if (context.isIdle(component) && mayHaveDecided(context, unit)) return LOST
  if (context.isIdle(component)) return observedStateOf(context, component)
  const { presence, order, tracking } = context.component(component)
  if (presence === 'termination_failed') return FAILED_CLEANUP
  if (!context.isReachable(unit)) return LOST
  if (presence === 'instantiated' && order === undefined) {
    const isEscaped = tracking === 'escaped' && reliesOnTracking(component.component)
    return { state: 'running', evidence: isEscaped ? ESCAPED : 'its start has succeeded' }
  }
  return {
    state: 'unknown',
    evidence: `it is ${(order?.kind ?? 'instantiate') === 'instantiate' ? 'starting' : 'stopping'}`,
  }
}

/** The copies of a unit that need attention, apart from foreign addresses and failed cleanups, which have their own. */
export function possibleCopiesOf(
  context: ManagerContext,
  components: readonly CatalogComponent[],
): readonly CatalogComponent[] {
  return components.filter(each => {
    const isUnfit = each.component.address && context.isReachable(context.catalog.units.get(each.unitDn)!)
    return !isUnfit && context.isIdle(each) && isCopy(context.copies.of(each))
  })
}
