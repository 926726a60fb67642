// Derives the holders of each component service instance (spec: ais 9.5). In: the manager's state. Out: protection
// groups, and the details that a component receives with an assignment.

import { markDigestOf } from '../../../coordination/fencing/process-roles.js'
import type { ActiveRole } from '../../../coordination/fencing/role-marks.js'
import type { ManagerContext } from '../../manager/context.js'
import type { AmfState, PartState } from '../../manager/state.js'
import type { ActiveTransition, ProtectionMember } from './component-frames.js'

export function workNameOf({ instance, part }: Pick<PartState, 'instance' | 'part'>): string {
  return `safCsi=${part},${instance}`
}

/** Returns the components assigned to a component service instance, or undefined if it is not configured. */
export function protectionGroupOf(context: ManagerContext, work: string): readonly ProtectionMember[] | undefined {
  const { catalog, state } = context
  const instance = work.slice(work.lastIndexOf(',safSi=') + 1)
  const configured = catalog.instances.get(instance)?.instance.parts ?? []
  if (!configured.some(({ name }) => workNameOf({ instance, part: name }) === work)) return undefined
  return context.partsOf({ instance }).flatMap(part => {
    if (workNameOf(part) !== work || part.state === 'none') return []
    const isQuiescing = part.state === 'active' && part.order?.to === 'quiesced' && part.order.isGraceful
    const standbyRank = part.state === 'standby' ? standbyRankOf(state, part) : 0
    return [{ component: part.component, state: isQuiescing ? 'quiescing' : part.state, standbyRank }]
  })
}

/** The standby rank: 1 for the first standby to take over, including during the takeover. */
export function standbyRankOf({ plans }: AmfState, { unit, instance }: Pick<PartState, 'unit' | 'instance'>): number {
  const comma = unit.indexOf(',')
  const plan = plans.get(unit.slice(comma + 1)) ?? []
  const planned = plan.find(each => `safSu=${each.unit}` === unit.slice(0, comma) && isNamed(instance, each.instance))
  return planned?.standbyRank || 1
}

function isNamed(instance: string, name: string): boolean {
  return instance.startsWith(`safSi=${name},`)
}

/** The role of a component that the order with this number makes active. `stateId` identifies the manager's state. */
export function activeRoleOf(
  { parts }: AmfState,
  stateId: string,
  component: string,
  work: string,
  number: number,
): ActiveRole {
  const peers = [...parts.values()]
    .filter(part => part.mayBeActive && part.component !== component && workNameOf(part) === work)
    .map(part => markDigestOf(part.component))
  return { work: markDigestOf(work), holder: markDigestOf(component), origin: markDigestOf(stateId), number, peers }
}

export interface ActiveBefore {
  readonly activeName: string
  readonly transition: ActiveTransition
}

/** Remembers which component was last active for each piece of work, even after it has failed. */
export class ActiveHistory {
  readonly #last = new Map<string, string>()

  /** Records the active components. Called after each state change. */
  review({ parts }: AmfState): void {
    for (const part of parts.values()) if (part.state === 'active') this.#last.set(workNameOf(part), part.component)
  }

  /** Describes the previously active component, for a component that is about to receive the work. */
  before({ parts }: AmfState, component: string, work: string): ActiveBefore {
    const others = [...parts.values()].filter(part => part.component !== component && workNameOf(part) === work)
    const active = others.find(({ state }) => state === 'active')
    if (active !== undefined) return { activeName: active.component, transition: 'still_active' }
    const last = this.#last.get(work)
    if (last === undefined || last === component) return { activeName: '', transition: 'new' }
    const isThere = others.some(part => part.component === last)
    return { activeName: last, transition: isThere ? 'quiesced' : 'not_quiesced' }
  }
}
