// Derives the holders of each component service instance (spec: ais 9.5). In: the manager's state. Out: protection
// groups, and the details that a component receives with an assignment.

import { markDigestOf } from '../../../coordination/fencing/process-roles.js'
import type { ActiveRole } from '../../../coordination/fencing/role-marks.js'
import { assignmentsOf } from '../../manager/assignment.js'
import type { ManagerContext } from '../../manager/context.js'
import type { AmfState, PartState } from '../../manager/state.js'
import type { ActiveTransition, ProtectionMember } from './component-frames.js'

export function workNameOf({ instance, part }: Pick<PartState, 'instance' | 'part'>): string {
  return `safCsi=${part},${instance}`
}

function instanceOf(work: string): string {
  return work.slice(work.lastIndexOf(',safSi=') + 1)
}

function holdersOf(context: ManagerContext, work: string): readonly PartState[] {
  return context.partsOf({ instance: instanceOf(work) }).filter(part => workNameOf(part) === work)
}

/** Returns the components assigned to a component service instance, or undefined if it is not configured. */
export function protectionGroupOf(context: ManagerContext, work: string): readonly ProtectionMember[] | undefined {
  const instance = instanceOf(work)
  const configured = context.catalog.instances.get(instance)?.instance.parts ?? []
  if (!configured.some(({ name }) => workNameOf({ instance, part: name }) === work)) return undefined
  return holdersOf(context, work).flatMap(part => {
    if (part.state === 'none') return []
    const isQuiescing = part.state === 'active' && part.order?.to === 'quiesced' && part.order.isGraceful
    const standbyRank = part.state === 'standby' ? standbyRankOf(context, part) : 0
    return [{ component: part.component, state: isQuiescing ? 'quiescing' : part.state, standbyRank }]
  })
}

/** The standby rank: 1 for the first standby to take over, including during the takeover. */
export function standbyRankOf(
  { catalog, state }: ManagerContext,
  { unit, instance }: Pick<PartState, 'unit' | 'instance'>,
): number {
  const { groupDn, instance: configured } = catalog.instances.get(instance)!
  const planned = assignmentsOf(state.plans.get(groupDn), configured.name)
  return planned.find(each => `safSu=${each.unit},${groupDn}` === unit)?.standbyRank || 1
}

/** The role of a component that the order with this number makes active. `stateId` identifies the manager's state. */
export function activeRoleOf(
  context: ManagerContext,
  stateId: string,
  component: string,
  work: string,
  number: number,
): ActiveRole {
  const peers = holdersOf(context, work)
    .filter(part => part.mayBeActive && part.component !== component)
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
  before(context: ManagerContext, component: string, work: string): ActiveBefore {
    const others = holdersOf(context, work).filter(part => part.component !== component)
    const active = others.find(({ state }) => state === 'active')
    if (active !== undefined) return { activeName: active.component, transition: 'still_active' }
    const last = this.#last.get(work)
    if (last === undefined || last === component) return { activeName: '', transition: 'new' }
    const isThere = others.some(part => part.component === last)
    return { activeName: last, transition: isThere ? 'quiesced' : 'not_quiesced' }
  }
}
