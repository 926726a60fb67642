// Queue groups of the message service, under the names of saMsg.h (spec: ais 6.4). In: calls. Out: results, and
// callbacks that report a group's members. groups.ts decides which member gets a message.

import {
  SA_AIS_ERR_INVALID_PARAM,
  SA_AIS_ERR_NO_SPACE,
  SA_AIS_ERR_NOT_EXIST,
  SA_AIS_OK,
  SA_TRACK_CURRENT,
  type SaNameT,
} from '../common/ais.js'
import { checkSaName, checkTrackFlags, registered, resultOf, resultWith, roomIn, SaError } from '../common/session.js'
import { MSG_POLICIES } from './commands.js'
import { checkSa, MSG_SERVICE, orderOfMsg, type SaResult } from './common.js'
import { currentMembers, tracksChanges } from './tracking.js'
import type {
  SaMsgHandleT,
  SaMsgQueueGroupBufferSizeT,
  SaMsgQueueGroupNotificationBufferT,
  SaMsgQueueGroupPolicyT,
} from './types.js'

/** Creates a queue group, whose policy selects the queues that receive a message sent to it. */
export function saMsgQueueGroupCreate(
  msgHandle: SaMsgHandleT,
  queueGroupName: SaNameT,
  queueGroupPolicy: SaMsgQueueGroupPolicyT,
): SaResult {
  // Check the type first, because the subtraction would throw for a bigint.
  const policy = MSG_POLICIES[Number.isInteger(queueGroupPolicy) ? queueGroupPolicy - 1 : -1]
  if (policy === undefined) return Promise.resolve({ rc: SA_AIS_ERR_INVALID_PARAM })
  return orderOfMsg(msgHandle, [queueGroupName], { kind: 'createGroup', name: queueGroupName, policy })
}

/** Adds a queue to a queue group. */
export function saMsgQueueGroupInsert(msgHandle: SaMsgHandleT, queueGroupName: SaNameT, queueName: SaNameT): SaResult {
  return orderOfMsg(msgHandle, [queueGroupName, queueName], { kind: 'insert', group: queueGroupName, queue: queueName })
}

/** Removes a queue from a queue group. */
export function saMsgQueueGroupRemove(msgHandle: SaMsgHandleT, queueGroupName: SaNameT, queueName: SaNameT): SaResult {
  return orderOfMsg(msgHandle, [queueGroupName, queueName], { kind: 'remove', group: queueGroupName, queue: queueName })
}

/** Deletes a queue group, but not its queues. */
export function saMsgQueueGroupDelete(msgHandle: SaMsgHandleT, queueGroupName: SaNameT): SaResult {
  return orderOfMsg(msgHandle, [queueGroupName], { kind: 'deleteGroup', name: queueGroupName })
}

/**
 * Tracks the members of a queue group. Returns the current members if a buffer is given. Otherwise they, like all
 * changes, are passed to the callback.
 */
export function saMsgQueueGroupTrack(
  msgHandle: SaMsgHandleT,
  queueGroupName: SaNameT,
  trackFlags: number,
  notificationBuffer?: SaMsgQueueGroupBufferSizeT,
): SaResult<{ notificationBuffer: SaMsgQueueGroupNotificationBufferT }> {
  return resultWith(async () => {
    checkSaName(queueGroupName)
    checkTrackFlags(trackFlags)
    const isListed = (trackFlags & SA_TRACK_CURRENT) !== 0
    const room = isListed ? roomIn(notificationBuffer) : undefined
    const session = MSG_SERVICE.get(msgHandle)
    const { saMsgQueueGroupTrackCallback: tell } = session.callbacks
    const hasBuffer = room !== undefined
    if (!hasBuffer || tracksChanges(trackFlags)) registered(tell)
    const group = (await session.state.read()).group(queueGroupName)
    if (group === undefined) throw new SaError(SA_AIS_ERR_NOT_EXIST)
    session.track(group, trackFlags)
    const current = currentMembers(group)
    if (hasBuffer) {
      // Omit the entries that do not fit. `numberOfItems` still gives the full count.
      const notification = current.notification.slice(0, room)
      const rc = notification.length < current.numberOfItems ? SA_AIS_ERR_NO_SPACE : SA_AIS_OK
      return { rc, notificationBuffer: { ...current, notification } }
    }
    if (isListed) session.later(() => tell?.(queueGroupName, current, current.numberOfItems, SA_AIS_OK))
    return { rc: SA_AIS_OK }
  })
}

/** Stops tracking a queue group. */
export function saMsgQueueGroupTrackStop(msgHandle: SaMsgHandleT, queueGroupName: SaNameT): SaResult {
  return resultOf(() => {
    checkSaName(queueGroupName)
    MSG_SERVICE.get(msgHandle).stopTracking(queueGroupName)
    return {}
  })
}

/** Exists for code ported from C. There is nothing to free. */
export function saMsgQueueGroupNotificationFree(
  msgHandle: SaMsgHandleT,
  notification: SaMsgQueueGroupNotificationBufferT['notification'],
): SaResult {
  return resultOf(() => {
    checkSa(Array.isArray(notification))
    MSG_SERVICE.get(msgHandle)
    return {}
  })
}
