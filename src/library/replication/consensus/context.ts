// What the parts of a replica share: its own things, the ring it is on, and the way out.

import type { ReplicaGroup } from './group.js'
import type { Journal, ReplicaStorage } from './journal.js'
import type { CommittedEntry } from './log.js'
import type { ReplicaMemory } from './memory.js'
import type { AnyGroupMessage, StatusReport } from './messages.js'
import type { PendingCommands } from './pending-commands.js'
import type { ReplicaId } from './replica-id.js'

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
  /**
   * Of a replica that waits for its storage: the state is durable. Names the directory, after the replica that made it.
   */
  readonly home?: ReplicaId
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
  reportStatus(extra?: Partial<Pick<StatusReport, 'answered' | 'asks' | 'orders'>>): void
}
