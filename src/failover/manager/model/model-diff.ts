// Compares two models. In: their catalogs. Out: the units and components that must stop before the new model applies.
// Must not know: what runs where.

import { isDeepStrictEqual } from 'node:util'
import { OCF_TIMEOUT } from '../../../engine/config/amf/component-types.js'
import type { Component } from '../../../engine/config/amf/model.js'
import type { Catalog, CatalogComponent, CatalogGroup, CatalogUnit } from './catalog.js'

/** Distinguished names of the old model. */
export interface ModelDiff {
  /** The units that give up their work, and stop. */
  readonly units: ReadonlySet<string>
  /** The components that stop while their unit keeps its role. */
  readonly components: ReadonlySet<string>
  /** The components that the next model lacks, or has under another name. */
  readonly removed: ReadonlySet<string>
  /** Work may start where it has not run, or a node no longer counts: a component is new, or a unit or node goes. */
  readonly changesPlacement: boolean
}

/** A lower value may leave no room for the current assignments. */
const CAPACITIES = ['inServiceUnits', 'maxActive', 'maxStandby'] as const

export function diffModels(old: Catalog, next: Catalog): ModelDiff {
  const units = new Set<string>()
  const components = new Set<string>()
  const hostOf = (catalog: Catalog, { nodeDn }: CatalogUnit): string =>
    `${nodeDn} ${catalog.nodes.get(nodeDn)!.clusterNode}`
  for (const group of old.groups.values()) {
    const nextGroup = next.groups.get(group.dn)
    for (const unit of group.units) {
      const nextUnit = next.units.get(unit.dn)
      if (!nextGroup || !nextUnit || !keepsRoles(group, nextGroup) || hostOf(old, unit) !== hostOf(next, nextUnit)) {
        units.add(unit.dn)
        continue
      }
      const changed = new Set(
        unit.components.filter(({ dn, component }) => {
          const nextComponent = next.components.get(dn)?.component
          const nextWork = workOf(component, nextUnit, nextGroup)
          const keepsWork = workOf(component, unit, group).every(work =>
            nextWork.some(each => isDeepStrictEqual(each, work)),
          )
          return nextComponent === undefined || needsRestart(component, nextComponent) || !keepsWork
        }),
      )
      for (const each of changed) for (const dependent of dependentsOf(each, unit, group)) changed.add(dependent)
      // A proxied component can start only when its proxy has work, so its unit cannot be counted as in service.
      const isProxied = [...changed].some(({ component }) => component.category === 'proxied')
      if (isProxied) units.add(unit.dn)
      else for (const { dn } of changed) components.add(dn)
    }
  }
  const removed = new Set([...old.components.keys()].filter(dn => !next.components.has(dn)))
  const addsComponents = [...next.components.keys()].some(dn => !old.components.has(dn))
  // rule: lost-node-stays-in-model
  const removesNodes = [...old.nodes.keys()].some(dn => !next.nodes.has(dn))
  return { units, components, removed, changesPlacement: addsComponents || units.size > 0 || removesNodes }
}

function keepsRoles(old: CatalogGroup, next: CatalogGroup): boolean {
  const isSameKind = old.group.redundancy === next.group.redundancy && old.group.activeUnits === next.group.activeUnits
  // A renamed instance has no role to keep.
  const names = new Set([...old.instances, ...next.instances].map(({ dn }) => dn))
  const isRenamed = names.size > Math.max(old.instances.length, next.instances.length)
  return isSameKind && !isRenamed && CAPACITIES.every(limit => next.group[limit] >= old.group[limit])
}

/** False if the two differ only in settings that a running component can take over. */
export function needsRestart(old: Component, next: Component): boolean {
  return !isDeepStrictEqual(startSettings(old), startSettings(next))
}

/** Everything except timeouts, the settings of the periodic monitor, and the recovery policy. */
function startSettings(component: Component): object {
  const { commands, monitor, attempts } = component
  const untimed = Object.entries(commands).map(([name, command]) => [
    name,
    { ...command, timeoutMs: 0, environment: { ...command.environment, [OCF_TIMEOUT]: '' } },
  ])
  return {
    ...component,
    commands: Object.fromEntries(untimed),
    monitor: monitor !== undefined,
    monitorStoppedCodes: undefined,
    monitorFailures: undefined,
    probe: undefined,
    attempts: [attempts.startMonitor, attempts.stopMonitor],
    stopTimeoutMs: undefined,
    callbacks: undefined,
    recovery: undefined,
    isRestarted: undefined,
  }
}

/** The parts that the component can be assigned, each with the components that compete for it. */
function workOf({ types }: Component, { unit }: CatalogUnit, { instances }: CatalogGroup): readonly object[] {
  return instances.flatMap(({ dn, instance, needed }) =>
    instance.parts
      .filter(({ type }) => types.includes(type))
      .map(part => ({
        dn,
        part,
        needed: needed.map(each => each.dn),
        takers: unit.components.filter(each => each.types.includes(part.type)).map(({ name }) => name),
      })),
  )
}

/** The components of the unit that start after this one, or that share its work. */
function dependentsOf(
  { component, isPreinstantiable }: CatalogComponent,
  unit: CatalogUnit,
  { instances }: CatalogGroup,
): readonly CatalogComponent[] {
  const types = instances.flatMap(({ instance: { parts } }) => {
    const own = parts.filter(({ type }) => component.types.includes(type))
    const later = parts.filter(({ dependencies }) => own.some(({ name }) => dependencies.includes(name)))
    return [...own, ...later].map(({ type }) => type)
  })
  return unit.components.filter(
    each =>
      each.component.types.some(type => types.includes(type)) ||
      (each.isPreinstantiable && each.component.level > component.level) ||
      (isPreinstantiable && each.component.level > component.level) ||
      (component.category === 'proxy' && each.component.category === 'proxied'),
  )
}
