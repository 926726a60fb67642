// The entry point corosync-ts/sa: services of the SA Forum under the names of their C headers.

import { ROUTED_API } from './saforum/forwarding/routing.js'

export * from './saforum/amf/api.js'
export * from './saforum/ckpt/api.js'
export * from './saforum/clm/api.js'
export * from './saforum/common/ais.js'
export { saUseCluster } from './saforum/common/cluster.js'
export type { SaSelectionObject } from './saforum/common/session.js'
export * from './saforum/evs/api.js'
export * from './saforum/evt/api.js'
export * from './saforum/lck/api.js'
export * from './saforum/msg/api.js'
export * from './saforum/sam/api.js'
export * from './saforum/tmr/api.js'

// These replace the functions above, and run on the coordination server if there is one.
export const {
  saCkptInitialize,
  saCkptSelectionObjectGet,
  saCkptDispatch,
  saCkptFinalize,
  saCkptCheckpointOpen,
  saCkptCheckpointOpenAsync,
  saCkptCheckpointClose,
  saCkptCheckpointUnlink,
  saCkptCheckpointRetentionDurationSet,
  saCkptActiveReplicaSet,
  saCkptCheckpointStatusGet,
  saCkptSectionCreate,
  saCkptSectionDelete,
  saCkptSectionExpirationTimeSet,
  saCkptSectionIterationInitialize,
  saCkptSectionIterationNext,
  saCkptSectionIterationFinalize,
  saCkptCheckpointWrite,
  saCkptSectionOverwrite,
  saCkptCheckpointRead,
  saCkptIOVectorElementDataFree,
  saCkptSectionIdFree,
  saCkptCheckpointSynchronize,
  saCkptCheckpointSynchronizeAsync,
  saEvtInitialize,
  saEvtSelectionObjectGet,
  saEvtDispatch,
  saEvtFinalize,
  saEvtLimitGet,
  saEvtChannelOpen,
  saEvtChannelOpenAsync,
  saEvtChannelClose,
  saEvtChannelUnlink,
  saEvtEventAllocate,
  saEvtEventPublish,
  saEvtEventSubscribe,
  saEvtEventUnsubscribe,
  saEvtEventRetentionTimeClear,
  saLckInitialize,
  saLckSelectionObjectGet,
  saLckOptionCheck,
  saLckDispatch,
  saLckFinalize,
  saLckResourceOpen,
  saLckResourceOpenAsync,
  saLckResourceClose,
  saLckResourceLock,
  saLckResourceLockAsync,
  saLckResourceUnlock,
  saLckResourceUnlockAsync,
  saLckLockPurge,
  saLckLimitGet,
  saMsgInitialize,
  saMsgSelectionObjectGet,
  saMsgDispatch,
  saMsgFinalize,
  saMsgQueueOpen,
  saMsgQueueOpenAsync,
  saMsgQueueClose,
  saMsgQueueStatusGet,
  saMsgQueueRetentionTimeSet,
  saMsgQueueUnlink,
  saMsgQueueCapacityThresholdsSet,
  saMsgQueueCapacityThresholdsGet,
  saMsgMetadataSizeGet,
  saMsgLimitGet,
  saMsgMessageSend,
  saMsgMessageSendAsync,
  saMsgMessageGet,
  saMsgMessageDataFree,
  saMsgMessageCancel,
  saMsgMessageSendReceive,
  saMsgMessageReply,
  saMsgMessageReplyAsync,
  saMsgQueueGroupCreate,
  saMsgQueueGroupInsert,
  saMsgQueueGroupRemove,
  saMsgQueueGroupDelete,
  saMsgQueueGroupTrack,
  saMsgQueueGroupTrackStop,
  saMsgQueueGroupNotificationFree,
} = ROUTED_API
