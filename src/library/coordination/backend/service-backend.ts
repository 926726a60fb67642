// Where the state of a service comes from: a replica in this program, or the host of shared services on this machine
// (host-link.ts), which has one for all programs.

import type { ReplicaState } from '../../replication/machine/types.js'

/** What a service needs of either. */
export interface ServiceBackend<Result> {
  readonly state: ReplicaState
  /** `placed`: see `submit` of a replica. */
  submit(command: Uint8Array, placed?: () => void): Promise<Result>
  /** Resolves when the machine has everything that was answered anywhere before. */
  sync(): Promise<void>
}
