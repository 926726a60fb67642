// What needs an operator's attention. The check, the metrics and the notifications share these definitions. In: the
// context. Out: the health of each service instance, and a list of problems.

import { missingFencing, unfencedNodes } from '../../../engine/config/amf/fencing-declaration.js'
import type { ManagerContext } from '../context.js'
import { possibleCopiesOf } from '../copies/run-state.js'
import { unstoppableCopiesOf } from '../copies/unstoppable.js'
import { fenceTestLines } from '../fence-tests.js'
import { fitnessProblemOf, holdsAddresses } from '../fitness.js'
import { type CatalogInstance, nodeDnOf } from '../model/catalog.js'
import { isInherited, isNewCluster } from '../model/model-origin.js'
import type { AmfState } from '../state.js'
import { explainAmf } from './explain.js'
import { nameInDn, unitsWith, wantedAssignments } from './overview.js'

export type ProblemKind =
  | 'service_down'
  | 'service_locked'
  | 'service_in_maintenance'
  | 'standby_missing'
  | 'unit_unfit'
  | 'address_conflict'
  | 'possible_copy'
  | 'disk_full'
  | 'cleanup_failed'
  | 'fence_test_failed'
  | 'fencing_missing'

const CRITICAL: readonly ProblemKind[] = ['service_down', 'cleanup_failed', 'address_conflict']

export interface Problem {
  readonly kind: ProblemKind
  /** The distinguished name of the service instance, unit or node. */
  readonly dn: string
}

/** The result of `check` of `Availability`: an overall status, and the problems of the managed services. */
export interface AvailabilityCheck {
  readonly status: 'ok' | 'warning' | 'critical'
  /** Critical problems come first. */
  readonly problems: readonly (Problem & { readonly name: string; readonly explanation: readonly string[] })[]
}

export interface ServiceHealth {
  readonly active: number
  readonly standby: number
  /** The active and standby units that the model provides for, and that the instance does not have. */
  readonly missing: number
  /** True if an administrator has stopped the service as a whole. */
  readonly isLocked: boolean
  readonly isMaintained: boolean
}

export function applicationDnOf(dn: string): string {
  return dn.slice(dn.lastIndexOf(',') + 1)
}

export function serviceHealthOf(context: ManagerContext, { dn, groupDn, instance }: CatalogInstance): ServiceHealth {
  const { group, units } = context.catalog.groups.get(groupDn)!
  const wanted = wantedAssignments(group, instance)
  const active = unitsWith(context, dn, 'active').length
  const standby = unitsWith(context, dn, 'standby').length
  const possible = Math.min(wanted.active + wanted.standby, units.length, group.inServiceUnits)
  return {
    active,
    standby,
    missing: Math.max(0, possible - active - standby),
    isLocked: context.adminOf(context.catalog.clusterDn, applicationDnOf(dn), groupDn, dn) !== 'unlocked',
    isMaintained: context.isMaintained(groupDn),
  }
}

function serviceProblem({ active, missing, isLocked, isMaintained }: ServiceHealth): ProblemKind | undefined {
  if (isLocked) return 'service_locked'
  if (active === 0) return 'service_down'
  if (isMaintained) return 'service_in_maintenance'
  return missing > 0 ? 'standby_missing' : undefined
}

/** With `instanceDn`, only the problems of that instance, of its units, and of their nodes. */
export function problemsOf(context: ManagerContext, instanceDn?: string): readonly Problem[] {
  const { catalog } = context
  const only = catalog.instances.get(instanceDn ?? '')
  const units = only ? catalog.groups.get(only.groupDn)!.units : [...catalog.units.values()]
  const problems: Problem[] = []
  for (const instance of only ? [only] : catalog.instances.values()) {
    const kind = serviceProblem(serviceHealthOf(context, instance))
    if (kind !== undefined) problems.push({ kind, dn: instance.dn })
  }
  for (const { dn, components } of units) {
    if (components.some(each => context.component(each).presence === 'termination_failed'))
      problems.push({ kind: 'cleanup_failed', dn })
  }
  for (const unit of units) {
    const copies = [...possibleCopiesOf(context, unit.components), ...unstoppableCopiesOf(context, unit)]
    if (copies.length > 0) problems.push({ kind: 'possible_copy', dn: unit.dn })
    if (fitnessProblemOf(context, unit) === undefined) continue
    const others = catalog.groups.get(unit.groupDn)!.units.filter(({ nodeDn }) => nodeDn !== unit.nodeDn)
    const isConflict = context.copies.hasForeignAddress(unit) && others.some(each => holdsAddresses(context, each))
    problems.push({ kind: isConflict ? 'address_conflict' : 'unit_unfit', dn: unit.dn })
  }
  const unfenced = unfencedNodes(context.state.model).map(nodeDnOf)
  for (const dn of only ? new Set(units.map(({ nodeDn }) => nodeDn)) : catalog.nodes.keys()) {
    if (fenceTestLines(context, dn).length > 0) problems.push({ kind: 'fence_test_failed', dn })
    if (unfenced.includes(dn)) problems.push({ kind: 'fencing_missing', dn })
  }
  for (const [dn, { owner, isDiskFull }] of context.state.nodes) {
    if (isDiskFull && owner !== undefined) problems.push({ kind: 'disk_full', dn })
  }
  return problems.sort((a, b) => Number(isCritical(b)) - Number(isCritical(a)))
}

function isCritical({ kind }: Problem): boolean {
  return CRITICAL.includes(kind)
}

/** The cause, and the command that helps. */
export function explainProblem(context: ManagerContext, { kind, dn }: Problem): readonly string[] {
  if (kind === 'disk_full') {
    return [`Free space on the state volume of node ${nameInDn(dn)}. When a majority cannot write, nothing fails over.`]
  }
  if (kind === 'fencing_missing') return missingFencingLines(context)
  return kind === 'fence_test_failed' ? fenceTestLines(context, dn) : (explainAmf(context.state, dn) ?? [])
}

/** Empty if the model in force says how each node is stopped. */
export function missingFencingLines({ state }: ManagerContext): readonly string[] {
  const missing = missingFencing(state.model)
  if (missing === undefined) return []
  return [`In the loaded configuration, ${missing}.`, takeoverWithoutChoice(state)]
}

function takeoverWithoutChoice(state: AmfState): string {
  const waits = "a takeover from such a node needs 'corosync-amf confirm-down'"
  if (state.requiresFencing || isNewCluster(state)) return `Until you load that, ${waits}.`
  return isInherited(state)
    ? 'Until you load that, takeovers continue at that risk. During an upgrade, finish that first.'
    : `Takeovers continue at that risk until the upgrade is finished. From then until you load that, ${waits}.`
}

export function checkAmf(context: ManagerContext, instanceDn?: string): AvailabilityCheck {
  const problems = problemsOf(context, instanceDn)
  return {
    status: problems.some(isCritical) ? 'critical' : problems.length > 0 ? 'warning' : 'ok',
    problems: problems.map(each => ({ ...each, name: nameInDn(each.dn), explanation: explainProblem(context, each) })),
  }
}
