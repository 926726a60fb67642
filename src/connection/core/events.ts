// The group and ring events that applications receive, as plain objects.

import { CpgReason } from '../../engine/services/cpg/types.js'

/** A process that has joined a group. */
export interface Member {
  readonly nodeId: number
  readonly pid: number
}

/** A process and a group that it is in. */
export interface GroupMember extends Member {
  readonly group: string
}

/**
 * Why a member joined or left: at its own request (`join`, `leave`), because its process exited without leaving
 * (`procdown`), because its node was lost (`nodedown`), or because its partition merged with this one (`nodeup`).
 */
export type MemberReason = 'join' | 'leave' | 'procdown' | 'nodedown' | 'nodeup' | 'undefined'

/** A process that has joined or left a group, with the reason. */
export interface MemberChange extends Member {
  readonly reason: MemberReason
}

/** A message to a group. `nodeId` and `pid` identify the sender, which may be this process. */
export interface MessageEvent {
  readonly type: 'message'
  readonly nodeId: number
  readonly pid: number
  /** The payload. It is a copy, which the application may keep or modify. */
  readonly data: Uint8Array
}

/** Processes have joined or left the group. The first event of a group lists this process in `joined`. */
export interface MembershipEvent {
  readonly type: 'membership'
  /** All members after the change, sorted by node id, then pid. */
  readonly members: readonly Member[]
  readonly left: readonly MemberChange[]
  readonly joined: readonly MemberChange[]
}

/** The set of nodes that can reach each other has changed. This event follows the resulting membership events. */
export interface RingEvent {
  readonly type: 'ring'
  readonly ring: { readonly nodeId: number; readonly seq: number }
  /** The node ids of the ring, in ascending order. */
  readonly members: readonly number[]
}

/** An event of a process group. Switch on its `type`: `message`, `membership` or `ring`. */
export type GroupEvent = MessageEvent | MembershipEvent | RingEvent

/**
 * The ring has broken, so other nodes may not receive the events between this one and the next ring event. Only groups
 * with safe delivery get this event.
 */
export interface UncertainEvent {
  readonly type: 'uncertain'
  /** The nodes that move to the next ring with this one. They receive the same events, unless they fail. */
  readonly nodes: readonly number[]
  /** True if the following events may have gaps: some messages that were ordered before them may be missing. */
  readonly torn: boolean
}

/** An event of a process group with safe delivery, which adds the type `uncertain`. */
export type SafeGroupEvent = GroupEvent | UncertainEvent

const REASONS: Readonly<Record<number, MemberReason>> = {
  [CpgReason.JOIN]: 'join',
  [CpgReason.LEAVE]: 'leave',
  [CpgReason.PROCDOWN]: 'procdown',
  [CpgReason.NODEDOWN]: 'nodedown',
  [CpgReason.NODEUP]: 'nodeup',
}

export function toMember(address: Member): Member {
  return { nodeId: address.nodeId, pid: address.pid }
}

/** Converts the service's numeric `reason` to its name. */
export function toMemberChange(address: Member & { readonly reason: number }): MemberChange {
  return { nodeId: address.nodeId, pid: address.pid, reason: REASONS[address.reason] ?? 'undefined' }
}
