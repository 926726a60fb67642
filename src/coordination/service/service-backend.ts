// The source of a service's state: a replica in this process (./local-replica.ts), or the coordination server
// of this host, with a copy of the state in this process (../client-copy/server-connection.ts) or without one
// (../server-connection/connection.ts).

import type { ReplicaState } from '../../replication/machine/types.js'

/** Identifies a replicated state, so that a client can detect when another state has replaced it. */
export interface StateIdentity {
  readonly stateId: string
  /** True if at least one command has been applied to the state. */
  readonly isUsed: boolean
  readonly isDurable: boolean
}

/** A command, or a function that returns it when it can be sent, and may throw. */
export type CommandSource = Uint8Array | (() => Uint8Array)

export interface ServiceBackend<Result> {
  readonly state: ReplicaState
  /** The identity of the state. Undefined if there is no state. */
  readonly identity: StateIdentity | undefined
  /** The service time in microseconds. Undefined while it is not known. */
  now(): number | undefined
  /**
   * Submits a command and resolves with its result. `placed` may be called earlier, once the command is in the total
   * order. A coordination server passes `connection` to make that client the owner of what the command creates.
   */
  submit(command: CommandSource, placed?: () => void, connection?: number): Promise<Result>
  /**
   * Resolves when the state machine has applied every command that was acknowledged on any node before the call. With
   * `mayOvertake`, it need not wait for the earlier writes of this process.
   */
  sync(mayOvertake?: boolean): Promise<void>
  /** Resolves when a majority has heard from this node after the call. See ../leases/lease.ts. */
  heartbeat(): Promise<void>
}
