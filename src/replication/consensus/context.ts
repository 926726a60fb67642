// The interfaces that the parts of a replica share: its options and components, the current ring, and its outputs.

import type { HostReport } from '../../base/wire/host-report.js'
import type { SnapshotView } from '../../connection/codecs/snapshot-view.js'
import type { CleanStops } from './clean-stops.js'
import type { LogComparison } from './comparison.js'
import type { PrimaryLineage } from './election/primary-lineage.js'
import type { SilentHolders } from './election/silent-holders.js'
import type { ReplicaGroup } from './group.js'
import type { Journal, Replayed, ReplicaStorage, StoredState } from './journal.js'
import type { Kernel } from './kernel/kernel.js'
import type { ReplacementLoss } from './kernel/losses.js'
import type { CommittedEntry } from './log.js'
import type { AnyGroupMessage } from './messages.js'
import type { LocalClock, NodeClocks } from './node-clocks.js'
import type { TransferPhase } from './open-term.js'
import type { PendingCommands } from './pending-commands.js'
import type { ReplicaQuorum } from './quorum/rules.js'
import type { ReplicaAddress, ReplicaId } from './replica-id.js'
import type { Certainty } from './status/certainty.js'
import type { StatusRequest } from './status/report.js'
import type { InterruptedTransfer } from './transfer/interrupted-transfer.js'
import type { SentTransfers } from './transfer/sent-transfers.js'
import type { TransferPace } from './transfer/transfer-pace.js'
import type { UsedState } from './used-state.js'

/** Decodes a snapshot beside the current state, as it arrives. */
export interface StateReceiver {
  /** Takes ownership of the next bytes. */
  push(chunk: Uint8Array): void
  /** The bytes that wait for the decoder. */
  queuedBytes?(): number
  /**
   * Like `ConsensusOutput.restore`, after the last bytes. `tailUpTo` returns the entries of the replaced log, after its
   * commit index and up to that length, that the snapshot includes; or undefined if that is unknown.
   */
  install(index: number, tailUpTo?: (length: number) => readonly Replayed[] | undefined): void
  /** Drops the snapshot, unless it was installed. */
  close(): void
}

export interface ConsensusOutput {
  /** A new replicated state was created from the current state of this replica's state machine. */
  founded(): void
  /** Called exactly once for each committed entry, in log order. */
  committed(committed: CommittedEntry): void
  /** A local command will never be applied, because this replica was removed from the group after sending it. */
  refused(number: number): void
  /** A local command was committed, but its result is lost: this replica received a snapshot instead of the entry. */
  resultLost(number: number): void
  /** Requests a snapshot of the state machine that includes all entries committed so far. `done` must close a view. */
  snapshot(done: (state: Uint8Array | SnapshotView) => void): void
  /** The same for a transfer, if that needs more checks than an image. */
  snapshotToSend?(done: (state: Uint8Array | SnapshotView) => void): void
  /** True while a call of the state machine hangs, so that no snapshot can be expected. */
  readonly isMachineStalled?: boolean
  /** False while the log must not rise to this level. The owner calls `hostsChanged` when that may have changed. */
  mayRise?(level: number): boolean
  /**
   * The state is too large to transfer. Called on the donor and on the replicas that wait for the state. Commits
   * continue without those replicas. The transfer is retried when a replica joins or the ring changes.
   */
  tooLarge(bytes: number): void
  /**
   * This replica cannot take part, because the group's state is durable and it has no durable storage, or vice versa.
   * It sends no further messages.
   */
  unfit(isStateDurable: boolean): void
  /** Replaces the state machine's state with a snapshot taken at `index`, of a later or an unrelated state. */
  restore(state: Uint8Array, index: number): void
  /** A snapshot starts to arrive. Without a receiver, it is passed to `restore` in one piece. */
  receive?(byteLength: number): StateReceiver | undefined
  /** Like `levelChanged` and `restore`, at a restart. Needed if the storage defers states. */
  load?(state: StoredState): void
  /** The feature level of the entries that follow. Also called before each `restore`. */
  levelChanged?(level: number): void
  /** Reports that acknowledged commands have been lost, or may have been. */
  lost?(loss: WriteLoss): void
  /** A member asks for a digest of the state at the current end of the log. */
  digestRequested?(asker: ReplicaId, request: number): void
  /** The last batch in the directory was unreadable, and no other replica has it. */
  droppedBatch?(): void
  /** Another follower of the term has a different log, which is always a fault. An election follows. */
  differed?(replica: ReplicaId): void
  /** This replica or that one has committed an entry that the log of the other lacks. */
  conflicted?(replica: ReplicaId): void
  /** The others wait for this member, and it has sent nothing for too long. An election follows. */
  leaderTimedOut?(replica: ReplicaId): void
  /** A member does not support the feature level of the log, and has been refused. */
  refusedOlder?(replica: ReplicaId): void
  /** This replica must not join the group's state, and sends no further messages. `level`: the one that it lacks. */
  halted?(reason: HaltReason, level?: number): void
  /** An invariant is violated, and nothing is stored, committed or sent any more. By default the error is thrown. */
  violated?(error: Error): void
  /** An assertion of the kernel has failed, and the replica continues. By default an error is thrown. */
  assertionFailed?(violation: string): void
}

/**
 * How acknowledged writes were lost. `discarded`: this replica had committed `entries` entries that the group's log
 * lacks. `recovered`: the state continues from a log that may be incomplete. `emptied`: a state that was in use is
 * gone, and a new one has started.
 */
export type WriteLoss =
  | { readonly kind: 'discarded'; readonly entries: number; readonly cause: ReplacementLoss }
  | { readonly kind: 'recovered' | 'emptied' }

/**
 * Why a replica must not join the group. `diverged`: its committed history differs from the group's. `outdated`: the
 * group uses a higher level. `old cluster`: the group has since been restored from a backup. `restored`: this
 * replica was restored from a backup, and the group was not. `other cluster`: this replica has a durable state with
 * writes, and the group's state was created independently of it. `ahead`: it has diverged, and has committed writes
 * that the group lacks. `old member`: the log is below the lowest running level, and a member does not support that.
 */
export type HaltReason = 'diverged' | 'ahead' | 'outdated' | 'old member' | 'old cluster' | 'restored' | 'other cluster'

/** Detects that this node's ring has stood still for so long that the other nodes may have continued without it. */
export interface PauseSource {
  /** Increases whenever a pause is detected. */
  readonly count: number
  /** Calls back, never synchronously, once `count` includes all pauses before this call. */
  refresh(done: () => void): void
}

/** The facts that a replica takes from the marker of its own host. */
export interface StoredStateFacts {
  /** True if the host may have a stored state that this replica has not read. */
  readonly hasUnreadState: boolean
  /** True if the host has taken part in a durable state. */
  readonly wasDurable: boolean
}

/** The hosts of the ring, including those on which no replica runs. */
export interface RingHosts {
  /** False from a change of the ring or its replicas until the reports have been read again. */
  readonly areKnown: boolean
  /** Undefined if the node is not in the ring, or reports nothing: C corosync, an older release, the wire of 1.4. */
  of(nodeId: number): HostReport | undefined
  readonly local: StoredStateFacts
}

/** `own` includes the ancestors of this node's history. The logs of a `defeated` one are replaced. */
export type HistoryRelation = 'own' | 'defeated' | 'unknown'
/** Where a moved disk has been, compared with its host. The MAC address of an interface without a link is unknown. */
export type FormerHosts = 'any host' | 'same or unknown host' | 'same host'

/** The facts that a node has stored beside the directory of one log. */
export interface PrimaryLabel {
  /** The root of the history under which the stored log had its last term. */
  readonly root: number | undefined
  /** Determines the id under which the directory votes. */
  readonly identity: { readonly nodeId: number; readonly salt: number } | undefined
  storeRoot(root: number): void
}

/** This node's decision about the primary component (../primary/voting.ts). */
export interface PrimaryView {
  /** Undefined until it is decided for that ring. */
  isPrimary(ringSeq: number): boolean | undefined
  /** The root of the history, while this ring is its primary. */
  readonly root: number | undefined
  relationTo(root: number): HistoryRelation
  /** True if release 0.3.0 has stored this history, and no merge has left the choice of a state to the logs. */
  readonly outranksOlderRelease: boolean
  /** False while the node's disk has another history, to which a restart would credit the data of that one. */
  mayStoreLogOf(root: number | undefined): boolean
  /** The nodes of this ring whose history ranks above this node's data, but lacks a quorum. */
  readonly outrankedBy: readonly number[]
  /** The nodes of this ring whose data ranks below this node's history. */
  readonly outranked: readonly number[]
  /** True if a member of the last primary is here at a new node id, or a moved disk has the id of an absent one. */
  readonly hasMovedDisk: boolean
  /** The ids that a directory had before its node has moved. */
  formerIdsOf(directoryId: ReplicaId, hosts: FormerHosts): readonly ReplicaId[]
  /** The nodes of the last primary, in ascending order. It is the same array until they change. */
  readonly members: readonly number[]
  /** The voters of a new state. Empty if no node has a directory. */
  readonly founders: readonly number[]
  /** The founders that are not in this ring, or have lost their directory. */
  readonly absentFounders: readonly number[]
  /** The nodes for which this ring waits. */
  readonly missing: readonly number[]
  /** The nodes of this ring that wait for an operator to choose their folder. */
  readonly withOtherFolder: readonly number[]
  readonly isChanging: boolean
  /** False for a node of this ring that does not have the setting. */
  takesPart(nodeId: number): boolean
  forceRecovery(): void
}

/**
 * A coordination service has feature levels, and becomes durable when all voters have a directory. Only
 * quorum/rules.ts reads `commitsInMemory` and `followsQuorum`.
 */
export interface ServiceOptions {
  /** The highest feature level that this replica supports. */
  readonly level: number
  /** The operator's hold: a state rises above this level only when it is finalized. */
  readonly maxLevel?: (() => number) | undefined
  /** False while the directory has no room for the image that a switch of level writes. */
  readonly hasRoomForImage?: (() => boolean) | undefined
  /** The version of this release, which the other members show to operators. */
  readonly version?: string | undefined
  /** Commits do not wait for disks. After a restart of too many voters, the log continues with a possible loss. */
  readonly commitsInMemory?: boolean | undefined
  /** Commits need the cluster's quorum, and a minority of the voters may take over. */
  readonly followsQuorum?: boolean | undefined
  /** From feature level 6 on, it replaces `followsQuorum`. */
  readonly primary?: PrimaryView | undefined
  readonly primaryLabel?: PrimaryLabel | undefined
  /** Relevant only with `followsQuorum`. */
  readonly pauses?: PauseSource | undefined
  /**
   * From feature level 4 on, a replica that leaves the group keeps its resources, so its pending commands stay valid
   * when it returns.
   */
  readonly keepsAbsentOwners?: (() => boolean) | undefined
  /** Calls fail if nothing is committed for this many seconds, even though the replica seems to have a quorum. */
  readonly stallSeconds?: (() => number) | undefined
  /** Returns the processes on this ring that run a replica, including those excluded from the view. */
  readonly running?: (() => readonly ReplicaAddress[] | undefined) | undefined
  /**
   * Only for locks. Calls `done`, never synchronously, once that replica holds nothing and can renew no lease without
   * reading the log, and then `hostsChanged`. It returns a function that cancels this.
   */
  readonly revokeLeases?: ((replica: ReplicaAddress, done: () => void) => () => void) | undefined
  /** Returns true while another service of this process may still turn out to have the data of another cluster. */
  readonly mayBeOfOtherCluster?: (() => boolean) | undefined
  readonly hosts?: RingHosts | undefined
  /** A snapshot that replicas without feature levels reject with a clear error. */
  readonly refusal?: Uint8Array | undefined
}

/** The versions of an application's state machine that a replica can apply. */
export interface MachineVersions {
  /** The highest one. A witness applies nothing, and so supports all. */
  readonly supported: number
  /** The application's hold: the log rises above this version only when it is finalized. */
  readonly held?: number | undefined
  /** The version of this release, which the other members show to operators. */
  readonly release: string
  /** For the time stamps of a versioned log. */
  readonly clock: LocalClock
  /** The highest time stamp that this replica has applied. A witness has none. */
  readonly loggedTimeMs?: () => number
}

/** The host reports of a ring, as they concern the state of one application. */
export interface StoringNodes {
  /** The nodes that report its name. */
  readonly likely: readonly number[]
  /** The nodes that report all the names that they store. */
  readonly known: readonly number[]
}

export interface ConsensusOptions {
  readonly self: ReplicaId
  /** All configured nodes. A new state is created only when all of them are present. */
  readonly configured: readonly number[]
  /** The voters of a new state. */
  readonly voters: readonly number[]
  /** Nodes that must hold the log for entries to be committed, where that is more than a majority of the voters. */
  readonly quorum?: number
  readonly output: ConsensusOutput
  /** Storage for the data that must survive a restart of the replica. */
  readonly storage?: ReplicaStorage
  /**
   * The id of this replica's fsynced directory, which is the id of the replica that created it. If it is set without
   * `service`, the state must be durable.
   */
  readonly directoryId?: ReplicaId
  readonly service?: ServiceOptions | undefined
  /** Without it, the replica of an application supports only version 0. */
  readonly versions?: MachineVersions | undefined
  /** For an application: the nodes of this Totem ring that may store its state. Undefined until that is known. */
  readonly storingNodes?: ((ringSeq: number) => StoringNodes | undefined) | undefined
  /** Returns the nodes whose replicas run, but are excluded from the view because they have not answered. */
  readonly excluded?: () => readonly number[]
  /** Whether a member has joined the group before or after this one. Undefined if they have met in a merge. */
  readonly joinOrderOf?: (member: ReplicaAddress) => 'earlier' | 'later' | undefined
  /** Bytes of state per message. */
  readonly chunkBytes?: number
  /** The bytes of entries that one `step` handles. */
  readonly stepBytes?: number | undefined
  /** The largest state, in bytes, that this replica sends to others. */
  readonly stateBytes?: number
  /** The most bytes of commands that may be buffered during a state transfer. */
  readonly backlogBytes?: number
}

export type OwnRequest = Partial<Pick<StatusRequest, 'answered' | 'asks' | 'recovery'>>

export interface ReplicaContext {
  readonly options: ConsensusOptions
  readonly kernel: Kernel
  readonly rules: ReplicaQuorum
  readonly journal: Journal
  readonly certainty: Certainty
  readonly cleanStops: CleanStops
  readonly usedState: UsedState
  readonly group: ReplicaGroup
  readonly pending: PendingCommands
  readonly comparison: LogComparison
  readonly lineage: PrimaryLineage
  readonly silentHolders: SilentHolders
  /** Undefined without `options.versions`. */
  readonly clocks: NodeClocks | undefined
  /** These three outlast a term, so that a transfer does. */
  readonly sent: SentTransfers
  readonly interrupted: InterruptedTransfer
  readonly pace: TransferPace
  readonly transferPhase: TransferPhase | undefined
  /** This replica has the whole log of the open term, and appends to it. */
  readonly follows: boolean
  /** The nodes in the current ring. */
  readonly nodes: readonly number[]
  /** The same with the nodes of excluded replicas, if the ring is a view. */
  readonly totemNodes: readonly number[] | undefined
  readonly totemRingSeq: number
  /** True while every delivered message is known to have reached all nodes of the ring. */
  readonly isCertain: boolean
  /** True from the end of a Totem ring until a view of the next one. The end of a view alone does not set it. */
  readonly isRingEnding: boolean
  /** False if all members have safe delivery, so that no log can have missed a message at the end of a ring. */
  readonly mayHaveGaps: boolean
  /** True if the process group accepts reports that need not be ordered. */
  readonly usesDirectReports: boolean
  /** False if this replica has joined its view after the start, so that it may have missed an OPEN. */
  readonly hasSeenWholeView: boolean
  /** While the ring ends: its nodes that move on with this one. Undefined if the members have changed since. */
  readonly survivors: readonly number[] | undefined
  readonly send: (message: AnyGroupMessage) => void
  /** Stops this replica because it has durable storage and the group's state is not durable, or vice versa. */
  readonly refuse: (isStateDurable: boolean) => void
  readonly halt: (reason: HaltReason, level?: number) => void
  /**
   * True if the ring is known to have the cluster's quorum. Always true if the service does not use `followsQuorum`.
   */
  readonly isQuorate: boolean
  /** The decision of `service.primary` for this ring. */
  readonly isInPrimary: boolean | undefined
  /** False while a state that follows the cluster's quorum must not commit. */
  readonly mayCommit: boolean
  /** The index up to which the log is committed and, for a durable state, also stored on a quorum of disks. */
  readonly securedLength: number
  /** How often this replica has been removed from the group. A command sent before the last removal is void. */
  readonly departures: number
  /** The others continue without this replica. `forNode`: one of them runs on this node, and takes its vote. */
  stayBehind(forNode: boolean): void
  /** Ends the open term, and starts another election on the same ring. */
  electAgain(): void
  reportStatus(request?: OwnRequest): void
}
