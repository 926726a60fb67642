// Types and constants of the message service, B.03.01, under the names of its C header saMsg.h (spec: ais 6.1). What C
// returns through pointers is in the results of the calls here. Sizes of data are those of their arrays. Must not know:
// how the service works.

import type { SaAisErrorT, SaInvocationT, SaNameT, SaSizeT, SaTimeT } from '../common/ais.js'
import type { SaNotificationRoom } from '../common/session.js'

export type SaMsgHandleT = bigint
export type SaMsgQueueHandleT = bigint
/** The address for a reply; 0 if the sender expects none. */
export type SaMsgSenderIdT = bigint
export type SaMsgAckFlagsT = number
export type SaMsgQueueCreationFlagsT = number
export type SaMsgQueueOpenFlagsT = number

export const SA_MSG_MESSAGE_DELIVERED_ACK = 0x1

export const SA_MSG_QUEUE_PERSISTENT = 0x1

export const SA_MSG_MESSAGE_HIGHEST_PRIORITY = 0
export const SA_MSG_MESSAGE_LOWEST_PRIORITY = 3

export const SA_MSG_QUEUE_CREATE = 0x1
export const SA_MSG_QUEUE_RECEIVE_CALLBACK = 0x2
export const SA_MSG_QUEUE_EMPTY = 0x4

export const SA_MSG_QUEUE_GROUP_ROUND_ROBIN = 1
export const SA_MSG_QUEUE_GROUP_LOCAL_ROUND_ROBIN = 2
export const SA_MSG_QUEUE_GROUP_LOCAL_BEST_QUEUE = 3
export const SA_MSG_QUEUE_GROUP_BROADCAST = 4
export type SaMsgQueueGroupPolicyT = 1 | 2 | 3 | 4

export const SA_MSG_QUEUE_GROUP_NO_CHANGE = 1
export const SA_MSG_QUEUE_GROUP_ADDED = 2
export const SA_MSG_QUEUE_GROUP_REMOVED = 3
/** The queue was opened or closed. */
export const SA_MSG_QUEUE_GROUP_STATE_CHANGED = 4
export type SaMsgQueueGroupChangesT = 1 | 2 | 3 | 4

export const SA_MSG_QUEUE_CAPACITY_REACHED = 1
export const SA_MSG_QUEUE_CAPACITY_AVAILABLE = 2
export const SA_MSG_QUEUE_GROUP_CAPACITY_REACHED = 3
export const SA_MSG_QUEUE_GROUP_CAPACITY_AVAILABLE = 4
export type SaMsgMessageCapacityStatusT = 1 | 2 | 3 | 4

export const SA_MSG_DEST_CAPACITY_STATUS = 1
export type SaMsgStateT = typeof SA_MSG_DEST_CAPACITY_STATUS

export const SA_MSG_MAX_PRIORITY_AREA_SIZE_ID = 1
export const SA_MSG_MAX_QUEUE_SIZE_ID = 2
export const SA_MSG_MAX_NUM_QUEUES_ID = 3
export const SA_MSG_MAX_NUM_QUEUE_GROUPS_ID = 4
export const SA_MSG_MAX_NUM_QUEUES_PER_GROUP_ID = 5
export const SA_MSG_MAX_MESSAGE_SIZE_ID = 6
export const SA_MSG_MAX_REPLY_SIZE_ID = 7
export type SaMsgLimitIdT = 1 | 2 | 3 | 4 | 5 | 6 | 7

export interface SaMsgQueueCreationAttributesT {
  readonly creationFlags: SaMsgQueueCreationFlagsT
  /** The size in bytes of each priority area. An area that is 0 or omitted accepts no message, as in C. */
  readonly size: readonly SaSizeT[]
  /** How long a non-persistent queue is kept after it is closed. */
  readonly retentionTime: SaTimeT
}

export interface SaMsgQueueUsageT {
  readonly queueSize: SaSizeT
  readonly queueUsed: SaSizeT
  readonly numberOfMessages: number
}

export interface SaMsgQueueStatusT {
  readonly creationFlags: SaMsgQueueCreationFlagsT
  readonly retentionTime: SaTimeT
  /** When the queue was closed; 0 while it is open. */
  readonly closeTime: SaTimeT
  readonly saMsgQueueUsage: readonly SaMsgQueueUsageT[]
}

export interface SaMsgMessageT {
  readonly type: number
  readonly version: number
  /** The number of bytes of `data` to send, by default all. Always set in a received message. */
  readonly size?: SaSizeT
  readonly senderName?: SaNameT | undefined
  readonly data: Uint8Array
  readonly priority: number
}

export interface SaMsgQueueGroupMemberT {
  readonly queueName: SaNameT
}

export interface SaMsgQueueGroupNotificationT {
  readonly member: SaMsgQueueGroupMemberT
  readonly change: SaMsgQueueGroupChangesT
}

export interface SaMsgQueueGroupNotificationBufferT {
  readonly numberOfItems: number
  readonly notification: readonly SaMsgQueueGroupNotificationT[]
  readonly queueGroupPolicy: SaMsgQueueGroupPolicyT
}

export type SaMsgQueueGroupBufferSizeT = SaNotificationRoom

/** The capacity thresholds in bytes, one for each priority. */
export interface SaMsgQueueThresholdsT {
  readonly capacityReached: readonly SaSizeT[]
  readonly capacityAvailable: readonly SaSizeT[]
}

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
