// The probes of logs below feature level 6 (level-5.ts). In: loads, unlocks and the reports of agents. Out: the
// components that each node has yet to probe or stop.

import type { ManagerContext } from '../context.js'
import type { Catalog, CatalogGroup } from '../model/catalog.js'
import { type AmfNodeState, type AmfOwner, type AmfState, isSameOwner } from '../state.js'
import { peersOf, probeIdOf, startableComponents } from './probe-rounds.js'

export function requireProbes({ nodes }: AmfState, catalog: Catalog, isNew: (dn: string) => boolean): void {
  for (const [nodeDn, node] of nodes) {
    const { unprobed, owner } = node
    if (unprobed === undefined) continue
    const isDue = (dn: string): boolean => isNew(dn) || isLingeringAnywhere(nodes, catalog, dn)
    node.unprobed = monitoredOn(catalog, nodeDn).filter(
      dn => unprobed.includes(dn) || (owner !== undefined && isDue(dn)),
    )
  }
}

/** Requires probes for lingering components, and for those of these groups that may start and run on no node. */
export function probeIdleComponents(context: ManagerContext, groups: readonly CatalogGroup[]): void {
  const { state, catalog } = context
  const idle = startableComponents(context, groups)
  requireProbes(state, catalog, dn => idle.includes(dn))
  if ([...state.nodes.values()].some(({ unprobed }) => unprobed?.length)) state.probeRound = (state.probeRound ?? 0) + 1
}

/** A load may be committed between the probe and the join. `stuck`: unprobed components whose stop has failed. */
export function unprobedAtJoin(
  { state, catalog }: ManagerContext,
  nodeDn: string,
  probeId: string,
  stuck: readonly string[],
): readonly string[] {
  const isAwaited = (dn: string): boolean =>
    isLingeringAnywhere(state.nodes, catalog, dn) ||
    peersOf(catalog, dn).some(peer => [...state.nodes.values()].some(({ unprobed }) => unprobed?.includes(peer.dn)))
  return monitoredOn(catalog, nodeDn).filter(dn => probeId !== probeIdOf(state) || stuck.includes(dn) || isAwaited(dn))
}

/** `lingering`: the components whose monitor has not failed since their successful stop. */
export function noteProbe(
  context: ManagerContext,
  owner: AmfOwner,
  probeId: string,
  lingering: readonly string[] = [],
): void {
  const { state } = context
  if (probeId !== probeIdOf(state)) return
  for (const node of state.nodes.values()) {
    if (!isSameOwner(owner, node.owner)) continue
    const awaited = awaitedOf(node)
    const fresh = lingering.filter(dn => !isLingeringAnywhere(state.nodes, context.catalog, dn))
    endProbeWait(state, node)
    node.lingering = lingering.filter(dn => awaited.includes(dn))
    dropLingering(context)
    // Only the other nodes can show that the monitor always succeeds.
    if (fresh.some(dn => node.lingering?.includes(dn))) probeIdleComponents(context, [])
  }
}

function awaitedOf({ unprobed = [], lingering = [] }: AmfNodeState): readonly string[] {
  return [...new Set([...unprobed, ...lingering])]
}

/** Other nodes then wait only for the copies that this node has failed to stop. */
export function endProbeWait(state: AmfState, node: AmfNodeState): void {
  node.unprobed = node.unprobed?.filter(dn => isStuck(state, dn)) ?? []
}

/** Once a component runs, the monitors of other nodes may reach it, so their success proves nothing. */
export function dropLingering(context: ManagerContext): void {
  for (const node of context.state.nodes.values()) {
    if (node.lingering === undefined) continue
    node.lingering = node.lingering.filter(
      dn =>
        context.catalog.components.has(dn) &&
        peersOf(context.catalog, dn).every(each => context.component(each).presence !== 'instantiated'),
    )
    if (node.lingering.length === 0) delete node.lingering
  }
}

/** Also true for an agent that has joined below feature level 5, and has not reported since. */
export function awaitsProbeReport(state: AmfState, { unprobed, lingering }: AmfNodeState): boolean {
  return lingering !== undefined || (unprobed?.some(dn => !isStuck(state, dn)) ?? true)
}

function isLingeringAnywhere(nodes: AmfState['nodes'], catalog: Catalog, dn: string): boolean {
  return [...nodes.values()].some(
    ({ lingering }) => lingering && peersOf(catalog, dn).some(peer => lingering.includes(peer.dn)),
  )
}

function isStuck({ components }: AmfState, dn: string): boolean {
  return components.get(dn)?.isStray === true
}

function monitoredOn({ units }: Catalog, nodeDn: string): readonly string[] {
  const components = [...units.values()].flatMap(unit => (unit.nodeDn === nodeDn ? unit.components : []))
  return components.flatMap(({ dn, component }) => (component.monitor === undefined ? [] : dn))
}
