// A component that a load adds or changes, or that was locked, may already run on any node, so it starts only after
// their probes. In: the context. Out: which components are probed, and the id of the current round of probes.

import { isProbed } from '../../../engine/config/amf/probe-default.js'
import type { ManagerContext } from '../context.js'
import { type Catalog, type CatalogComponent, type CatalogGroup, cleanupCommandName } from '../model/catalog.js'
import { digestOf } from '../model/model-copies.js'
import type { AmfState } from '../state.js'
import { type ReportedObservation, reportsFailedCleanup } from './evidence-codec.js'

/** Changes whenever earlier probes no longer count. */
export function probeIdOf({ model, probeRound }: AmfState): string {
  return probeRound === undefined ? digestOf(model) : `${digestOf(model)} ${probeRound}`
}

/** True if agents run the component's monitor to find copies. They need a command with which to stop one. */
export function hasProbe({ units }: Catalog, { component, unitDn }: CatalogComponent): boolean {
  return cleanupCommandName(component) !== undefined && isProbed(component, units.get(unitDn)!.unit)
}

/** False for a copy that was found before `probe = no` was loaded, which no later probe would end. */
export function isReportable(catalog: Catalog, each: CatalogComponent, reported: ReportedObservation): boolean {
  return (
    reported.state === 'stopped' ||
    reportsFailedCleanup(reported) ||
    each.component.address !== undefined ||
    hasProbe(catalog, each)
  )
}

/** The components of these groups that may start, and run on no node. */
export function startableComponents(context: ManagerContext, groups: readonly CatalogGroup[]): readonly string[] {
  const { state, catalog } = context
  const isOff = (each: CatalogComponent): boolean =>
    state.observations === undefined ? context.component(each).presence === 'uninstantiated' : context.isIdle(each)
  return groups
    .filter(({ dn, instances }) => !context.isMaintained(dn) && instances.some(each => !state.admin.has(each.dn)))
    .filter(({ units }) => units.some(({ around }) => around.every(dn => !state.admin.has(dn))))
    .flatMap(({ units }) => units.flatMap(({ components }) => components.map(({ dn }) => dn)))
    .filter(dn => peersOf(catalog, dn).every(isOff))
}

/** The components of the same name in all units of the group. */
export function peersOf({ components, units, groups }: Catalog, dn: string): readonly CatalogComponent[] {
  const own = components.get(dn)
  if (own === undefined) return []
  const all = groups.get(units.get(own.unitDn)!.groupDn)!.units.flatMap(unit => unit.components)
  return all.filter(({ component }) => component.name === own.component.name)
}

/**
 * The idle components with stopped codes whose work runs on no node at the end of maintenance mode. An administrator
 * may have moved it to any of them.
 */
export function possibleMoves(context: ManagerContext, { dn, units }: CatalogGroup): readonly CatalogComponent[] {
  const { catalog, state } = context
  const { stopped, replaced, down } = state.maintenance!.get(dn)!
  const isInPlace = (peer: CatalogComponent): boolean =>
    replaced?.includes(peer.dn) || (context.component(peer).presence === 'instantiated' && !stopped.includes(peer.dn))
  return units
    .flatMap(({ nodeDn, components }) => (down.includes(nodeDn) ? [] : components))
    .filter(each => each.component.monitorStoppedCodes !== undefined && context.isIdle(each) && hasProbe(catalog, each))
    .filter(each => !peersOf(catalog, each.dn).some(isInPlace))
}

export function awaitsStoppedCode(context: ManagerContext, { dn }: CatalogComponent): boolean {
  const modes = [...(context.state.maintenance?.values() ?? [])]
  return context.isComponentHeld(dn) && modes.some(({ mayHaveMoved }) => mayHaveMoved?.includes(dn))
}
