// Tracks the members of a queue group for one client (spec: ais 3.3, 6.4). In: the state after each change. Out: the
// differences since the last notification, in the requested form. Must not know: what changed the state, how clients
// are notified.

import {
  SA_AIS_ERR_NOT_EXIST,
  SA_AIS_OK,
  SA_TRACK_CHANGES,
  SA_TRACK_CHANGES_ONLY,
  type SaAisErrorT,
} from '../common/ais.js'
import { MSG_POLICIES } from './commands.js'
import type { MsgGroup } from './groups.js'
import {
  SA_MSG_QUEUE_GROUP_ADDED,
  SA_MSG_QUEUE_GROUP_NO_CHANGE,
  SA_MSG_QUEUE_GROUP_REMOVED,
  SA_MSG_QUEUE_GROUP_STATE_CHANGED,
  type SaMsgQueueGroupChangesT,
  type SaMsgQueueGroupNotificationBufferT,
  type SaMsgQueueGroupNotificationT,
  type SaMsgQueueGroupPolicyT,
} from './types.js'

interface KnownMember {
  readonly name: string
  readonly isOpen: boolean
}

interface GroupNews {
  readonly buffer: SaMsgQueueGroupNotificationBufferT
  readonly numberOfMembers: number
  /** NOT_EXIST if the group was deleted, which ends the tracking. */
  readonly error: SaAisErrorT
}

function membersOf(group: MsgGroup | undefined): ReadonlyMap<number, KnownMember> {
  const members = group?.members ?? []
  return new Map(members.map(({ id, name, opener }) => [id, { name, isOpen: opener !== undefined }]))
}

function notificationOf(name: string, change: SaMsgQueueGroupChangesT): SaMsgQueueGroupNotificationT {
  return { member: { queueName: name }, change }
}

function bufferOf(
  { policy }: MsgGroup,
  notification: readonly SaMsgQueueGroupNotificationT[],
): SaMsgQueueGroupNotificationBufferT {
  const queueGroupPolicy = (MSG_POLICIES.indexOf(policy) + 1) as SaMsgQueueGroupPolicyT
  return { numberOfItems: notification.length, notification, queueGroupPolicy }
}

/** A notification buffer that lists all members as unchanged. */
export function currentMembers(group: MsgGroup): SaMsgQueueGroupNotificationBufferT {
  return bufferOf(
    group,
    group.members.map(({ name }) => notificationOf(name, SA_MSG_QUEUE_GROUP_NO_CHANGE)),
  )
}

export class GroupTracking {
  readonly #group: MsgGroup
  readonly #isOnlyChanges: boolean
  #known: ReadonlyMap<number, KnownMember>

  constructor(group: MsgGroup, trackFlags: number) {
    this.#group = group
    this.#isOnlyChanges = (trackFlags & SA_TRACK_CHANGES_ONLY) !== 0
    this.#known = membersOf(group)
  }

  /** Returns the notifications that are due. `group`: the group that now has the tracked name. */
  review(group: MsgGroup | undefined): readonly GroupNews[] {
    const isDeleted = group?.id !== this.#group.id
    const before = this.#known
    const after = membersOf(isDeleted ? undefined : group)
    this.#known = after
    const items = [...after].map(([id, { name, isOpen }]) => {
      const known = before.get(id)
      if (known === undefined) return notificationOf(name, SA_MSG_QUEUE_GROUP_ADDED)
      const isSame = known.isOpen === isOpen
      return notificationOf(name, isSame ? SA_MSG_QUEUE_GROUP_NO_CHANGE : SA_MSG_QUEUE_GROUP_STATE_CHANGED)
    })
    for (const [id, { name }] of before) {
      if (!after.has(id)) items.push(notificationOf(name, SA_MSG_QUEUE_GROUP_REMOVED))
    }
    const changed = items.filter(({ change }) => change !== SA_MSG_QUEUE_GROUP_NO_CHANGE)
    const buffer = bufferOf(this.#group, this.#isOnlyChanges ? changed : items)
    const news: GroupNews[] = changed.length === 0 ? [] : [{ buffer, numberOfMembers: after.size, error: SA_AIS_OK }]
    if (isDeleted) news.push({ buffer: bufferOf(this.#group, []), numberOfMembers: 0, error: SA_AIS_ERR_NOT_EXIST })
    return news
  }
}

/** True if the flags request change notifications. */
export function tracksChanges(trackFlags: number): boolean {
  return (trackFlags & (SA_TRACK_CHANGES | SA_TRACK_CHANGES_ONLY)) !== 0
}
