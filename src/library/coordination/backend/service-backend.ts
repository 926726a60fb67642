// The source of a service's state: a replica in this process (local-replica.ts), or the coordination server of this
// host (server-connection.ts), which holds one replica for all local clients.

import type { ReplicaState } from '../../replication/machine/types.js'

/** Tells a state from one that has taken its place. */
export interface StateIdentity {
  readonly stateId: string
  /** A command has been applied to it. */
  readonly isUsed: boolean
  readonly isDurable: boolean
}

/** A command, or a function that makes it for the feature level of the state, and may throw. */
export type CommandSource = Uint8Array | ((level: number) => Uint8Array)

export interface ServiceBackend<Result> {
  readonly state: ReplicaState
  /** Undefined without a state, and with a coordination server of an older release. */
  readonly identity: StateIdentity | undefined
  /** The service time in microseconds. Undefined while it is not known. */
  now(): number | undefined
  /** See `submit` of `Replica`. */
  submit(command: CommandSource, placed?: () => void): Promise<Result>
  /** Resolves when the state machine has applied every command that was acknowledged on any node before the call. */
  sync(): Promise<void>
  /** Resolves when a majority has heard from this node after the call. See lease.ts. */
  heartbeat(): Promise<void>
}
