// The entry point `corosync-ts/client`: locks, elections, maps, queues and channels for a process that is not on the
// ring. It loads neither the engine nor native code (docs/reference/client.md).

export type { ClientChannel, ClientEvent, ClientSubscribeOptions } from './client/channel.js'
export { type ClusterClient, connectClient as connect } from './client/client.js'
export type { ClientEvents } from './client/client-connection.js'
export type { Coordinator, CoordinatorChannel } from './client/coordinator.js'
export type { ClientOptions } from './client/settings.js'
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
} from './connection/core/errors.js'
export type { DisposableTracking, Tracking } from './connection/core/event-stream.js'
export type { CallOptions } from './connection/core/validation/call-options.js'
export { type ByteOptions, DELETE, type JsonOptions } from './connection/core/validation/values.js'
export type { WaitOptions } from './connection/core/validation/wait-options.js'
export type {
  PublishOptions,
  ReceivedEvent,
  SubscribeOptions,
} from './coordination/channels/options.js'
export type { ElectionOptions, Lead, Lock, LockOptions, WhileHeld } from './coordination/locks/api.js'
export type { Leader, LeaderEvent, LockHolder, LockInfo } from './coordination/locks/store.js'
export type { EntryInfo, MapPage, SharedMap, TransactionResult } from './coordination/maps/api.js'
export type { VersionCondition } from './coordination/maps/commands.js'
export type {
  ClearOptions,
  EntryOptions,
  IncrementOptions,
  MapTransaction,
  MapWatchOptions,
  PageOptions,
  ReadOptions,
  TransactionWrite,
} from './coordination/maps/options.js'
export {
  type DisposableMapTracking,
  type EntryChange,
  type MapTracking,
  RevisionUnavailableError,
} from './coordination/maps/watchers.js'
export type { DeadLetter, JobQueue } from './coordination/queues/api.js'
export type { HolderQueue } from './coordination/queues/holder.js'
export type { Job } from './coordination/queues/job.js'
export type {
  DeadLetterOptions,
  DeadLetterSelection,
  FailOptions,
  PutOptions,
  TakeOptions,
} from './coordination/queues/options.js'
export type { JobCounts, JobState } from './coordination/queues/records.js'
export type { DeadLetterInfo, JobDetails, JobInfo, QueueInfo } from './coordination/queues/store.js'
export type { JobHandler, QueueWorker, WorkerStopOptions, WorkOptions } from './coordination/queues/worker.js'
