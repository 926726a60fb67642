// The interface between a service's state machine and its replication (connections.ts).

import type { RestoreSteps, SnapshotInput } from '../../connection/codecs/snapshot-input.js'
import type { SnapshotView } from '../../connection/codecs/snapshot-view.js'
import type { Owner, Stake } from '../claims/tickets.js'
import type { GatedLocks } from '../fencing/grant-gate.js'
import type { MemoryCount, StateSize } from '../quota/size-limit.js'
import type { RetentionStarts } from '../time/retention-starts.js'

export interface OwnedMachine<Result> {
  apply(command: Uint8Array, owner: Owner): Result
  /** Throws if the command would pass a limit of sessions. It is then neither applied nor sent to followers. */
  checkSessionLimits?(command: Uint8Array, session: Owner): void
  /**
   * Releases everything that these owners held. `timeOfDay`: the wall clock of the last stamp in microseconds, from
   * feature level 6 on. The copies of clients do not get it, so it may affect only the times that listings show.
   */
  left(owners: readonly Owner[], timeOfDay?: number): void
  /** The owners that have a job, or wait for one. */
  workers?(): readonly Owner[]
  snapshot(): Uint8Array
  restore(snapshot: Uint8Array): void
  /** Replicas use this instead of `snapshot`. */
  openSnapshot?(): SnapshotView
  /** Backups use this instead, if the snapshot has deleted or overwritten data. It has the same format. */
  openBackup?(): SnapshotView
  /**
   * Replicas use this instead of `restore`. The current state may apply commands during the steps, and
   * `featureLevelChanged` may come as late as just before the new state is installed.
   */
  restoreInSteps?(input: SnapshotInput, starts?: RetentionStarts): RestoreSteps
  /** Prepares the state of a backup for a new cluster: all owners leave, and counters continue above `floorMicros`. */
  prepareRestore?(floorMicros: number): void
  /**
   * The state continues after all earlier replicas have stopped, and their owners have left. Returns
   * true if the call has changed the state.
   */
  restarted?(): boolean
  /** A forced recovery: the state may lack later commands. Returns true if the call has changed it. */
  recovered?(): boolean
  /**
   * True for a command that stores no data, such as opening a handle. It does not make its side of a partition win a
   * merge.
   */
  isBookkeeping?(command: Uint8Array): boolean
  /** The size of the state. Present only if the size limit applies to the service. */
  readonly stored?: StateSize
  /** An estimate for the granted and waiting requests, which no quota counts. Its `growthOf` never throws. */
  readonly ticketMemory?: MemoryCount & {
    countOf(owner: Owner): number
    isRepeated(request: Uint8Array, owner: Owner): boolean
  }
  /** The interface to the grant gate, which pauses grants and bounds fencing tokens. Present only in lock services. */
  readonly gated?: GatedLocks
  /**
   * The start of each retention period in microseconds, by the id of the retained item, for state machines whose
   * snapshots lack it. It affects only local timers, so it may differ between replicas.
   */
  readonly starts?: RetentionStarts
  /** The feature level of the commands that follow; 1 until it is called. Also called before `restore`. */
  featureLevelChanged?(level: number): void
  /**
   * Sets the service time, in microseconds, for the calls that follow (feature level 4 on). It is 0 before the first
   * stamped command, and for a departure at an unknown time. Only a state machine with this method gets a clock.
   */
  advance?(timeMicros: number): void
  /**
   * Returns what kind of resources an owner holds. If this method exists, an absent owner keeps them until it is
   * evicted (feature level 4 on).
   */
  stakeOf?(owner: Owner): Stake
  /**
   * With `stakeOf`, for a service whose owners renew leases of their own by commands: the length of this owner's lease.
   */
  leaseMsOf?(owner: Owner): number | undefined
  /** With `stakeOf`: a command that is applied in the owner's name when its replica leaves. It must not throw. */
  commandAtAbsence?(owner: Owner): Uint8Array | undefined
  /** The same when a client has lost its connection. `unsent`: the tickets whose grants it has certainly not seen. */
  commandAtDisconnect?(owner: Owner, unsent: readonly number[]): Uint8Array | undefined
  /** The same, after `commandAtDisconnect`, when an administrator ends a session. It must release no grant. */
  commandAtRevocation?(owner: Owner): Uint8Array | undefined
  /** Present if the latest feature level changes what commands do. */
  readonly legacy?: LegacyView
  /** True if a client that supports only this level would skip the command. Its copy gets a snapshot instead. */
  isUnknownAt?(command: Uint8Array, level: number): boolean
}

/** A client of the previous release applies commands by the older rules, so it gets a snapshot after every change. */
export interface LegacyView {
  /** The level whose rules such a client lacks. */
  readonly level: number
  /** A command that gives the sender its result from the new state, in place of the one that was last applied. */
  substitute(): Uint8Array | undefined
}
