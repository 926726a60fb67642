// The public entry point of the package. One explicit list.

export { CsError, type CsErrorCode } from './base/cs-errors.js'
export type { LogLevel, Subsystem } from './base/log-types.js'
export type { NodeLinkStatus, NodeStatus, RingStatusText } from './base/wire/cfg-ipc.js'
export type { Coordinator, CoordinatorChannel } from './client/coordinator.js'
export type { ClusterConfiguration, ShutdownKind, ShutdownQuestion } from './connection/core/cfg.js'
export type { ConfigurationMap, MapChange, MapInput, TrackOptions } from './connection/core/cmap.js'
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
} from './connection/core/errors.js'
export type { DisposableTracking, Tracking } from './connection/core/event-stream.js'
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
} from './connection/core/events.js'
export type { Group, JoinOptions, SafeJoinOptions, SendOptions } from './connection/core/group.js'
export type { ClusterEvents, ProcessGroups, StateLostEvent } from './connection/core/handle.js'
export type {
  Quorum,
  QuorumDecision,
  QuorumMembership,
  QuorumTrackEvent,
  QuorumTrackOptions,
  RingId,
} from './connection/core/quorum.js'
export type { MissedEvents, ReconnectEvent } from './connection/core/reconnect/reconnector.js'
export type { Bytes } from './connection/core/validation/arguments.js'
export type { CallOptions } from './connection/core/validation/call-options.js'
export { type ByteOptions, DELETE, type JsonOptions } from './connection/core/validation/values.js'
export type { WaitOptions } from './connection/core/validation/wait-options.js'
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
} from './connection/core/votequorum.js'
export type { ConnectOptions } from './connection/daemon-ipc/connect.js'
export { ConfigurationError } from './connection/embedded/configuration-error.js'
export type { EncryptionOptions } from './connection/embedded/encryption.js'
export type { NodeDescription } from './connection/embedded/node-description.js'
export type { EvsGuarantee, MulticastOptions, OpenGroupEvent, OpenGroups } from './connection/evs/api.js'
export type { EvsConfiguration } from './connection/evs/state.js'
export { isSupervised, type Supervised, type SupervisedOptions, supervised } from './connection/supervision/child.js'
export {
  type ProcessExit,
  type RestartEvent,
  type SuperviseOptions,
  type SupervisionEnd,
  supervise,
  type WarningEvent,
} from './connection/supervision/supervise.js'
export type { Supervision } from './connection/supervision/supervision.js'
export type { EventChannel } from './coordination/channels/api.js'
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
export type { UpgradeStatus } from './coordination/server-connection/server-requests.js'
export type { ServiceStatus } from './coordination/service/service-status.js'
export type { AmfModel } from './engine/config/amf/model.js'
export type { ConfigProblem } from './engine/config/index.js'
export type { MapType, MapValue } from './engine/config/map.js'
export type { Availability, AvailabilityOptions } from './failover/api.js'
export type { AmfOverview } from './failover/manager/explanations/overview.js'
export type { AvailabilityCheck } from './failover/manager/explanations/problems.js'
export type { ModelDescription } from './failover/manager/model/describe-model.js'
export type { ServicesDescription } from './failover/manager/model/describe-services.js'
export type { ModelPreview } from './failover/manager/model/model-preview.js'
export type { ListenOptions } from './node/access/options.js'
export { BackupError } from './node/backup/file-system.js'
export type { RestoredCredential, RestoreInfo, RestoreOptions } from './node/backup/restore.js'
export type { StoppedNodeBackupInfo, StoppedNodeOptions } from './node/backup/stopped-node.js'
export type { Cluster } from './node/cluster/cluster.js'
export type { MemberStatus } from './node/cluster/cluster-membership.js'
export {
  type ComponentHandlers,
  type ManagedComponent,
  type ManagedWork,
  managedComponent,
  type QuiescedWork,
} from './node/component/managed-component.js'
export type { Health, HealthCheck, HealthHandler, MetricsOptions } from './node/health/api.js'
export type { ExplainOptions, ExplainTopic } from './node/health/explain/options.js'
export type { Explained } from './node/health/explain/session.js'
export type { StatusOptions } from './node/health/status-options.js'
export { NotAMemberError } from './node/membership/errors.js'
export type { ClusterMember } from './node/membership/node-list.js'
export type { BackupInfo, BackupOptions } from './node/operations/backup.js'
export { connect } from './node/startup/connect.js'
export type { JoinClusterOptions } from './node/startup/join.js'
export {
  backupStoppedNodeLazily as backupStoppedNode,
  joinClusterLazily as joinCluster,
  restoreBackupLazily as restoreBackup,
  startNodeLazily as startNode,
} from './node/startup/lazy-start.js'
export type { StartOptions } from './node/startup/start.js'
export type {
  CommandMeta,
  MachineMeta,
  RestoreMeta,
  Snapshot,
  SnapshotMeta,
  StateMachine,
} from './replication/application/types.js'
export type { ReplicaObstacle } from './replication/machine/blocking-reason.js'
export type { AppliedCommand } from './replication/machine/history.js'
export type { Discarded, ReplicaState, ReplicasChange } from './replication/machine/types.js'
export {
  type AnyReplica,
  type Replica,
  type ReplicaOptions,
  replicate,
  type SubmitOptions,
} from './replication/replicate.js'
export type { UncoveredReplica } from './replication/uncovered.js'
export type { Verification } from './replication/verifier.js'
export { type Witness, type WitnessOptions, witness } from './replication/witness.js'
export type { LogRecord } from './runtime/log/record.js'
