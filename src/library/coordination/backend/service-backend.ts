// The source of a service's state: a replica in this process, or the coordination server of this host
// (server-connection.ts), which holds one replica for all local clients.

import type { ReplicaState } from '../../replication/machine/types.js'

export interface ServiceBackend<Result> {
  readonly state: ReplicaState
  /** See `submit` of `Replica`. */
  submit(command: Uint8Array, placed?: () => void): Promise<Result>
  /** Resolves when the state machine has applied every command that was acknowledged on any node before the call. */
  sync(): Promise<void>
}
