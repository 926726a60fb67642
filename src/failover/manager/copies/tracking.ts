// Whether a start command leaves its workload among the tracked processes, from feature level 7 on. What one node has
// observed also counts for the same definition on the others, whose first start may fail. In: the reports of agents.
// Out: the latest observation for a component.

import { isDeepStrictEqual } from 'node:util'
import type { ManagerContext } from '../context.js'
import type { CatalogComponent } from '../model/catalog.js'
import { asReplicated } from '../plain-text.js'
import type { WorkloadTracking } from '../state.js'
import { peersOf } from './probe-rounds.js'

export function noteTracking(context: ManagerContext, component: CatalogComponent, tracking: WorkloadTracking): void {
  const idle = twinsOf(context, component).filter(each => context.isIdle(each))
  for (const each of [component, ...idle]) context.component(each).tracking = tracking
}

/** Undefined if this definition has not run on any node. */
export function leavesProcesses(context: ManagerContext, component: CatalogComponent): boolean | undefined {
  const known = twinsOf(context, component).flatMap(each => context.component(each).tracking ?? [])
  // rule: tracking-counts-on-all-nodes
  if (known.length === 0) return undefined
  return known.every(tracking => tracking === 'tracked')
}

/** Keeps the observations for the definitions that a new model does not change, even if their components restart. */
export function keepTracking(before: ManagerContext, after: ManagerContext): void {
  for (const each of after.catalog.components.values()) {
    const old = before.catalog.components.get(each.dn)
    const tracking = old && isSameDefinition(old, each) ? before.component(old).tracking : undefined
    if (tracking === undefined) delete after.component(each).tracking
    else after.component(each).tracking = tracking
  }
}

function twinsOf({ catalog }: ManagerContext, component: CatalogComponent): readonly CatalogComponent[] {
  return peersOf(catalog, component.dn).filter(each => isSameDefinition(each, component))
}

function isSameDefinition(a: CatalogComponent, b: CatalogComponent): boolean {
  const definitionOf = ({ component: { commands, environment, user } }: CatalogComponent): object =>
    asReplicated({ ...commands.instantiate, timeoutMs: 0, shared: environment, user })
  return isDeepStrictEqual(definitionOf(a), definitionOf(b))
}
