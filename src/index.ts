// The public entry point of the package. One explicit list.

export { CsError, type CsErrorCode } from './base/cs-errors.js'
export type { LogLevel, Subsystem } from './base/log-types.js'
export type { NodeLinkStatus, NodeStatus, RingStatusText } from './base/wire/cfg-ipc.js'
export type { AmfModel } from './engine/config/amf/model.js'
export type { ConfigProblem } from './engine/config/index.js'
export type { MapType, MapValue } from './engine/config/map.js'
export type { ListenOptions } from './library/access/options.js'
export type { Availability, AvailabilityOptions } from './library/availability/api.js'
export type { AmfOverview } from './library/availability/manager/explanations/overview.js'
export type { AvailabilityCheck } from './library/availability/manager/explanations/problems.js'
export type { ModelDescription } from './library/availability/manager/model/describe-model.js'
export type { ServicesDescription } from './library/availability/manager/model/describe-services.js'
export type { ModelPreview } from './library/availability/manager/model/model-preview.js'
export { BackupError } from './library/backup/file-system.js'
export type { RestoredCredential, RestoreInfo, RestoreOptions } from './library/backup/restore.js'
export type { StoppedNodeBackupInfo, StoppedNodeOptions } from './library/backup/stopped-node.js'
export type { Cluster } from './library/cluster/cluster.js'
export type { MemberStatus } from './library/cluster/cluster-membership.js'
export {
  type ComponentHandlers,
  type ManagedComponent,
  type ManagedWork,
  managedComponent,
  type QuiescedWork,
} from './library/component/managed-component.js'
export type { EventChannel } from './library/coordination/channels/api.js'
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
export type { ServiceStatus } from './library/coordination/replica/service-status.js'
export type { UpgradeStatus } from './library/coordination/server-connection/server-requests.js'
export type { ClusterConfiguration, ShutdownKind, ShutdownQuestion } from './library/core/cfg.js'
export type { ConfigurationMap, MapChange, MapInput, TrackOptions } from './library/core/cmap.js'
export {
  AlreadyJoinedError,
  ClosedError,
  ClusterError,
  type ClusterErrorCode,
  type CommandFate,
  CommandOutdatedError,
  ConnectionError,
  ConnectionLostError,
  DeliveryUnknownError,
  EngineError,
  NoQuorumError,
  NotJoinedError,
  OverloadedError,
  OwnershipLostError,
  QueueFullError,
  ReplicaFilesError,
  ResultUnknownError,
  SlowConsumerError,
  WaitTimeoutError,
} from './library/core/errors.js'
export type { DisposableTracking, Tracking } from './library/core/event-stream.js'
export type {
  GroupEvent,
  GroupMember,
  Member,
  MemberChange,
  MemberReason,
  MembershipEvent,
  MessageEvent,
  RingEvent,
  SafeGroupEvent,
  UncertainEvent,
} from './library/core/events.js'
export type { Group, JoinOptions, SafeJoinOptions, SendOptions } from './library/core/group.js'
export type { ClusterEvents, ProcessGroups, StateLostEvent } from './library/core/handle.js'
export type {
  Quorum,
  QuorumDecision,
  QuorumMembership,
  QuorumTrackEvent,
  QuorumTrackOptions,
  RingId,
} from './library/core/quorum.js'
export type { MissedEvents, ReconnectEvent } from './library/core/reconnect/reconnector.js'
export type { Bytes } from './library/core/validation/arguments.js'
export type { CallOptions } from './library/core/validation/call-options.js'
export { type ByteOptions, DELETE, type JsonOptions } from './library/core/validation/values.js'
export type { WaitOptions } from './library/core/validation/wait-options.js'
export type {
  DeviceExtraInfo,
  ExpectedVotesChange,
  QuorumDevice,
  VoteDecision,
  VoteInfo,
  VoteQuorum,
  VoterMembership,
  VoterState,
  VoteTrackEvent,
} from './library/core/votequorum.js'
export type { ConnectOptions } from './library/daemon-ipc/connect.js'
export { ConfigurationError } from './library/embedded/configuration-error.js'
export type { EncryptionOptions } from './library/embedded/encryption.js'
export type { NodeDescription } from './library/embedded/node-description.js'
export type { EvsGuarantee, MulticastOptions, OpenGroupEvent, OpenGroups } from './library/evs/api.js'
export type { EvsConfiguration } from './library/evs/state.js'
export type { Health, HealthCheck, HealthHandler, MetricsOptions } from './library/health/api.js'
export type { ExplainOptions, ExplainTopic } from './library/health/explain/options.js'
export type { Explained } from './library/health/explain/session.js'
export type { StatusOptions } from './library/health/status-options.js'
export { NotAMemberError } from './library/membership/errors.js'
export type { ClusterMember } from './library/membership/node-list.js'
export type { Coordinator, CoordinatorChannel } from './library/network-client/coordinator.js'
export type { BackupInfo, BackupOptions } from './library/operations/backup.js'
export type {
  CommandMeta,
  MachineMeta,
  RestoreMeta,
  Snapshot,
  SnapshotMeta,
  StateMachine,
} from './library/replication/application/types.js'
export type { ReplicaObstacle } from './library/replication/machine/blocking-reason.js'
export type { AppliedCommand } from './library/replication/machine/history.js'
export type { Discarded, ReplicaState, ReplicasChange } from './library/replication/machine/types.js'
export {
  type AnyReplica,
  type Replica,
  type ReplicaOptions,
  replicate,
  type SubmitOptions,
} from './library/replication/replicate.js'
export type { UncoveredReplica } from './library/replication/uncovered.js'
export type { Verification } from './library/replication/verifier.js'
export { type Witness, type WitnessOptions, witness } from './library/replication/witness.js'
export { connect } from './library/startup/connect.js'
export type { JoinClusterOptions } from './library/startup/join.js'
export {
  backupStoppedNodeLazily as backupStoppedNode,
  joinClusterLazily as joinCluster,
  restoreBackupLazily as restoreBackup,
  startNodeLazily as startNode,
} from './library/startup/lazy-start.js'
export type { StartOptions } from './library/startup/start.js'
export { isSupervised, type Supervised, type SupervisedOptions, supervised } from './library/supervision/child.js'
export {
  type ProcessExit,
  type RestartEvent,
  type SuperviseOptions,
  type SupervisionEnd,
  supervise,
  type WarningEvent,
} from './library/supervision/supervise.js'
export type { Supervision } from './library/supervision/supervision.js'
export type { LogRecord } from './runtime/log/record.js'
