// The feature level from which each rule applies. All other code asks for a rule by its name, and compares no levels.
// In: the level of a log, or the highest level that a replica or client supports. Out: whether it has a rule.
// The level of a released rule never changes, because stored logs are replayed under it.

/** The level of every log that does not name one. It has none of the rules below. No release has had level 2 or 3. */
export const BASE_LEVEL = 1
/** The highest level of each release. Below it, nothing is stored or sent that the previous release cannot read. */
export const V0_1_LEVEL = 4
export const V0_2_LEVEL = 5
export const V0_3_LEVEL = 6
export const V0_4_LEVEL = 7
export const V0_5_LEVEL = 8
const V0_6_LEVEL = 9
/** The highest level that this release supports. */
export const FEATURE_LEVEL = V0_6_LEVEL
/** The lowest level at which a coordination service runs. Lower logs are only replayed, and then switch to it. */
export const LOWEST_RUNNING_LEVEL = V0_5_LEVEL

export const RULE_LEVELS = {
  // Replication

  /** Status reports, OPEN messages and the frames for clients name the level. */
  reportedLevel: V0_1_LEVEL,
  /** A service stores its state once all voters have a directory. */
  durableState: V0_1_LEVEL,
  /** A service may commit with the cluster's quorum instead of a majority of its voters. */
  clusterQuorum: V0_1_LEVEL,
  /** The fingerprint of a log covers the payload of its entries. */
  payloadChecksums: V0_1_LEVEL,
  /** A log records all its earlier levels. */
  levelHistory: V0_2_LEVEL,
  /** A replica reports the version of its release. */
  reportedVersion: V0_2_LEVEL,
  /** An interrupted takeover is continued, or loses to a later term. */
  interruptedTakeovers: V0_2_LEVEL,
  /** A member that missed an election follows a complete takeover of its log. */
  lateMembers: V0_2_LEVEL,
  /** A takeover leaves out voters whose disk fails or hangs. */
  sickDiskTakeover: V0_2_LEVEL,
  /** With `vsftype: ykd`, the voters follow the primary component, whose tie-breaker may have two votes. */
  primaryComponent: V0_3_LEVEL,
  /** The side with the later write wins a merge even if it has missed the election. */
  lateWriters: V0_3_LEVEL,
  /** All voters store to which history of the primary component the log belongs. */
  historyLabels: V0_4_LEVEL,
  /** A log and its backups record the histories that forced recoveries and restores have superseded. */
  recordedRecoveries: V0_5_LEVEL,
  /** A replica of the locks records a clean stop in its directory. */
  cleanStops: V0_6_LEVEL,

  // All coordination services

  /** Commands carry time stamps, from which deadlines count. */
  serviceTime: V0_1_LEVEL,
  /** The owners of an absent replica keep their locks and jobs under a lease, which heartbeats renew. */
  absentOwners: V0_1_LEVEL,
  /** Replicas exchange clock readings, heartbeats and evictions through the log. */
  controlCommands: V0_1_LEVEL,
  /** Several commands may share a log entry. */
  commandBatches: V0_1_LEVEL,
  /** Each command passes the size limit and the grant gate. */
  admission: V0_1_LEVEL,
  /** A restart of all replicas pauses grants and stops the service time. */
  restartRecovery: V0_1_LEVEL,
  /** Replicas report their wall clocks, and snapshots have the offsets. */
  clockOffsets: V0_2_LEVEL,
  /** Each downtime starts a new epoch of the service time. */
  timeEpochs: V0_2_LEVEL,
  /** A command carries the quota, which all replicas apply to it. */
  replicatedQuota: V0_2_LEVEL,
  /** Clients have sessions, which move between servers. */
  sessions: V0_2_LEVEL,
  /** An administrator can end a session. */
  revokedSessions: V0_3_LEVEL,
  /** A grant or a session command that would violate an invariant is refused. */
  invariantRefusals: V0_3_LEVEL,

  // Locks, maps and queues

  /** Maps have transactions, increments, revisions, and a history from which watches resume. */
  mapRevisions: V0_1_LEVEL,
  /** One command deletes the entries of a map that have a key prefix. */
  prefixClears: V0_6_LEVEL,
  /** Delays, retries, deduplication and dead letters. */
  jobOptions: V0_1_LEVEL,
  /** The ceiling of fencing tokens follows the median wall clock, without a fixed margin. */
  clockedTokenCeiling: V0_2_LEVEL,
  /** Leaders publish a value. */
  leaderValues: V0_2_LEVEL,
  /** Waiting jobs and deduplication ids can be removed. */
  queueRemovals: V0_2_LEVEL,
  /** Locks keep the service time when the level rises, like a replica that loads a snapshot at that point. */
  lockTimeAcrossLevels: V0_3_LEVEL,
  /** A lock or job that a departure frees is granted as of the last time stamp, not of the last request. */
  departureGrantTimes: V0_3_LEVEL,
  /** Maps and queues refuse the writes of a former holder of a lock, leadership or job. */
  holderMarks: V0_3_LEVEL,
  /** A write may carry the marks of several locks. */
  lockSets: V0_4_LEVEL,
  /** Maps, queues and checkpoints refuse the writes of a former active process. */
  roleMarks: V0_5_LEVEL,
  /** A session stores the result of its latest write, whatever its size. */
  largeResults: V0_3_LEVEL,
  /** The quota counts each queue and map itself. Without a quota, the memory of the replicas limits the data. */
  memoryCounts: V0_3_LEVEL,
  /** A client without a connection waits for no job, and a job that was never sent to it keeps its attempt. */
  disconnectedWorkers: V0_3_LEVEL,
  /** A job can be postponed, backs off after repeated losses, and stores its time and the details of its error. */
  jobHistory: V0_3_LEVEL,

  // SA Forum services

  /** A process that has lost a lock cannot change checkpoints. */
  checkpointFencing: V0_2_LEVEL,
  /** Closing a resource may leave orphan locks. */
  orphansOnClose: V0_2_LEVEL,
  /** Events are published in batches, under reserved ids. */
  pipelinedEvents: V0_2_LEVEL,
  /** Writes to any checkpoints may share a command, which stops at the first refusal. */
  pipelinedWrites: V0_3_LEVEL,

  // Availability manager

  /** The work of a lost node moves only after a fence, a confirmation, or a lease that proves its stop. */
  nodeFencing: V0_1_LEVEL,
  /** In a new model, a lease proves that stop only with a watchdog, or with `fencing = none`. */
  declaredFencing: V0_6_LEVEL,
  /** An agent reports failed cleanups when it joins, and the manager retries them. */
  cleanupRetries: V0_1_LEVEL,
  /** A failed unit is enabled again after `retry_after`. */
  unitRetries: V0_1_LEVEL,
  /** A component stops before those on which it depends. */
  stopOrder: V0_1_LEVEL,
  /** An agent that has left the ring keeps its node until its lease expires. */
  absentAgents: V0_2_LEVEL,
  /** Agents report their host, their run records and the parts of their takeover time. */
  hostFacts: V0_2_LEVEL,
  /** Agents report whether their units are fit to be active. */
  unitFitness: V0_2_LEVEL,
  /** Agents report the results of their tests of fence devices. */
  fenceTests: V0_2_LEVEL,
  /** The manager decides nothing for a group in maintenance mode. */
  maintenanceMode: V0_2_LEVEL,
  /** Agents report components that may run without an order of the manager. */
  possibleCopies: V0_2_LEVEL,
  /** A new model stops only the components that differ. */
  inPlaceModelChanges: V0_2_LEVEL,
  /** The manager tracks the copy of the model on each node. */
  modelCopies: V0_2_LEVEL,
  /** `monitor_stopped_codes` may have codes above 123. */
  highStoppedCodes: V0_4_LEVEL,
  /** The manager stores the addresses of the host names in monitors, on which the default of `probe` depends. */
  monitorNames: V0_4_LEVEL,
  /** A swap may name its target. */
  swapTargets: V0_2_LEVEL,
  /** Each pair of node and component is stopped, running or unknown, and standbys are probed periodically. */
  runStates: V0_3_LEVEL,
  /** The evidence for a copy and the event of a failed stop are stored with a code, beside their sentence. */
  reasonCodes: V0_4_LEVEL,
  /** After a failed cleanup that no reset follows, starts continue on the same node. */
  doubtRetries: V0_4_LEVEL,
  /** Agents report whether a workload is among its tracked processes, and whether a copy is only suspected. */
  reportedCertainty: V0_4_LEVEL,
  /** On a ring without authentication, a model is refused until the running nodes have a copy of it. */
  requiredCopies: V0_6_LEVEL,
  /** An agent runs a changed monitor once, before a load applies it. */
  monitorTrials: V0_5_LEVEL,
  /** Agents report the copies of programs without a cleanup command, which block nothing. */
  copyWarnings: V0_5_LEVEL,
  /** `repair` succeeds for a unit that has recovered by itself. */
  recoveredUnits: V0_5_LEVEL,
  /** The units of a lost node are released after its guard's stop notice, or each after its own wait. */
  earlyRelease: V0_5_LEVEL,
  /** An agent runs changed programs in place of a standby, before a load applies them. */
  programTrials: V0_6_LEVEL,
  /** One command reports the success of several assignments. */
  batchedAnswers: V0_6_LEVEL,
  /** A start replaces an unconfirmed stop only if it cannot be for another service instance. */
  restartsKeepWork: V0_6_LEVEL,
} as const

export type FeatureRule = keyof typeof RULE_LEVELS

/**
 * A level has two fields: the feature level in its low byte, and above that the version of an application's state
 * machine. A service has no version, and an application's feature level is always the base level, so the levels of one
 * log can be ordered as numbers. Release 0.5.0 takes any version for an unknown feature level, and stops.
 */
const VERSION_SHIFT = 8
export const MACHINE_VERSION_MAX = 0xffff

/** The level of an application's log at this version of its state machine. */
export function levelWithVersion(version: number): number {
  return (version << VERSION_SHIFT) | BASE_LEVEL
}

export function machineVersionOf(level: number): number {
  return level >>> VERSION_SHIFT
}

export function featureLevelOf(level: number): number {
  return level & ((1 << VERSION_SHIFT) - 1)
}

export function isVersioned(level: number): boolean {
  return machineVersionOf(level) > 0
}

export function hasRule(level: number, rule: FeatureRule): boolean {
  return featureLevelOf(level) >= RULE_LEVELS[rule]
}

/** True if a replica that reports `supported` knows this level. One that predates feature levels reports 0. */
export function supportsLevel(supported: number, level: number): boolean {
  return featureLevelOf(level) <= featureLevelOf(supported) && machineVersionOf(level) <= machineVersionOf(supported)
}

export function isUpgrade(from: number, to: number): boolean {
  return to > from
}

/** True for a level that only development builds before version 0.1.0 have had. */
export function isUnreleasedLevel(level: number): boolean {
  return level > BASE_LEVEL && level < V0_1_LEVEL
}

/** True if this release can run an application's log of that level, at some version. */
export function isReplicaLevel(level: number): boolean {
  return featureLevelOf(level) === BASE_LEVEL
}
