// The state machine that an application passes to `replicate()`, and the arguments of its functions.

import type { Bytes } from '../../connection/core/validation/arguments.js'
import type { EntryMeta, ReplicasChange } from '../machine/types.js'

/** The last argument of every function of a state machine. */
export interface MachineMeta {
  /** The version of the log at this point, which is the same on every replica. 0 until a declared one takes effect. */
  readonly version: number
}

/** The second argument of `apply`: the process that submitted the command, and the command's position and time. */
export interface CommandMeta extends EntryMeta, MachineMeta {
  /**
   * Milliseconds since 1970. The time is the same on every replica, and never goes back. It is undefined while the
   * log is at version 0. Reading it throws a TypeError if the state machine has no `supportedVersion`.
   *
   * It follows the median of the replicas' clocks at the time of sending, so one wrong clock of three has no effect. If
   * most clocks are set back, it does not advance until they reach it again.
   */
  readonly timeMs: number | undefined
}

/** The argument of `snapshot`. */
export interface SnapshotMeta extends MachineMeta {
  /** Lets commands continue before the snapshot is complete. Call it when you have copied all that you still need. */
  release(): void
}

/** The second argument of `restore`. `version` is that of the snapshot. */
export interface RestoreMeta extends MachineMeta {
  /** The same bytes, in the chunks that `snapshot` has given. The event loop runs between them. */
  readonly chunks: AsyncIterable<Uint8Array>
}

/** The result of `snapshot`: the whole state, or its chunks. */
export type Snapshot = Bytes | PromiseLike<Bytes> | Iterable<Bytes> | AsyncIterable<Bytes>

/**
 * The application's state machine, for `replicate`. Each function may return a promise. The next call waits for it, so
 * it must not depend on a later command. If `restore` or `membersChanged` throws, the replica closes with that error.
 */
export interface StateMachine<Result, Saved = Uint8Array> {
  /**
   * The highest version that this code supports, from 1. Raise it whenever a command gets another effect, or a snapshot
   * another format, and keep the old behaviour for a lower `meta.version`.
   *
   * A new state starts at the highest version that its replicas support. Before an existing one rises, a replica tries
   * its `snapshot` at the new version, and `blockedReason` of `upgradeStatus` names a failure. Commands then wait until
   * a majority has stored a snapshot. A voter that has never run a replica holds the version until `finalizeUpgrade`.
   * Without `fsync` it blocks that call too, so run a witness there, or remove its vote.
   */
  readonly supportedVersion?: number
  /**
   * Applies a command. It must be deterministic: use `meta.timeMs`, and put random numbers into the command. Its result
   * or error settles `submit` on the replica that submitted the command. It must throw on all replicas or on none: one
   * that differs from a majority closes.
   *
   * A replica that has received the state catches up in short steps. If the membership changes meanwhile, it applies
   * the remaining commands at once, because it may have their only copy. That can block the event loop.
   */
  apply(command: Uint8Array, meta: CommandMeta): Result
  // Figures: SNAPSHOT_TIMEOUT_TICKS * REPLICA_TICK_MS, call-watch.ts: HANG_MS
  /**
   * Returns the whole state in the format of `meta.version`, as bytes or as an iterable of chunks. Chunks need version
   * 1 or later. Commands wait until the last one, or until you call `meta.release()`. It is also called at the start,
   * as a check, and at `close`. If it throws, the replica logs that and continues.
   *
   * A state that began without a version needs its earlier, whole format while `meta.version` is 0. A synchronous call
   * may take 30 s, and a promise or a chunk 10 s, before another replica is asked for the state.
   */
  snapshot(meta: SnapshotMeta): Saved
  /** Replaces the whole state with a snapshot. */
  restore(snapshot: Uint8Array, meta: RestoreMeta): void
  /**
   * Called when replicas join or leave, with a majority quorum only. It runs between the same two commands on every
   * replica, so it may change the state, for example to release the locks of replicas that left.
   */
  membersChanged?(change: ReplicasChange, meta: MachineMeta): void
  /** Bytes that `verify` compares instead of the snapshot. Add it if equal states can have different snapshots. */
  digest?(meta: MachineMeta): Bytes | PromiseLike<Bytes>
}
