// The entry point `corosync-ts/client`: locks, elections, maps, queues and channels for a process that is not on the
// ring. It loads neither the engine nor native code (docs/reference/client.md).

export type {
  PublishOptions,
  ReceivedEvent,
  SubscribeOptions,
} from './library/coordination/channels/options.js'
export type { ElectionOptions, Lead, Lock, LockOptions, WhileHeld } from './library/coordination/locks/api.js'
export type { Leader, LeaderEvent, LockHolder, LockInfo } from './library/coordination/locks/store.js'
export type { EntryInfo, MapPage, SharedMap, TransactionResult } from './library/coordination/maps/api.js'
export type { VersionCondition } from './library/coordination/maps/commands.js'
export type {
  EntryOptions,
  IncrementOptions,
  MapTransaction,
  MapWatchOptions,
  PageOptions,
  ReadOptions,
  TransactionWrite,
} from './library/coordination/maps/options.js'
export {
  type DisposableMapTracking,
  type EntryChange,
  type MapTracking,
  RevisionUnavailableError,
} from './library/coordination/maps/watchers.js'
export type { DeadLetter, JobQueue } from './library/coordination/queues/api.js'
export type { HolderQueue } from './library/coordination/queues/holder.js'
export type { Job } from './library/coordination/queues/job.js'
export type {
  DeadLetterOptions,
  DeadLetterSelection,
  FailOptions,
  PutOptions,
  TakeOptions,
} from './library/coordination/queues/options.js'
export type { JobCounts, JobState } from './library/coordination/queues/records.js'
export type { DeadLetterInfo, JobDetails, JobInfo, QueueInfo } from './library/coordination/queues/store.js'
export type { JobHandler, QueueWorker, WorkerStopOptions, WorkOptions } from './library/coordination/queues/worker.js'
export {
  ClosedError,
  ClusterError,
  CommandOutdatedError,
  NoQuorumError,
  OverloadedError,
  OwnershipLostError,
  QueueFullError,
  ResultUnknownError,
  WaitTimeoutError,
} from './library/core/errors.js'
export type { DisposableTracking, Tracking } from './library/core/event-stream.js'
export type { CallOptions } from './library/core/validation/call-options.js'
export { type ByteOptions, DELETE, type JsonOptions } from './library/core/validation/values.js'
export type { WaitOptions } from './library/core/validation/wait-options.js'
export type { ClientChannel, ClientEvent, ClientSubscribeOptions } from './library/network-client/channel.js'
export { type ClusterClient, connectClient as connect } from './library/network-client/client.js'
export type { ClientEvents } from './library/network-client/client-connection.js'
export type { Coordinator, CoordinatorChannel } from './library/network-client/coordinator.js'
export type { ClientOptions } from './library/network-client/settings.js'
