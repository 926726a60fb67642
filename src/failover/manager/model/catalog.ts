// An index of a model's entities and their parents, by distinguished name. In: a model. Out: lists and lookups.

import type {
  AmfApplication,
  AmfModel,
  AmfNode,
  Component,
  ServiceGroup,
  ServiceInstance,
  ServiceUnit,
} from '../../../engine/config/amf/model.js'

export interface CatalogGroup {
  readonly dn: string
  readonly group: ServiceGroup
  /** The group's units, in order of preference. */
  readonly units: readonly CatalogUnit[]
  /** The group's instances in rank order, except that each follows its dependencies. */
  readonly instances: readonly CatalogInstance[]
}

export interface CatalogUnit {
  readonly dn: string
  readonly unit: ServiceUnit
  readonly groupDn: string
  readonly nodeDn: string
  /** The unit's enclosing entities, from the cluster down, and the unit itself. Locking any of them locks the unit. */
  readonly around: readonly string[]
  readonly components: readonly CatalogComponent[]
}

export interface CatalogComponent {
  readonly dn: string
  readonly component: Component
  readonly unitDn: string
  readonly isPreinstantiable: boolean
}

export interface CatalogInstance {
  readonly dn: string
  readonly instance: ServiceInstance
  readonly groupDn: string
  /** The instances that this instance depends on. */
  readonly needed: readonly { readonly dn: string; readonly toleranceMs: number }[]
}

export class Catalog {
  readonly clusterDn: string
  readonly nodes: ReadonlyMap<string, AmfNode>
  readonly groups: ReadonlyMap<string, CatalogGroup>
  readonly units: ReadonlyMap<string, CatalogUnit>
  readonly components: ReadonlyMap<string, CatalogComponent>
  readonly instances: ReadonlyMap<string, CatalogInstance>
  /** The names of all entities that can be locked. */
  readonly lockable: ReadonlySet<string>

  constructor(model: AmfModel) {
    this.clusterDn = `safAmfCluster=${model.name}`
    this.nodes = new Map(model.nodes.map(node => [nodeDnOf(node.name), node]))
    const groups = model.applications.flatMap(application =>
      application.groups.map(group => catalogGroup(this.clusterDn, application, group)),
    )
    this.groups = byDn(groups)
    this.units = byDn(groups.flatMap(group => group.units))
    this.components = byDn(groups.flatMap(group => group.units.flatMap(unit => unit.components)))
    this.instances = byDn(groups.flatMap(group => group.instances))
    const applications = model.applications.map(({ name }) => `safApp=${name}`)
    this.lockable = new Set([
      this.clusterDn,
      ...applications,
      ...this.nodes.keys(),
      ...this.groups.keys(),
      ...this.units.keys(),
      ...this.instances.keys(),
    ])
  }
}

export function nodeDnOf(name: string): string {
  return `safAmfNode=${name}`
}

export function unitDnOf(componentDn: string): string {
  return componentDn.slice(componentDn.indexOf(',') + 1)
}

function byDn<Entry extends { readonly dn: string }>(entries: readonly Entry[]): ReadonlyMap<string, Entry> {
  return new Map(entries.map(entry => [entry.dn, entry]))
}

function catalogGroup(clusterDn: string, application: AmfApplication, group: ServiceGroup): CatalogGroup {
  const applicationDn = `safApp=${application.name}`
  const dn = `safSg=${group.name},${applicationDn}`
  const around = [clusterDn, applicationDn, dn]
  return {
    dn,
    group,
    units: inRankOrder(group.units).map(unit => catalogUnit(around, dn, unit)),
    instances: neededFirst(application.instances.filter(instance => instance.group === group.name)).map(instance => ({
      dn: `safSi=${instance.name},${applicationDn}`,
      instance,
      groupDn: dn,
      needed: instance.dependencies.map(({ instance: name, toleranceMs }) => ({
        dn: `safSi=${name},${applicationDn}`,
        toleranceMs,
      })),
    })),
  }
}

function catalogUnit(around: readonly string[], groupDn: string, unit: ServiceUnit): CatalogUnit {
  const dn = `safSu=${unit.name},${groupDn}`
  const nodeDn = nodeDnOf(unit.node)
  const components = unit.components.map(component => ({
    dn: `safComp=${component.name},${dn}`,
    component,
    unitDn: dn,
    isPreinstantiable: isPreinstantiable(component),
  }))
  return { dn, unit, groupDn, nodeDn, around: [...around, nodeDn, dn], components }
}

/**
 * True if the component can run without work. Other components start when they get work, and stop when they lose it.
 */
export function isPreinstantiable({ category, capability }: Component): boolean {
  return category !== 'local' && capability !== 'non_preinstantiable'
}

/** Sorts by rank, with 1 first. Ties keep the order of the file. */
export function inRankOrder<Ranked extends { readonly rank: number }>(all: readonly Ranked[]): readonly Ranked[] {
  return all.toSorted((a, b) => (a.rank === b.rank ? 0 : a.rank - b.rank))
}

/** Sorts by rank, except that each instance follows its dependencies. */
function neededFirst(instances: readonly ServiceInstance[]): readonly ServiceInstance[] {
  const ordered = new Set<ServiceInstance>()
  const add = (instance: ServiceInstance) => {
    for (const { instance: name } of instance.dependencies) {
      const needed = instances.find(each => each.name === name)
      if (needed !== undefined && !ordered.has(needed)) add(needed)
    }
    ordered.add(instance)
  }
  for (const instance of inRankOrder(instances)) add(instance)
  return [...ordered]
}

/** Without a cleanup command, the stop command is the cleanup. */
export function cleanupCommandName(component: Component): 'cleanup' | 'terminate' | undefined {
  if (component.commands.cleanup !== undefined) return 'cleanup'
  const isScript = component.category !== 'proxied' && !isPreinstantiable(component)
  // rule: stop-command-is-the-cleanup
  return isScript && component.commands.terminate !== undefined ? 'terminate' : undefined
}
