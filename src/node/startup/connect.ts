// `connect()`: a `Cluster` whose node is the daemon of this host.

import { type ConnectOptions, connectHandle } from '../../connection/daemon-ipc/connect.js'
import { Cluster } from '../cluster/cluster.js'

/**
 * Connects to the daemon of this host, which may be corosync-ts or C corosync 3, and resolves when it is ready. When
 * the daemon exits, calls fail with `ConnectionLostError`, unless you pass `reconnect`. For `corosync-node`, use
 * `connect` of `corosync-ts/client` instead.
 *
 * @throws `ConnectionError` with the code `CS_ERR_LIBRARY` or `CS_ERR_NOT_EXIST` if no daemon is running,
 *   `CS_ERR_ACCESS` if this user may not connect, or `CS_ERR_TRY_AGAIN` if the daemon was not ready in time.
 * @example
 * ```ts
 * import { connect } from 'corosync-ts'
 *
 * const daemon = await connect({ reconnect: true })
 * console.log(`node ${daemon.nodeId}, in a ring of ${daemon.members}`)
 * await daemon.close()
 * ```
 */
export function connect(options: ConnectOptions = {}): Promise<Cluster> {
  return connectHandle(Cluster, options)
}
