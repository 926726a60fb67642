// The addresses of the host names in monitors, from feature level 7 on. They are stored beside the model, so that a
// file has the same digest whatever a name server replies. In: the lookups of loaders and agents. Out: catalogs with
// the resulting defaults of `probe`.

import { isDeepStrictEqual } from 'node:util'
import type { AmfModel } from '../../../engine/config/amf/model.js'
import { monitorNamesOf, type NameLookup, withProbeDefaults } from '../../../engine/config/amf/named-monitors.js'
import type { ManagerContext } from '../context.js'
import { peersOf } from '../copies/probe-rounds.js'
import { isCopy } from '../copies/run-state.js'
import type { AmfState } from '../state.js'
import { Catalog, type CatalogComponent } from './catalog.js'

export interface LookupReport {
  /** @internal */
  readonly lookups?: readonly NameLookup[]
}

export function catalogOf(state: AmfState, model: AmfModel = state.model): Catalog {
  return new Catalog(withProbeDefaults(model, state.lookups))
}

/**
 * Keeps the latest lookup of each name and node that the models have. Returns the context from then on.
 * Lookups that would discard evidence of a running workload are not stored, so agents report them again.
 */
export function noteLookups(context: ManagerContext, reported: readonly NameLookup[]): ManagerContext {
  const { state } = context
  const models = [state.model, state.next ?? []].flat()
  const names = models.flatMap(monitorNamesOf)
  const nodes = [undefined, ...models.flatMap(model => model.nodes.map(({ name }) => name))]
  const latest = new Map([...(state.lookups ?? []), ...reported].map(each => [`${each.name} ${each.node ?? ''}`, each]))
  const lookups = [...latest.values()].filter(({ name, node }) => names.includes(name) && nodes.includes(node))
  if (!lookups.every(({ addresses }) => addresses.every(each => typeof each === 'string')))
    throw new TypeError('the addresses of a lookup must be strings')
  const catalog = new Catalog(withProbeDefaults(state.model, lookups))
  const losesProbe = ({ dn, component }: CatalogComponent): boolean =>
    component.probe !== false && catalog.components.get(dn)!.component.probe === false
  if ([...context.catalog.components.values()].some(each => losesProbe(each) && wasFoundAlone(context, each)))
    return context
  state.lookups = lookups
  if (isDeepStrictEqual(catalog.components, context.catalog.components)) return context
  const changed = context.withState(catalog, state)
  changed.copies.modelChanged(context, () => false)
  return changed
}

/** True if its monitor has succeeded although no other node runs it, which no host name can explain. */
function wasFoundAlone(context: ManagerContext, each: CatalogComponent): boolean {
  const [copy, { doubt }] = [context.copies.of(each), context.component(each)]
  const isFound = doubt === 'running' || (isCopy(copy) && copy!.certainty === undefined)
  return isFound && peersOf(context.catalog, each.dn).every(peer => peer.dn === each.dn || context.isIdle(peer))
}
