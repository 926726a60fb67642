// Where the state of a service comes from: a replica in this program, or the host of shared services on this machine
// (host-link.ts), which has one for all programs.

import type { Cluster } from '../../cluster.js'
import type { ReplicaState } from '../../replication/machine/types.js'

/** What a service needs of either. */
export interface ServiceBackend<Result> {
  readonly state: ReplicaState
  /** `placed`: see `submit` of a replica. */
  submit(command: Uint8Array, placed?: () => void): Promise<Result>
  /** Resolves when the machine has everything that was answered anywhere before. */
  sync(): Promise<void>
}

/** Names the socket, for programs whose host has another one than the usual. Empty: there is none. */
const SOCKET_VARIABLE = 'COROSYNC_SERVICES_SOCKET'

/** Beside the daemon whose sockets begin with this prefix. */
export function usualHostSocket(prefix: string): string {
  // The prefix may have characters that mean something in a path.
  const name = prefix === '' ? '' : `-${encodeURIComponent(prefix)}`
  return process.env[SOCKET_VARIABLE] ?? `/run/corosync-services${name}.sock`
}

const sockets = new WeakMap<Cluster, string>()

/**
 * Programs that use this cluster find the host of shared services there, if there is one. Undefined: the program is
 * that host itself, or the cluster has ended.
 */
export function keepHostSocket(cluster: Cluster, path: string | undefined): void {
  if (path === undefined || path === '') sockets.delete(cluster)
  else sockets.set(cluster, path)
}

export function hostSocketOf(cluster: Cluster): string | undefined {
  return sockets.get(cluster)
}
