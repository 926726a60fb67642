// What the parts of a replica share: its own things, the ring it is on, and the way out.

import type { ReplicaGroup } from './group.js'
import type { Journal, ReplicaStorage } from './journal.js'
import type { CommittedEntry } from './log.js'
import type { ReplicaMemory } from './memory.js'
import type { AnyGroupMessage, StatusReport } from './messages.js'
import type { PendingCommands } from './pending-commands.js'
import type { ReplicaAddress, ReplicaId } from './replica-id.js'

export interface ConsensusOutput {
  /** A new state begins, with that of this replica's program as it is. */
  founded(): void
  /** In order, each once. */
  committed(committed: CommittedEntry): void
  /** An own command was not applied, and never will be: this replica was declared gone since it was sent. */
  refused(number: number): void
  /** An own command was committed, and this replica got the state that follows from it instead of the entry. */
  resultLost(number: number): void
  /** Wants the program's state as it is after all that was committed so far. */
  snapshot(done: (state: Uint8Array) => void): void
  /**
   * The state, of that many bytes, is too large to be given. Told to the replica that was to give it, and to those that
   * wait for it. Commits continue without them. It is tried again when a replica comes or the ring changes.
   */
  tooLarge(bytes: number): void
  /**
   * This replica cannot take part: the state of the group is durable and it has no durable storage, or the other way
   * round. It is silent from here on.
   */
  unfit(isStateDurable: boolean): void
  /** Replaces the program's state by that after the entry at `index`: a later one, or one of another beginning. */
  restore(state: Uint8Array, index: number): void
  /** The feature level of the entries that follow. Also called before each `restore`. */
  levelChanged?(level: number): void
  /** Acknowledged commands are lost, or may be. */
  lost?(loss: WriteLoss): void
  /** The last batch in the directory was unreadable, and no other replica has it. */
  droppedBatch?(): void
  /** A member does not support the feature level of the log, and has been refused. */
  refusedOlder?(replica: ReplicaId): void
  /** This replica must not join the state of the group. It is silent from here on. */
  halted?(reason: HaltReason): void
}

/**
 * `discarded`: this replica had committed `entries` that the log of the group lacks. `recovered`: the state continues
 * from a log that may be incomplete. `emptied`: a state that was in use is gone, and a new one has started.
 */
export type WriteLoss =
  | { readonly kind: 'discarded'; readonly entries: number }
  | { readonly kind: 'recovered' | 'emptied' }

/**
 * `diverged`: its committed history differs from that of the group. `outdated`: the group uses a higher feature level.
 * `old cluster`: the group was restored from a backup since. `restored`: this replica was, and the group was not.
 */
export type HaltReason = 'diverged' | 'outdated' | 'old cluster' | 'restored'

/** A coordination service has feature levels, and becomes durable when all voters have a directory. */
export interface ServiceOptions {
  /** The highest feature level that this replica supports. */
  readonly level: number
  /** Commits do not wait for disks. After a restart of too many voters, the log continues with a possible loss. */
  readonly commitsInMemory?: boolean | undefined
  /** Commits need the cluster's quorum, and a minority of the voters may take over. */
  readonly followsQuorum?: boolean | undefined
  /** Releases up to this feature level need a majority for this service, so all replicas do. The default is 1. */
  readonly majorityUpToLevel?: number | undefined
  /** From level 3 on, a replica that leaves keeps what it owns, so its commands stay valid when it returns. */
  readonly keepsAbsentOwners?: boolean | undefined
  /** Calls fail if nothing is committed for this many seconds, even though the replica seems to have a quorum. */
  readonly stallSeconds?: (() => number) | undefined
  /** The processes on this ring that run a replica, including those that are left out. */
  readonly running?: (() => readonly ReplicaAddress[] | undefined) | undefined
  /** A snapshot that replicas without feature levels reject with a clear error. */
  readonly refusal?: Uint8Array | undefined
}

export interface ConsensusOptions {
  readonly self: ReplicaId
  /** Nodes of the cluster. A new state begins only when all of them are there. */
  readonly configured: readonly number[]
  /** The voters of a new state. */
  readonly voters: readonly number[]
  /** Nodes that must hold the log for entries to be committed, where that is more than a majority of the voters. */
  readonly quorum?: number
  readonly output: ConsensusOutput
  /** For what is to outlast the replica. */
  readonly storage?: ReplicaStorage
  /** Names a synced directory, after the replica that made it. Without `service`, the state must then be durable. */
  readonly home?: ReplicaId
  readonly service?: ServiceOptions | undefined
  /** Bytes of state per message. */
  readonly chunkBytes?: number
  /** Largest state that this replica gives to others. */
  readonly stateBytes?: number
  /** Bytes of commands that may wait while the state comes. */
  readonly backlogBytes?: number
}

export interface ReplicaContext {
  readonly options: ConsensusOptions
  readonly journal: Journal
  readonly memory: ReplicaMemory
  readonly group: ReplicaGroup
  readonly pending: PendingCommands
  /** Nodes of the ring. */
  readonly nodes: readonly number[]
  /** What is delivered has reached all of them. */
  readonly isCertain: boolean
  readonly send: (message: AnyGroupMessage) => void
  /** The state has another durability than this replica. */
  readonly refuse: (isStateDurable: boolean) => void
  readonly halt: (reason: HaltReason) => void
  /** The ring is known to have the cluster's quorum; always true unless the state follows that. */
  readonly isQuorate: boolean
  /** False while a state that follows the cluster's quorum must not commit. */
  readonly mayCommit: boolean
  /** Up to this index, the log is committed and survives whatever the state is meant to survive. */
  readonly securedLength: number
  /** How often this replica was declared gone. A command that was sent before the last time is void. */
  readonly departures: number
  reportStatus(extra?: Partial<Pick<StatusReport, 'answered' | 'asks' | 'orders' | 'isTakeover'>>): void
}
