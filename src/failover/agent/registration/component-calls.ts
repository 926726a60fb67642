// Sends work assignments to a registered component or its proxy (spec: ais 9.5). In: assignments. Out: the HA states
// that the component has confirmed.

import type { Component } from '../../../engine/config/amf/model.js'
import type { WorkAssignment } from '../components/component-program.js'
import type { ComponentRegistry } from './component-registry.js'
import { workNameOf } from './component-work.js'

/** Rejects with the reason if the component does not confirm the assignment in time. */
export async function assignWork(
  registry: ComponentRegistry,
  dn: string,
  { callbacks }: Component,
  { work, to, isGraceful, ...others }: WorkAssignment,
): Promise<void> {
  const name = workNameOf(work)
  const program = registry.demand(dn)
  const before = registry.stateOf(dn, name) ?? 'none'
  if (before === to) return
  const isKnown = before !== 'none'
  if (to === 'none') await program.call(dn, { call: 'remove', work }, callbacks.remove)
  else if (isGraceful) {
    const call = { call: 'set', work, to: 'quiescing', isKnown, ...others } as const
    const begun = () => registry.setState(dn, name, 'quiescing')
    await program.callAtLength(dn, call, [callbacks.set, callbacks.quiesce], begun)
  } else await program.call(dn, { call: 'set', work, to, isKnown, ...others }, callbacks.set)
  registry.setState(dn, name, to)
}
