// A component that a load adds or changes may already run on any node, so it starts only after their probes. In: new
// models, and the digest of the model that an agent has probed. Out: the components that each node has yet to probe.

import type { Catalog } from './catalog.js'
import type { ManagerContext } from './context.js'
import { digestOf } from './model-copies.js'
import { type AmfNodeState, type AmfOwner, type AmfState, isSameOwner } from './state.js'

export function requireProbes({ nodes }: AmfState, catalog: Catalog, isNew: (dn: string) => boolean): void {
  for (const [nodeDn, node] of nodes) {
    const { unprobed, owner } = node
    if (unprobed === undefined) continue
    node.unprobed = monitoredOn(catalog, nodeDn).filter(
      dn => unprobed.includes(dn) || (owner !== undefined && isNew(dn)),
    )
  }
}

/** A load may be committed between the probe and the join. `stuck`: unprobed components whose stop has failed. */
export function unprobedAtJoin(
  { state, catalog }: ManagerContext,
  nodeDn: string,
  digest: string,
  stuck: readonly string[],
): readonly string[] {
  return digest === digestOf(state.model) ? stuck : monitoredOn(catalog, nodeDn)
}

export function noteProbe({ state }: ManagerContext, owner: AmfOwner, digest: string): void {
  if (digest !== digestOf(state.model)) return
  for (const node of state.nodes.values()) {
    if (isSameOwner(owner, node.owner)) endProbeWait(state, node)
  }
}

/** Other nodes then wait only for the copies that this node has failed to stop. */
export function endProbeWait(state: AmfState, node: AmfNodeState): void {
  node.unprobed = node.unprobed?.filter(dn => isStuck(state, dn)) ?? []
}

/** Also true for an agent that has joined below feature level 5, and has not reported since. */
export function awaitsProbeReport(state: AmfState, { unprobed }: AmfNodeState): boolean {
  return unprobed?.some(dn => !isStuck(state, dn)) ?? true
}

function isStuck({ components }: AmfState, dn: string): boolean {
  return components.get(dn)?.isStray === true
}

function monitoredOn({ units }: Catalog, nodeDn: string): readonly string[] {
  const components = [...units.values()].flatMap(unit => (unit.nodeDn === nodeDn ? unit.components : []))
  return components.flatMap(({ dn, component }) => (component.monitor === undefined ? [] : dn))
}
