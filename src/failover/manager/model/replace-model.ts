// Replaces the model of a running cluster below feature level 5; model-change.ts has the later rules. Unchanged service
// groups keep running; the others are stopped, and restarted under the new model. In: the old and the new model, the
// state. Out: the groups to stop; the state under the new model.

import { isDeepStrictEqual } from 'node:util'
import type { AmfModel } from '../../../engine/config/amf/model.js'
import { type AmfState, createAmfState } from '../state.js'
import { Catalog } from './catalog.js'

/** The distinguished names of the groups that the new model removes or changes. */
export function endingGroups(model: AmfModel, next: AmfModel): ReadonlySet<string> {
  const kept = contentsOf(next)
  const old = [...contentsOf(model)]
  return new Set(old.filter(([dn, content]) => !isDeepStrictEqual(content, kept.get(dn))).map(([dn]) => dn))
}

/** For each group, the content to compare: its units, its instances, and the units' hosts. */
function contentsOf({ applications, nodes }: AmfModel): ReadonlyMap<string, unknown> {
  return new Map(
    applications.flatMap(({ name, groups, instances }) =>
      groups.map(group => {
        const hosts = group.units.map(unit => nodes.find(node => node.name === unit.node)?.clusterNode)
        const work = instances.filter(instance => instance.group === group.name)
        return [`safSg=${group.name},safApp=${name}`, { group, work, hosts }] as const
      }),
    ),
  )
}

/** Builds the state for the new model. All removed or changed groups must have stopped. */
export function underNextModel(state: AmfState, next: AmfModel): AmfState {
  const catalog = new Catalog(next)
  const fresh = createAmfState(next, catalog)
  const ended = endingGroups(state.model, next)
  const names = new Set([...catalog.lockable, ...catalog.components.keys()])
  /** True if the entity exists in the new model, and is neither a stopped group nor inside one. */
  const goesOn = (dn: string) => names.has(dn) && ![...ended].some(group => dn === group || dn.endsWith(`,${group}`))
  const keep = <Value>(to: Map<string, Value>, from: ReadonlyMap<string, Value>, isKept = goesOn) => {
    for (const [key, value] of from) if (isKept(key)) to.set(key, value)
  }
  keep(fresh.admin, state.admin, dn => names.has(dn))
  keep(fresh.nodes, state.nodes)
  keep(fresh.units, state.units)
  keep(fresh.components, state.components)
  const isOfEnded = (instance: string) => {
    const groupDn = new Catalog(state.model).instances.get(instance)?.groupDn
    return groupDn === undefined || ended.has(groupDn)
  }
  keep(fresh.instances, state.instances, dn => names.has(dn) && !isOfEnded(dn))
  for (const [key, part] of state.parts) if (goesOn(part.unit)) fresh.parts.set(key, part)
  keep(fresh.plans, state.plans)
  keep(fresh.timers, state.timers, purpose => {
    const at = purpose.indexOf(' saf')
    const dn = purpose.slice(at + 1)
    return at < 0 || (goesOn(dn) && !(catalog.instances.has(dn) && isOfEnded(dn)))
  })
  keep(fresh.facts, state.facts, () => true)
  if (state.observations) fresh.observations = new Map([...state.observations].filter(([dn]) => names.has(dn)))
  fresh.events.push(...state.events)
  return Object.assign(fresh, { isStarted: state.isStarted, lastNumber: state.lastNumber })
}
