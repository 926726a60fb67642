// The program's part of replicated state, what it is told, and what a replica's owner drives: types only, shared by
// replicas that answer when a command is committed (committed-core.ts) and those that answer when it is applied
// (replica-core.ts).

import type { Bytes } from '../../core/arguments.js'
import type { Member, MemberChange } from '../../core/events.js'
import type { ReplicaObstacle } from './blocking-reason.js'
import type { AppliedCommand } from './history.js'

export interface CommandMeta extends Member {
  /** The command's number in the history of the state, from 1; the same on every replica. */
  readonly index: number
  /** Submitted by this replica. */
  readonly own: boolean
}

/** Replicas that have come and gone. One that was restarted under its process id is in both lists. */
export interface ReplicasChange {
  readonly members: readonly Member[]
  readonly left: readonly Member[]
  readonly joined: readonly Member[]
}

/**
 * The program's part. `apply` must depend on nothing but the state and its arguments. Each function may return a
 * promise: the next call waits until it is settled.
 */
export interface StateMachine<Result, Snapshot = Uint8Array> {
  apply(command: Uint8Array, meta: CommandMeta): Result
  /** The whole state. */
  snapshot(): Snapshot
  /** Replaces the whole state. */
  restore(snapshot: Uint8Array): void
  /**
   * With a quorum: replicas have come or gone. Called between the same two commands on every replica, so that it may
   * change the state, for example free the locks of those that left.
   */
  membersChanged?(change: ReplicasChange): void
}

/** What `snapshot` may return. */
export type GivenSnapshot = Bytes | PromiseLike<Bytes>

/** What this replica gave up when a partition was merged and the other side's state prevailed. */
export interface Discarded {
  /** How many commands; an upper bound where the histories parted too long ago to be compared. */
  readonly count: number
  /** The last of them that are still known (up to 1024, 1 MiB). */
  readonly commands: readonly AppliedCommand[]
}

/**
 * `joining`: nothing is known yet. `electing`: the state that holds is being found. `waiting`: this replica is to get
 * the state of others, or too few nodes are there to begin with one. `active`: it applies commands. `readonly`: it
 * holds the state, but without the quorum nobody applies commands.
 */
export type ReplicaState = 'joining' | 'electing' | 'waiting' | 'active' | 'readonly' | 'closed'

export interface ReplicaOutput {
  /** There may be something to `take`. */
  wake(): void
  /** `state`, members or quorum may have changed. */
  changed(): void
  /** The program's state is about to be replaced, and this is lost. Called before `restore`. */
  discarded(lost: Discarded): void
  /** The program's snapshot or restore has thrown: this replica cannot go on. */
  failed(error: unknown): void
  /** A member of the group is no replica, and is left out from now on. */
  ignored?(member: Member): void
  /** A member runs an older version. While it is there, all do as it does; or it has come too late, and waits. */
  outdated?(member: Member, isWaiting: boolean): void
  /** The last older member has gone: commands are answered when they are committed. */
  upgraded?(): void
  /** The state has so many bytes that replicas that lack it cannot get it. */
  tooLarge?(bytes: number): void
  /** The replica cannot write to its directory. Undefined: it can again. */
  diskTroubled?(error: Error | undefined): void
}

/** A replica without its groups and timers. Results are called back. */
export interface ReplicationAlgorithm<Result> {
  readonly state: ReplicaState
  /** All replicas in the group. */
  readonly members: readonly Member[]
  /** Those that hold the state. */
  readonly established: readonly Member[]
  /** Commands in the history of the state. */
  readonly index: number
  /** Commands that have no answer yet. */
  readonly pending: number
  /** It cannot get on before others have answered. */
  readonly awaitsReplies: boolean
  /** Why no command is committed. */
  readonly obstacle?: ReplicaObstacle | undefined
  readonly voters?: readonly number[]
  /** `placed`: see `submit` of a replica. */
  submit(
    command: Uint8Array,
    resolve: (result: Result) => void,
    reject: (error: unknown) => void,
    placed?: () => void,
  ): void
  sync(resolve: () => void, reject: (error: unknown) => void): void
  /** The next message to be sent, if there is one. What is taken must be sent, in this order. */
  take(): Uint8Array | undefined
  /** To be called when the message that was taken last has its place in the order. */
  readonly placed?: (() => void) | undefined
  close(error: Error): void
  membershipChanged(everyone: readonly Member[], left: readonly MemberChange[], joined: readonly MemberChange[]): void
  messageDelivered(from: Member, bytes: Uint8Array): void
  ringChanged?(ring: { readonly nodeId: number; readonly seq: number }, nodes: readonly number[]): void
  uncertain?(nodes: readonly number[], isTorn: boolean): void
  repliesTimedOut(replicas?: readonly Member[]): readonly Member[]
  /** To be called regularly. A replica that has confirmed nothing since the last call may be left out. */
  confirmationsTimedOut?(): void
  /** The quorum has been missing for as long as commands wait for it. */
  readonly quorumTimedOut?: (() => void) | undefined
  begin?(): boolean
  setVoter?(nodeId: number, isVoter: boolean, resolve: () => void, reject: (error: unknown) => void): void
}
