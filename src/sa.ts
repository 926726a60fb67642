// The entry point corosync-ts/sa: services of the SA Forum under the names of their C headers.

import { ROUTED_API } from './library/saforum/forwarding/routing.js'

export * from './library/saforum/amf/api.js'
export * from './library/saforum/ckpt/api.js'
export * from './library/saforum/clm/api.js'
export * from './library/saforum/common/ais.js'
export { saUseCluster } from './library/saforum/common/cluster.js'
export type { SaSelectionObject } from './library/saforum/common/session.js'
export * from './library/saforum/evs/api.js'
export * from './library/saforum/evt/api.js'
export * from './library/saforum/lck/api.js'
export * from './library/saforum/msg/api.js'
export * from './library/saforum/sam/api.js'
export * from './library/saforum/tmr/api.js'

// These replace the functions above, and run on the coordination server if there is one. Each has a summary here,
// for its import. At a call, editors show the full comment of the function that it replaces.
export const {
  /** Opens the checkpoint service (CKPT), version B.01.01 or B.02.02. */
  saCkptInitialize,
  /** Returns an object on which to wait for callbacks, in place of the file descriptor of the C API. */
  saCkptSelectionObjectGet,
  /** Runs queued callbacks, as `dispatchFlags` selects. */
  saCkptDispatch,
  /** Closes the handle, and all checkpoints that were opened with it. */
  saCkptFinalize,
  /** Opens or creates a checkpoint. */
  saCkptCheckpointOpen,
  /** Opens a checkpoint asynchronously. */
  saCkptCheckpointOpenAsync,
  /** Closes a checkpoint. */
  saCkptCheckpointClose,
  /** Unlinks a checkpoint, which frees its name immediately. */
  saCkptCheckpointUnlink,
  /** Sets how long the checkpoint is kept while no client has it open. */
  saCkptCheckpointRetentionDurationSet,
  /** Makes the local replica of a collocated checkpoint active. */
  saCkptActiveReplicaSet,
  /** Returns the checkpoint's status. */
  saCkptCheckpointStatusGet,
  /** Creates a section. */
  saCkptSectionCreate,
  /** Deletes a section. */
  saCkptSectionDelete,
  /** Sets a section's expiration time. */
  saCkptSectionExpirationTimeSet,
  /** Starts an iteration over the sections that exist now. */
  saCkptSectionIterationInitialize,
  /** Returns the next section, skipping any that were deleted since the iteration began. */
  saCkptSectionIterationNext,
  /** Ends an iteration over sections, and frees its handle. */
  saCkptSectionIterationFinalize,
  /** Writes all elements atomically. */
  saCkptCheckpointWrite,
  /** Replaces the entire content of the section. */
  saCkptSectionOverwrite,
  /** Reads ranges of sections. */
  saCkptCheckpointRead,
  /** Frees nothing; it exists for code ported from C. */
  saCkptIOVectorElementDataFree,
  /** Frees nothing; it exists for code ported from C. */
  saCkptSectionIdFree,
  /** Resolves when all earlier writes can be read on all nodes. */
  saCkptCheckpointSynchronize,
  /** Like `saCkptCheckpointSynchronize`, but reports the result by callback. */
  saCkptCheckpointSynchronizeAsync,
  /** Opens the event service (EVT) for publish/subscribe, version B.01.01 or B.03.01. */
  saEvtInitialize,
  /** Returns an object on which to wait for callbacks, in place of the file descriptor of the C API. */
  saEvtSelectionObjectGet,
  /** Runs queued callbacks, as `dispatchFlags` selects. */
  saEvtDispatch,
  /** Closes the handle, and all channels that were opened with it. */
  saEvtFinalize,
  /** Returns a limit of the event service. */
  saEvtLimitGet,
  /** Opens or creates an event channel. */
  saEvtChannelOpen,
  /** Opens a channel, and passes the result to `saEvtChannelOpenCallback`. */
  saEvtChannelOpenAsync,
  /** Closes the handle, with its events and subscriptions. */
  saEvtChannelClose,
  /** Removes the channel's name. */
  saEvtChannelUnlink,
  /** Allocates an event to publish on the channel. */
  saEvtEventAllocate,
  /** Publishes an event, and resolves when it is committed. */
  saEvtEventPublish,
  /** Subscribes to the events that match the filters; `[]` matches all. */
  saEvtEventSubscribe,
  /** Cancels a subscription. */
  saEvtEventUnsubscribe,
  /** Stops retaining the event. */
  saEvtEventRetentionTimeClear,
  /** Opens the lock service (LCK), version B.03.01. */
  saLckInitialize,
  /** Returns an object on which to wait for callbacks, in place of the file descriptor of the C API. */
  saLckSelectionObjectGet,
  /** Returns the optional features of the lock service. */
  saLckOptionCheck,
  /** Runs queued callbacks, as `dispatchFlags` selects. */
  saLckDispatch,
  /** Closes the handle and its resources, and releases their locks. */
  saLckFinalize,
  /** Opens or creates a resource, on which locks can be requested. */
  saLckResourceOpen,
  /** Opens a resource, and passes the handle to `saLckResourceOpenCallback`. */
  saLckResourceOpenAsync,
  /** Closes the handle, and releases all locks that were acquired through it. */
  saLckResourceClose,
  /** Requests a lock, and waits for it. */
  saLckResourceLock,
  /** Requests a lock without waiting. */
  saLckResourceLockAsync,
  /** Releases a lock, or cancels a waiting request, whose caller then gets SA_AIS_ERR_INTERRUPT. */
  saLckResourceUnlock,
  /** Like `saLckResourceUnlock`, but passes the result to `saLckResourceUnlockCallback`. */
  saLckResourceUnlockAsync,
  /** Releases the resource's orphaned locks, whose holders have exited. */
  saLckLockPurge,
  /** Returns a limit of the lock service. */
  saLckLimitGet,
  /** Opens the message service (MSG) for replicated queues, version B.03.01. */
  saMsgInitialize,
  /** Returns an object on which to wait for callbacks, in place of the file descriptor of the C API. */
  saMsgSelectionObjectGet,
  /** Runs queued callbacks, as `dispatchFlags` selects. */
  saMsgDispatch,
  /** Closes the handle, and all queues that were opened with it. */
  saMsgFinalize,
  /** Opens or creates a queue, to receive its messages. */
  saMsgQueueOpen,
  /** Opens a queue, and passes the result to `saMsgQueueOpenCallback`. */
  saMsgQueueOpenAsync,
  /** Closes the queue, and cancels its callbacks. */
  saMsgQueueClose,
  /** Returns a queue's status. */
  saMsgQueueStatusGet,
  /** Sets how long a closed queue is kept. */
  saMsgQueueRetentionTimeSet,
  /** Unlinks a queue, which frees its name immediately. */
  saMsgQueueUnlink,
  /** Sets the usage in bytes at which each priority area counts as full, and as available again. */
  saMsgQueueCapacityThresholdsSet,
  /** Returns the usage in bytes at which each priority area counts as full, and as available again. */
  saMsgQueueCapacityThresholdsGet,
  /** Returns the size of the metadata that the service stores with each message, in bytes. */
  saMsgMetadataSizeGet,
  /** Returns a limit of the message service. */
  saMsgLimitGet,
  /** Sends a message to a queue or queue group. */
  saMsgMessageSend,
  /** Sends a message without waiting. */
  saMsgMessageSendAsync,
  /** Receives the next message. */
  saMsgMessageGet,
  /** Frees nothing; it exists for code ported from C. */
  saMsgMessageDataFree,
  /** Makes all calls that are waiting for a message from the queue fail with INTERRUPT. */
  saMsgMessageCancel,
  /** Sends a message and waits for the reply. */
  saMsgMessageSendReceive,
  /** Replies to a message. */
  saMsgMessageReply,
  /** Like `saMsgMessageReply`, but does not wait. */
  saMsgMessageReplyAsync,
  /** Creates a queue group, whose policy selects the queues that receive a message sent to it. */
  saMsgQueueGroupCreate,
  /** Adds a queue to a queue group. */
  saMsgQueueGroupInsert,
  /** Removes a queue from a queue group. */
  saMsgQueueGroupRemove,
  /** Deletes a queue group, but not its queues. */
  saMsgQueueGroupDelete,
  /** Tracks the members of a queue group. */
  saMsgQueueGroupTrack,
  /** Stops tracking a queue group. */
  saMsgQueueGroupTrackStop,
  /** Frees nothing; it exists for code ported from C. */
  saMsgQueueGroupNotificationFree,
} = ROUTED_API
