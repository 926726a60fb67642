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

export interface ServiceBackend<Result> {
  readonly state: ReplicaState
  /** Undefined without a state, and with a coordination server of an older release. */
  readonly identity: StateIdentity | undefined
  /** See `submit` of `Replica`. */
  submit(command: Uint8Array, placed?: () => void): Promise<Result>
  /** Resolves when the state machine has applied every command that was acknowledged on any node before the call. */
  sync(): Promise<void>
}
