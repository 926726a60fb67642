// How a feature reaches its state, wherever that is. Reads and watches go to a store, which is chosen once for each
// connection. A write is a name and its arguments, the same in this process as in the call protocol.

import type { ClusterHandle } from '../../connection/core/handle.js'
import type { Restarter } from '../../connection/core/reconnect/restarter.js'
import type { Timers } from '../../connection/core/timers.js'
import type { HeldLease, LeaseHolder } from '../leases/lease.js'

export interface StateListener {
  /** A replica in this process is about to join its group. `directory` is undefined if it has none. */
  readonly beforeJoin?: (directory: string | undefined) => Promise<void>
  /** A later state has replaced the current one, without a notification of each change. */
  replaced(): void
  /**
   * Whether commands are committed on this node. If not, the other nodes may decide without it; `reason` says why.
   * With `keepsOwnership`, this process keeps what it owns until its lease ends, as while the replica catches up.
   * A second call without it may follow. It is never true for a state machine without `stakeOf`.
   */
  activeChanged(isActive: boolean, reason: string, keepsOwnership: boolean): void
  /**
   * The local state is gone. The next use starts the service again. With `willRestart`, it starts by itself when the
   * outage is over; if that fails, a second call follows.
   */
  closed(error: Error, willRestart: boolean): void
}

/** A service as this process sees it, across restarts and reconnections. */
export interface ServiceView {
  readonly cluster: Pick<ClusterHandle, 'context'>
  readonly timers: Timers
  /** Set with the `reconnect` option of `connect`. */
  readonly restarter: Restarter | undefined
  /** True while commands are committed on this node. */
  readonly isActive: boolean
  /** True if this process keeps its locks and jobs while the service is inactive. See `StateListener`. */
  readonly keepsOwnership: boolean
  /** Why no command is committed. Undefined while the service is active. */
  readonly blockingReason: string | undefined
  /** The cause and the remedy, if this process has just been blocked beyond its lease. */
  readonly stall?: string | undefined
  /** Why the replica in this process cannot write to its disk. */
  readonly diskError?: Error | undefined
  /** The service time in microseconds. Undefined until a command has had a time. */
  now(): number | undefined
  /** Resolves when the state has every write that was acknowledged on any node before the call. */
  sync(): Promise<unknown>
  /** Resolves when a majority has heard from this node after the call. */
  heartbeat(): Promise<void>
  createLease(holder: LeaseHolder): HeldLease
  /** Undefined unless the error means that grants are paused. Resolves when the request may be repeated. */
  grantPauseOf(error: unknown): Promise<void> | undefined
  /**
   * Undefined if this process is ready to hold a lock or job. Otherwise it resolves when the process is, or rejects if
   * it must not hold one.
   */
  prepareToHold?(): Promise<void> | undefined
  /** Sends the writes that `act` makes at once in one packet, so that they can share a commit. */
  together?<Result>(act: () => Result): Result
  /** Called before the application learns of the loss. `isAlone`: the other claims of this process are unaffected. */
  claimLost?(error: Error, isAlone: boolean): void
}

/** Submits the command of one write, on behalf of the owner of what it creates. */
export interface CommandSink<Result> {
  submit(command: Uint8Array): Promise<Result>
  readonly service: { readonly timers: Timers }
}

/** The writes of a feature, by the names of their calls. Each submits its command before it awaits anything. */
export type WriteTable<Result = never> = Readonly<
  Record<string, (sink: CommandSink<Result>, args: never) => Promise<unknown>>
>
export type WriteArguments<Write extends WriteTable[string]> = Parameters<Write>[1] & object

/** The time between two losses of a client's locks or jobs. The writes of a closed period are not sent. */
export interface OwnershipPeriod {
  loss?: Error
}

/** Accompanies each write of the application's data. Requests, renewals and releases have none. */
export interface WriteTerms {
  readonly signal: AbortSignal | undefined
  /** That of the application's call, if it was earlier. */
  readonly period?: OwnershipPeriod | undefined
  /** The most room that a session needs for the result, beyond that of an ordinary one. */
  readonly resultBytes?: () => number
  /** Called if the write waits in a client. `withdraw` rejects it and returns true, unless it has been sent. */
  readonly queued?: (withdraw: () => boolean) => void
}

export interface StoreAccess<Store, Writes extends WriteTable> extends ServiceView {
  /** The store of the latest connection, which may not have opened yet, or may have closed. */
  readonly store: Store
  /** Defined for a client with a session. */
  readonly period?: OwnershipPeriod | undefined
  /** Runs a read when the service has started. After an outage, a reconnecting client repeats it on the next store. */
  read<Value>(action: (store: Store) => Promise<Value>, signal?: AbortSignal): Promise<Value>
  /** Resolves when the write is committed. Writes are applied in the order of the calls, and are never repeated. */
  write<Name extends keyof Writes & string>(
    name: Name,
    args: WriteArguments<Writes[Name]>,
    terms?: WriteTerms,
  ): ReturnType<Writes[Name]>
  /**
   * A write that releases something. A closed service holds nothing, and is not restarted for it. `placed` may be
   * called before the commit, once the write is in the total order.
   */
  writeIfOpen<Name extends keyof Writes & string>(
    name: Name,
    args: WriteArguments<Writes[Name]>,
    placed: () => void,
  ): Promise<void>
}

/** The part that a holder's map or queue replaces. */
export type DataAccess<Store, Writes extends WriteTable> = Pick<StoreAccess<Store, Writes>, 'read' | 'write'> & {
  /** Counts a write of several steps as pending. */
  track?<Result>(write: Promise<Result>): Promise<Result>
}
