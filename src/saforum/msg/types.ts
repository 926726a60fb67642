// Types and constants of the message service, B.03.01, under the names of its C header saMsg.h (spec: ais 6.1). What C
// returns through pointers is in the results of the calls here. Sizes of data are those of their arrays. Must not know:
// how the service works.

import type { SaAisErrorT, SaInvocationT, SaNameT, SaSizeT, SaTimeT } from '../common/ais.js'
import type { SaNotificationRoom } from '../common/session.js'

/** A handle of the message service, from `saMsgInitialize`. */
export type SaMsgHandleT = bigint
/** A handle of an open message queue, from `saMsgQueueOpen`. */
export type SaMsgQueueHandleT = bigint
/** The address for a reply; 0 if the sender expects none. */
export type SaMsgSenderIdT = bigint
/** `SA_MSG_MESSAGE_DELIVERED_ACK`, or 0. */
export type SaMsgAckFlagsT = number
/** `SA_MSG_QUEUE_PERSISTENT`, or 0. */
export type SaMsgQueueCreationFlagsT = number
/** A combination of `SA_MSG_QUEUE_CREATE`, `SA_MSG_QUEUE_RECEIVE_CALLBACK` and `SA_MSG_QUEUE_EMPTY`. */
export type SaMsgQueueOpenFlagsT = number

/** Requests `saMsgMessageDeliveredCallback` for an asynchronous send or reply. */
export const SA_MSG_MESSAGE_DELIVERED_ACK = 0x1

/** Creation flag: the queue has no retention time, and exists until it is unlinked. */
export const SA_MSG_QUEUE_PERSISTENT = 0x1

/** The highest priority of a message. These are received first. */
export const SA_MSG_MESSAGE_HIGHEST_PRIORITY = 0
/** The lowest priority of a message. */
export const SA_MSG_MESSAGE_LOWEST_PRIORITY = 3

/** Open flag: create the queue if it does not exist. */
export const SA_MSG_QUEUE_CREATE = 0x1
/** Open flag: call `saMsgMessageReceivedCallback` for messages that arrive from now on. */
export const SA_MSG_QUEUE_RECEIVE_CALLBACK = 0x2
/** Open flag: delete the messages that are in the queue. */
export const SA_MSG_QUEUE_EMPTY = 0x4

/** Group policy: the queues receive messages in turn. */
export const SA_MSG_QUEUE_GROUP_ROUND_ROBIN = 1
/** Group policy: round robin, which prefers queues that are open on the sender's node. */
export const SA_MSG_QUEUE_GROUP_LOCAL_ROUND_ROBIN = 2
/** Group policy: the queue with the most free space, preferably one on the sender's node. */
export const SA_MSG_QUEUE_GROUP_LOCAL_BEST_QUEUE = 3
/** Group policy: a message goes to all queues. */
export const SA_MSG_QUEUE_GROUP_BROADCAST = 4
/** Which queues of a group receive a message, such as `SA_MSG_QUEUE_GROUP_ROUND_ROBIN`. */
export type SaMsgQueueGroupPolicyT = 1 | 2 | 3 | 4

/** The member of the queue group is unchanged. */
export const SA_MSG_QUEUE_GROUP_NO_CHANGE = 1
/** The queue was added to the group. */
export const SA_MSG_QUEUE_GROUP_ADDED = 2
/** The queue was removed from the group. */
export const SA_MSG_QUEUE_GROUP_REMOVED = 3
/** The queue was opened or closed. */
export const SA_MSG_QUEUE_GROUP_STATE_CHANGED = 4
/** How a member of a queue group has changed. */
export type SaMsgQueueGroupChangesT = 1 | 2 | 3 | 4

/** Capacity status: the queue has reached its threshold `capacityReached`. */
export const SA_MSG_QUEUE_CAPACITY_REACHED = 1
/** Capacity status: the queue has room again. */
export const SA_MSG_QUEUE_CAPACITY_AVAILABLE = 2
/** Capacity status: the queues of the group have reached their thresholds. */
export const SA_MSG_QUEUE_GROUP_CAPACITY_REACHED = 3
/** Capacity status: the queue group has room again. */
export const SA_MSG_QUEUE_GROUP_CAPACITY_AVAILABLE = 4
/** The change that `saMsgCapacityStatusCallback` reports. */
export type SaMsgMessageCapacityStatusT = 1 | 2 | 3 | 4

/** Identifies the capacity status in a notification of the standard. */
export const SA_MSG_DEST_CAPACITY_STATUS = 1
/** A kind of state, as the notifications of the standard name it. For code ported from C. */
export type SaMsgStateT = typeof SA_MSG_DEST_CAPACITY_STATUS

/** Limit id: the size of one priority area of a queue. */
export const SA_MSG_MAX_PRIORITY_AREA_SIZE_ID = 1
/** Limit id: the size of a queue. */
export const SA_MSG_MAX_QUEUE_SIZE_ID = 2
/** Limit id: the number of queues. */
export const SA_MSG_MAX_NUM_QUEUES_ID = 3
/** Limit id: the number of queue groups. */
export const SA_MSG_MAX_NUM_QUEUE_GROUPS_ID = 4
/** Limit id: the number of queues in a group. */
export const SA_MSG_MAX_NUM_QUEUES_PER_GROUP_ID = 5
/** Limit id: the size of a message. */
export const SA_MSG_MAX_MESSAGE_SIZE_ID = 6
/** Limit id: the size of a reply. */
export const SA_MSG_MAX_REPLY_SIZE_ID = 7
/** Selects the limit that `saMsgLimitGet` returns. */
export type SaMsgLimitIdT = 1 | 2 | 3 | 4 | 5 | 6 | 7

/** The size and lifetime of a new message queue. */
export interface SaMsgQueueCreationAttributesT {
  readonly creationFlags: SaMsgQueueCreationFlagsT
  /** The size in bytes of each priority area. An area that is 0 or omitted accepts no message, as in C. */
  readonly size: readonly SaSizeT[]
  /** How long a non-persistent queue is kept after it is closed. */
  readonly retentionTime: SaTimeT
}

/** The size and usage of one priority area of a queue. */
export interface SaMsgQueueUsageT {
  readonly queueSize: SaSizeT
  readonly queueUsed: SaSizeT
  readonly numberOfMessages: number
}

/** The status of a queue, from `saMsgQueueStatusGet`. */
export interface SaMsgQueueStatusT {
  readonly creationFlags: SaMsgQueueCreationFlagsT
  readonly retentionTime: SaTimeT
  /** When the queue was closed; 0 while it is open. */
  readonly closeTime: SaTimeT
  readonly saMsgQueueUsage: readonly SaMsgQueueUsageT[]
}

/** A message or a reply. The application defines the meaning of `type` and `version`. */
export interface SaMsgMessageT {
  readonly type: number
  readonly version: number
  /** The number of bytes of `data` to send, by default all. Always set in a received message. */
  readonly size?: SaSizeT
  readonly senderName?: SaNameT | undefined
  readonly data: Uint8Array
  readonly priority: number
}

/** A queue that belongs to a queue group. */
export interface SaMsgQueueGroupMemberT {
  readonly queueName: SaNameT
}

/** A member of a queue group, and how it has changed. */
export interface SaMsgQueueGroupNotificationT {
  readonly member: SaMsgQueueGroupMemberT
  readonly change: SaMsgQueueGroupChangesT
}

/** The members of a queue group that `saMsgQueueGroupTrack` reports. */
export interface SaMsgQueueGroupNotificationBufferT {
  readonly numberOfItems: number
  readonly notification: readonly SaMsgQueueGroupNotificationT[]
  readonly queueGroupPolicy: SaMsgQueueGroupPolicyT
}

/** Stands in for the buffer of a C client in `saMsgQueueGroupTrack`. Pass `{}` for an unlimited one. */
export type SaMsgQueueGroupBufferSizeT = SaNotificationRoom

/** The capacity thresholds in bytes, one for each priority. */
export interface SaMsgQueueThresholdsT {
  readonly capacityReached: readonly SaSizeT[]
  readonly capacityAvailable: readonly SaSizeT[]
}

/** The callbacks for `saMsgInitialize`: the results of asynchronous calls, new messages, and changes. */
export interface SaMsgCallbacksT {
  /** `queueHandle` is undefined if the queue could not be opened. */
  readonly saMsgQueueOpenCallback?: (
    invocation: SaInvocationT,
    queueHandle: SaMsgQueueHandleT | undefined,
    error: SaAisErrorT,
  ) => void
  readonly saMsgQueueGroupTrackCallback?: (
    queueGroupName: SaNameT,
    notificationBuffer: SaMsgQueueGroupNotificationBufferT,
    numberOfMembers: number,
    error: SaAisErrorT,
  ) => void
  readonly saMsgMessageDeliveredCallback?: (invocation: SaInvocationT, error: SaAisErrorT) => void
  readonly saMsgMessageReceivedCallback?: (queueHandle: SaMsgQueueHandleT) => void
  /** Reports a capacity change of any queue or group. In C, the notification service delivers this instead. */
  readonly saMsgCapacityStatusCallback?: (
    destination: SaNameT,
    priority: number,
    status: SaMsgMessageCapacityStatusT,
  ) => void
}
