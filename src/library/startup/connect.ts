// `connect()`: a `Cluster` whose node is the daemon of this host.

import { Cluster } from '../cluster/cluster.js'
import { type ConnectOptions, connectHandle } from '../daemon-ipc/connect.js'

/**
 * Connects to the daemon of this host; resolves when it is ready. Rejects with ConnectionError: LIBRARY or NOT_EXIST if
 * no daemon is running, ACCESS if this user may not connect, TRY_AGAIN if the daemon was not ready in time.
 */
export function connect(options: ConnectOptions = {}): Promise<Cluster> {
  return connectHandle(Cluster, options)
}
