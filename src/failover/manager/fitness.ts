// Whether a unit is fit to be active: the interfaces of its addresses have a carrier, and its standby check succeeds.
// An unfit unit is out of service, like a locked one. In: the reports of agents. Out: the fitness of each unit.

import { isDeepStrictEqual } from 'node:util'
import type { FloatingAddress } from '../../engine/config/amf/model.js'
import type { ManagerContext } from './context.js'
import type { CatalogUnit } from './model/catalog.js'
import { type AmfOwner, isSameOwner } from './state.js'

export interface FitnessReport {
  readonly unit: string
  /** The problem of the interface of an address. */
  readonly link?: string | undefined
  /** The addresses that were checked, which a new model may have replaced. */
  readonly addresses?: readonly FloatingAddress[]
  /** The host has one of them, although the manager has not added it. */
  readonly isTaken?: boolean
  /** How the standby check has failed. */
  readonly check?: string | undefined
  /** The standby check has no result yet. */
  readonly isChecking?: boolean
  /** `check` says that the node has not accepted the unit's application. Any unit can have this problem. */
  readonly lacksModel?: true
}

export function addressesOfUnit({ unit }: CatalogUnit): readonly FloatingAddress[] {
  return unit.components.flatMap(({ address }) => address ?? [])
}

export function reportsFitness({ catalog, state }: ManagerContext, unit: CatalogUnit): boolean {
  if (state.units.get(unit.dn)?.fitness?.lacksModel) return true
  const hasAddress = unit.unit.components.some(({ address }) => address !== undefined)
  return hasAddress || catalog.groups.get(unit.groupDn)!.group.standbyCheck !== undefined
}

/** True from the unit's activation until it has handed its work over, including restarts in place. */
export function hasActiveRole(context: ManagerContext, { dn, groupDn }: CatalogUnit): boolean {
  const { instances } = context.catalog.groups.get(groupDn)!
  return (
    context.partsOf({ unit: dn }).some(({ mayBeActive }) => mayBeActive) ||
    instances.some(instance => context.state.instances.get(instance.dn)!.lastUnit === dn)
  )
}

export function fitnessProblemOf(context: ManagerContext, unit: CatalogUnit): string | undefined {
  const problem = context.unit(unit).fitness?.problem
  return problem !== undefined && reportsFitness(context, unit) ? problem : undefined
}

/** True until the first full report. The unit keeps its place in the plan, so that its rank counts, not its speed. */
export function awaitsFitness(context: ManagerContext, unit: CatalogUnit): boolean {
  const { fitness } = context.unit(unit)
  return (fitness === undefined || fitness.isChecking === true) && reportsFitness(context, unit)
}

/** A unit of the group whose host has one of its addresses without the manager, or has not checked that yet. */
export function addressRival(context: ManagerContext, groupDn: string): CatalogUnit | undefined {
  return context.catalog.groups.get(groupDn)!.units.find(unit => {
    const { fitness } = context.unit(unit)
    return (
      addressesOfUnit(unit).length > 0 &&
      (fitness === undefined ? context.isReachable(unit) : context.copies.hasForeignAddress(unit))
    )
  })
}

/** Whether a deleted address may be added at the end of maintenance mode. Undefined while other nodes look for it. */
export function mayRestoreAddress(context: ManagerContext, groupDn: string): boolean | undefined {
  const mode = context.state.maintenance?.get(groupDn)
  if (mode?.phase !== 'ending') return false
  const { units } = context.catalog.groups.get(groupDn)!
  // Nodes that adopt addresses must not wait for each other.
  const adopting = units.filter(({ components }) =>
    components.some(each => each.component.address && context.component(each).presence === 'instantiated'),
  )
  const awaited = units.filter(
    ({ nodeDn }) => mode.waiting.includes(nodeDn) && adopting.every(each => each.nodeDn !== nodeDn),
  )
  return awaited.length > 0 ? undefined : addressRival(context, groupDn) === undefined
}

/** True if the unit has addresses, and the manager has added all of them. */
export function holdsAddresses(context: ManagerContext, { components }: CatalogUnit): boolean {
  const addresses = components.filter(({ component }) => component.address !== undefined)
  return addresses.length > 0 && addresses.every(each => context.component(each).presence === 'instantiated')
}

/** Returns the reason if the report is refused. */
export function applyFitness(context: ManagerContext, report: FitnessReport, owner: AmfOwner): string | undefined {
  const unit = context.catalog.units.get(report.unit)
  if (unit === undefined || !isSameOwner(owner, context.node(unit).owner))
    return "this process is not the agent of the unit's node"
  if (report.addresses && !isDeepStrictEqual(report.addresses, addressesOfUnit(unit)))
    return 'the report is out of date'
  const problem = report.link ?? (hasActiveRole(context, unit) ? undefined : report.check)
  context.unit(unit).fitness =
    problem === undefined
      ? { ...(report.isChecking && { isChecking: true }) }
      : { problem, ...(report.lacksModel && { lacksModel: true }) }
  context.copies.addressesChecked(unit, problem !== undefined && report.isTaken === true)
  return undefined
}
