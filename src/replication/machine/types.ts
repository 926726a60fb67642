// The types of replicated state: the state machine of a log, and the interface of the majority and the optimistic
// algorithm.

import type { RestoreSteps, SnapshotInput } from '../../connection/codecs/snapshot-input.js'
import type { SnapshotView } from '../../connection/codecs/snapshot-view.js'
import type { Member, MemberChange } from '../../connection/core/events.js'
import type { Bytes } from '../../connection/core/validation/arguments.js'
import type { PrimaryView, WriteLoss } from '../consensus/context.js'
import type { HandoverState } from '../consensus/handover.js'
import type { LogContents } from '../consensus/log.js'
import type { LoggedMembersChange } from '../consensus/logged-members.js'
import type { TransferPhase } from '../consensus/open-term.js'
import type { ReplicaId } from '../consensus/replica-id.js'
import type { Fingerprint, Term } from '../consensus/term.js'
import type { ReplicaObstacle } from './blocking-reason.js'
import type { AppliedCommand } from './history.js'

/** @internal The functions of a coordination service's state machine that those of applications lack. */
export interface ServiceMachine {
  /** A command or a read of a replica on that node is about to be applied. */
  heard?(nodeId: number): void
  membersChanged?(change: ReplicasChange, ids?: LoggedMembersChange): void
}

/** The process that submitted a command, and the command's position. */
export interface EntryMeta extends Member {
  /** The command's number in the history of the state, from 1; the same on every replica. */
  readonly index: number
  /** True if this replica submitted the command. */
  readonly own: boolean
}

/** Replicas that have joined and left. One that restarted with the same process id is in both lists. */
export interface ReplicasChange {
  readonly members: readonly Member[]
  readonly left: readonly Member[]
  readonly joined: readonly Member[]
}

/**
 * What an algorithm calls: the state machine of a service, or the adapter of an application's. Each function may return
 * a promise, for which the next call waits. If `restore` or `membersChanged` throws, the replica closes.
 */
export interface LogMachine<Result, Snapshot = Uint8Array> {
  apply(command: Uint8Array, meta: EntryMeta): Result
  snapshot(): Snapshot
  /** The majority algorithm uses it instead of `snapshot`. */
  openSnapshot?(): MachineReading<SnapshotView>
  /** `index`: the number of commands in the history of the snapshot, if it is known. */
  restore(snapshot: Uint8Array, index?: number): void
  /** The majority algorithm uses it instead of `restore`, for a snapshot that arrives or is read in parts. */
  restoreInSteps?(input: SnapshotInput): RestoreSteps
  /** Called before `restore` with the number of commands in the snapshot, and with 0 when a new state starts. */
  stateBegan?(index: number): void
  /** The `outcomes` of the snapshot that the next `restore` gets, if that is this replica's own image. */
  expectOutcomes?(outcomes: Uint8Array | undefined): void
  /** Takes a snapshot at this version, or else at the present one, and throws it away. Services have none. */
  trySnapshot?(version: number | undefined): MachineReading<void>
  /** True while a call hangs, so that no snapshot can be expected. Services never hang. */
  readonly isStalled?: boolean
  membersChanged?(change: ReplicasChange): void
  /** The level, with any version, of the commands that follow; 1 until it is called. Also called before `restore`. */
  featureLevelChanged?(level: number): void
  /** The next entry has this time stamp, which may be below an earlier one. Only a versioned log has stamps. */
  stamped?(timeMs: number): void
  /** The state continues, but committed commands may have been lost. Called in log order on all replicas. */
  recovered?(term: Term): void
  /** True for a command that stores no data. It does not make its side of a partition win a merge. */
  isBookkeeping?(command: Uint8Array): boolean
}

/** The result of a call that reads the state. Commands wait for a promise, or only for its `released`, if any. */
export type MachineReading<Value> = Value | (PromiseLike<Value> & { readonly released?: PromiseLike<unknown> })

/** The allowed return types of `snapshot`. */
export type GivenSnapshot = Bytes | PromiseLike<Bytes>

/** The commands that this replica lost when a partition merged and the other side's state won. */
export interface Discarded {
  /** The number of lost commands; an upper bound if the histories diverged too long ago to be compared. */
  readonly count: number
  // Figures: history.ts: KEPT_COMMANDS, history.ts: KEPT_COMMAND_BYTES
  /** The most recent lost commands that are still known (at most 1024, and 1 MiB). */
  readonly commands: readonly AppliedCommand[]
}

/**
 * The state of a replica or witness.
 * - `joining`: nothing is known yet.
 * - `electing`: the replicas are choosing a state.
 * - `waiting`: this replica is about to receive the state, or too few nodes are present to start one.
 * - `active`: it applies commands.
 * - `readonly`: it holds the state, but there is no quorum.
 * - `closed`: it has stopped.
 */
export type ReplicaState = 'joining' | 'electing' | 'waiting' | 'active' | 'readonly' | 'closed'

/** Measures the wait for direct reports, which may be lost. */
export interface ReportTimer {
  /** Calls back at most once, unless `stop` comes first. */
  start(timedOut: () => void): void
  /** `hasArrived`: the wait shows how long the reports take. */
  stop(hasArrived: boolean): void
}

/** A request of `verify()`. */
export interface DigestRequest {
  readonly asker: Member
  readonly number: number
  /** The state id. */
  readonly history: string
}

/** With a `refusal`, the snapshot may have a wrong state, and must be dropped. */
export type SnapshotRelease = (refusal: Error | undefined) => void

export interface ReplicaOutput {
  /** Runs while direct reports are expected, and adapts to their delay. */
  readonly reportTimer?: ReportTimer
  /** Runs while none are expected, in case they are all lost. It adapts to the delay of commits by ordered reports. */
  readonly commitTimer?: ReportTimer
  /** Signals that `take` may have a message to send. */
  wake(): void
  /** Calls `step` in later turns of the event loop until it returns false. By default, all steps run at once. */
  runSteps?(step: () => boolean): void
  /** Calls back soon, after the disk write for the current events has started. One call at a time may wait. */
  afterWriteStarted?(call: () => void): void
  /** `state`, members or quorum may have changed. */
  changed(): void
  /** The state is about to be replaced, and these commands are lost. Called before `restore`. */
  discarded(lost: Discarded): void
  /** This replica cannot continue, for example because `restore` threw. */
  failed(error: unknown): void
  /** A snapshot leaves this replica only after `release`. Calls are released in order, at the latest at the close. */
  holdSnapshot?(release: SnapshotRelease): void
  /**
   * Compares the state that a snapshot is about to replace, whose state id is `history`. An earlier process may have
   * acknowledged up to `unapplied` further commands, or this one still may.
   */
  compareReplaced?(history: string, unapplied: number): 'equal' | 'different' | 'unknown'
  /** The state of another replica replaces one that `isDisputed`, or is different. */
  disputedStateReplaced?(): void
  /** The log is committed up to the place of this request, and no further. */
  digestRequested?(request: DigestRequest): void
  /** A member of the group is not a replica, and is ignored from now on. */
  ignored?(member: Member): void
  /** A member runs the optimistic algorithm, and this replica the majority algorithm. */
  optimistic?(member: Member): void
  /** The state is too large for a transfer. */
  tooLarge?(bytes: number): void
  /** The replica cannot write to its directory. Called with undefined when it can again. */
  diskTroubled?(error: Error | undefined): void
  /** Acknowledged commands are lost, or may be. */
  lost?(loss: WriteLoss): void
  /** The last batch in the directory was unreadable, and no other replica has it. */
  droppedBatch?(): void
  /** An assertion of the kernel has failed. The replica stops unless this returns 'continue'. */
  assertionFailed?(violation: string): 'continue' | 'stop'
  /** The log of this member differs from the local one. An election follows. */
  differed?(member: Member): void
  /** This member or the local replica has committed an entry that the other lacks. */
  conflicted?(member: Member): void
  /** The others wait for this member, and it has sent nothing for too long. An election follows. */
  leaderTimedOut?(member: Member): void
  /** A member does not support the feature level or version of the state, and has been refused. */
  refusedOlder?(member: Member, why: string): void
}

/** The directory of a replica, and those that its log records for the nodes. */
export interface RecordedDirectories {
  readonly own: ReplicaId
  readonly recorded: readonly ReplicaId[]
  /** Equal for all logs that continue one state. A restore starts another. */
  readonly origin: string
  /** The last term of the log, and the index of the last change of `recorded`. */
  readonly term: Term
  readonly index: number
}

export interface ReplicaHealth {
  /** True if this replica holds the state, commands are committed, and its directory has a vote if it needs one. */
  readonly isReady: boolean
  /** Acknowledged commands survive a power cut of all nodes. */
  readonly isDurable: boolean
  readonly featureLevel: number
  /** Changes when the state is replaced or may have lost commands. Undefined while this replica has no state. */
  readonly stateId: string | undefined
  /** The cluster id: the time of the last restore from a backup, or 0. */
  readonly restoredAt: number
  /** Why the state is in memory only; undefined if it is durable. */
  readonly memoryOnlyReason: string | undefined
  /** For a state in memory: the voters whose replicas have all reported that they have no directory. */
  readonly votersWithoutDirectory: readonly number[]
  /** For a state in memory: the voters that may have none, because this replica joined after their reports. */
  readonly unreportedVoters: readonly number[]
  /** The voters on which no replica holds the state; for a durable state, also those that cannot store it. */
  readonly missingVoters: readonly number[]
  /** The voters of a durable state that lack committed entries, and have stored nothing for some seconds. */
  readonly stalledVoters: readonly number[]
  /** The voters, unless they may be changing or this replica does not follow the log. */
  readonly settledVoters: readonly number[] | undefined
  /** True if the log is durable, and may contain writes. */
  readonly hasDurableWrites: boolean
  /** The era of the log, which a forced recovery raises. */
  readonly era: number
  /** Set if this replica has a directory and a durable log. */
  readonly directories?: RecordedDirectories | undefined
}

export interface NodeVersion {
  readonly nodeId: number
  /** The version of corosync-ts, or 'unknown'. */
  readonly version: string
}

export interface UpgradeState {
  readonly featureLevel: number
  /** The highest feature level of this release. */
  readonly supportedLevel: number
  /** Only for a replica of `replicate`, whose feature level is always 1: the version of its log. */
  readonly version?: number
  /** The `supportedVersion` of its state machine in this process. */
  readonly supportedVersion?: number
  /** The voters, and the other nodes with a replica. A node that runs two versions is listed twice. */
  readonly nodes: readonly NodeVersion[]
  /** Why the state stays below `supportedLevel` or `supportedVersion`. */
  readonly blockedReason?: string
  /** The part of `blockedReason` that a finalize does not override. */
  readonly finalizeRefusal?: string
}

/** The operations of the majority algorithm that concern its lifecycle, not its commands. */
export interface MajorityControl {
  readonly status: ReplicaHealth
  /** As in `status`, and cheap enough for every command. */
  readonly isDurable: boolean
  /** See consensus/positions.ts. */
  readonly position: string
  lacksPosition(position: string): boolean
  /** See consensus/features.ts. The array is replaced when it changes. */
  readonly histories: readonly Fingerprint[]
  /** The nodes in the ring that hold the log. */
  readonly holderNodes: readonly number[]
  /** Undefined while this replica follows no log. */
  readonly upgrade: UpgradeState | undefined
  /** Tries the snapshots that a finalize needs. The result tells if that is done. A failure appears in `upgrade`. */
  tryUpgrade(): () => boolean
  /** Proposes the feature level of this release in spite of holds, unless there is a `finalizeRefusal`. */
  finalize(): void
  readonly handover: HandoverState
  /** True if a voter that had a replica has rejoined the ring, and has none yet. */
  readonly hasReturningVoter: boolean
  /** The long operation that is in progress, if any. */
  readonly activity: TransferPhase | 'loading' | 'restoring' | undefined
  /** The ring lacks a majority of the voters. */
  readonly isPartitioned: boolean
  /** Why the forced recovery of the whole cluster must leave out this replica of an application. */
  readonly recoveryRefusal: string | undefined
  /** Defined while the state follows the cluster's quorum, and the current ring has it. */
  readonly quorateRing: QuorateRing | undefined
  /** Defined while the state follows a primary component. */
  readonly primary: PrimaryView | undefined
  /** Undefined if the log belongs to another primary component than this node. */
  readonly contents: LogContents | undefined
  /** Tells the algorithm that this replica has missed events of its process group, and is about to rejoin it. */
  missedEvents(): void
  /** Tells the algorithm that `hosts` or `primary` of its service options has changed. */
  hostsChanged(): void
  /** Like `sync`, but usually without a log entry. Other replicas do not see it, so it is no heartbeat. */
  read(resolve: () => void, reject: (error: unknown) => void): void
  /** Calls `read` once the state machine has applied all that is committed now. Fails if the replica closes first. */
  inspect<Value>(
    read: () => MachineReading<Value>,
    done: (value: Value) => void,
    failed: (error: unknown) => void,
  ): void
  /** The same for the state as an image has it. The caller must close the view. */
  snapshot(done: (state: SnapshotView) => void, failed: (error: unknown) => void): void
  /** The state machine has applied everything that is committed. */
  readonly isApplied: boolean
  /** The level and the members of the log at the index at which `snapshot` would read the state now. */
  readonly committedLog: { readonly level: number; readonly members: readonly ReplicaId[] }
  /** The state id of what the state machine has applied. Undefined unless this replica follows a log with it. */
  readonly appliedHistory: string | undefined
  /** The same, even while this replica is behind, and waits for a transfer. Undefined if its state was outvoted. */
  readonly lastHistory: string | undefined
  /** Closes this replica, whose state differs from a majority's. Its next start needs the state of another one. */
  stopAsOutvoted(error: Error): void
  /** The state has differed from another, and no majority has agreed with it since. The directory records this. */
  isDisputed: boolean
  /** Every member holds the log, as a replica or as a witness. */
  readonly haveAllMembersLog: boolean
  /** Asks for `digestRequested` on all followers, before any later `sync`. A change of the members may drop it. */
  requestDigests(number: number): void
  /** Announces that this replica is closing. */
  depart(): void
  /** True once no other member, and no record of a clean stop, waits for this replica's departure announcement. */
  readonly hasDeparted: boolean
  /** The term of a recovery that has lost no command, because all voters had stopped cleanly. */
  readonly completeRecovery: Term | undefined
  readonly logProgress: LogProgress
  /** The nodes that have reported a log of at least this length: on disk, if the state is durable. */
  nodesReaching(length: number): readonly number[]
  /**
   * Returns a function that polls whether a majority has stored every entry committed so far: true once it has,
   * undefined until then, and false if it never will.
   */
  watchStored(): () => boolean | undefined
}

/** Cancels a command. The algorithm sets `withdraw` when it gets the command. */
export interface Withdrawal {
  /** Returns true if the command will never be applied. Its callbacks may not be called afterwards. */
  withdraw(): boolean
}

/** A replication algorithm: the logic of a replica, without process groups or timers. It reports through callbacks. */
export interface ReplicationAlgorithm<Result> {
  readonly state: ReplicaState
  /** All replicas in the group. */
  readonly members: readonly Member[]
  /** The replicas that hold the state. */
  readonly established: readonly Member[]
  /** The number of commands applied in the state's history. */
  readonly index: number
  /** The number of commands that are not acknowledged yet. */
  readonly pending: number
  /** The number of decided entries or messages that wait for the state machine. */
  readonly lag: number
  /** True if this replica cannot proceed until other replicas have replied. */
  readonly awaitsReplies: boolean
  /** Why no command is committed. */
  readonly blockingReason?: ReplicaObstacle | undefined
  readonly voters?: readonly number[]
  /** The lifecycle operations of the majority algorithm; undefined for the optimistic one. */
  readonly control?: MajorityControl | undefined
  /** Reports whether a ring has the cluster's quorum. Relevant only for a state that uses `followsQuorum`. */
  quorumChanged?(ringSeq: number, isQuorate: boolean): void
  /**
   * Submits a command. `placed` may be called before the result, once the command's position in the total order is
   * fixed. With a `withdrawal`, the caller may take the command back.
   */
  submit(
    command: Uint8Array,
    resolve: (result: Result) => void,
    reject: (error: unknown) => void,
    placed?: () => void,
    withdrawal?: Withdrawal,
  ): void
  sync(resolve: () => void, reject: (error: unknown) => void): void
  /** The next message to send, if any. Messages must be sent in the order in which they are taken. */
  take(): Uint8Array | undefined
  /** A callback to run once the message that was taken last has been ordered. */
  readonly placed?: (() => void) | undefined
  close(error: Error): void
  membershipChanged(everyone: readonly Member[], left: readonly MemberChange[], joined: readonly MemberChange[]): void
  messageDelivered(from: Member, bytes: Uint8Array): void
  ringChanged?(ring: { readonly nodeId: number; readonly seq: number }, nodes: readonly number[]): void
  uncertain?(nodes: readonly number[], isTorn: boolean): void
  repliesTimedOut(replicas?: readonly Member[]): readonly Member[]
  /** To be called regularly. A replica that has confirmed nothing since the last call may be left out. */
  confirmationsTimedOut?(): void
  /** To be called when the quorum timeout has expired. */
  quorumTimedOut?(): void
  /** Present if the algorithm needs safe delivery. Called before the first event if the group lacks that. */
  confirmByMessage?(): void
  /** Called after a join if the engine accepts direct receipts (JOIN_DIRECT_RECEIPTS). Events may precede the call. */
  useDirectReceipts?(): void
  /** How many further direct receipts may stay unread until the next event. Only an event can lower it. */
  readonly idleReceipts?: number
  /** With `isGuarded`, it has no effect while there is a `recoveryRefusal`. */
  forceRecovery?(isGuarded?: boolean): boolean
  setVoter?(nodeId: number, isVoter: boolean, resolve: () => void, reject: (error: unknown) => void): void
}

export interface QuorateRing {
  readonly seq: number
  readonly nodes: readonly number[]
  /** Nothing can have been committed without this replica. */
  readonly isInSync: boolean
}

/** The number of entries in the local log, and how many of them are committed. */
export interface LogProgress {
  readonly length: number
  readonly committed: number
}
