// Computes protection group notifications (spec: ais 9.5). In: the members after each change. Out: the differences from
// the previous members. Must not know: how clients are notified.

import type { ComponentHaState, ProtectionMember } from '../../failover/agent/registration/component-frames.js'
import {
  SA_AMF_HA_ACTIVE,
  SA_AMF_HA_QUIESCED,
  SA_AMF_HA_QUIESCING,
  SA_AMF_HA_STANDBY,
  SA_AMF_PROTECTION_GROUP_ADDED,
  SA_AMF_PROTECTION_GROUP_NO_CHANGE,
  SA_AMF_PROTECTION_GROUP_REMOVED,
  SA_AMF_PROTECTION_GROUP_STATE_CHANGE,
  type SaAmfHAStateT,
  type SaAmfProtectionGroupChangesT,
  type SaAmfProtectionGroupNotificationBufferT,
  type SaAmfProtectionGroupNotificationT,
} from './types.js'

export const HA_STATES: Readonly<Record<Exclude<ComponentHaState, 'none'>, SaAmfHAStateT>> = {
  active: SA_AMF_HA_ACTIVE,
  standby: SA_AMF_HA_STANDBY,
  quiesced: SA_AMF_HA_QUIESCED,
  quiescing: SA_AMF_HA_QUIESCING,
}

function notificationOf(
  { component, state, standbyRank }: ProtectionMember,
  change: SaAmfProtectionGroupChangesT,
): SaAmfProtectionGroupNotificationT {
  return { member: { compName: component, haState: HA_STATES[state], rank: standbyRank }, change }
}

export function protectionBufferOf(
  notification: readonly SaAmfProtectionGroupNotificationT[],
): SaAmfProtectionGroupNotificationBufferT {
  return { numberOfItems: notification.length, notification }
}

/** A notification buffer that lists all members as unchanged. */
export function currentProtectionGroup(members: readonly ProtectionMember[]): SaAmfProtectionGroupNotificationBufferT {
  return protectionBufferOf(members.map(member => notificationOf(member, SA_AMF_PROTECTION_GROUP_NO_CHANGE)))
}

export class ProtectionTracking {
  #isOnlyChanges: boolean
  #known: readonly ProtectionMember[]

  constructor(members: readonly ProtectionMember[], isOnlyChanges: boolean) {
    this.#known = members
    this.#isOnlyChanges = isOnlyChanges
  }

  review(members: readonly ProtectionMember[]): SaAmfProtectionGroupNotificationBufferT {
    const before = new Map(this.#known.map(member => [member.component, member]))
    const after = new Set(members.map(({ component }) => component))
    this.#known = members
    const items = members.map(member => {
      const known = before.get(member.component)
      if (known === undefined) return notificationOf(member, SA_AMF_PROTECTION_GROUP_ADDED)
      const isSame = known.state === member.state && known.standbyRank === member.standbyRank
      return notificationOf(member, isSame ? SA_AMF_PROTECTION_GROUP_NO_CHANGE : SA_AMF_PROTECTION_GROUP_STATE_CHANGE)
    })
    for (const [component, member] of before) {
      if (!after.has(component)) items.push(notificationOf(member, SA_AMF_PROTECTION_GROUP_REMOVED))
    }
    const changed = items.filter(({ change }) => change !== SA_AMF_PROTECTION_GROUP_NO_CHANGE)
    return protectionBufferOf(this.#isOnlyChanges ? changed : items)
  }
}
