// The service clients with which an explanation queries the daemon of this host. Each connects on first use.

import { ClusterConfiguration } from '../../../connection/core/cfg.js'
import { ConfigurationMap } from '../../../connection/core/cmap.js'
import { GroupDirectory } from '../../../connection/core/group-directory.js'
import { Quorum } from '../../../connection/core/quorum.js'
import { VoteQuorum } from '../../../connection/core/votequorum.js'
import { type DaemonAddress, daemonAccess, daemonOptions } from '../../../connection/daemon-ipc/daemon-access.js'
import { QUORUM_REPLY_MS } from './quorum.js'
import type { NodeClients } from './session.js'

/** Runs `use`, and then closes the clients. */
export async function withDaemonClients<Result>(
  address: DaemonAddress,
  use: (clients: NodeClients) => Promise<Result>,
): Promise<Result> {
  // A frozen daemon still accepts connections.
  const handshake = address.timeoutMs === undefined ? {} : { handshakeTimeoutMs: address.timeoutMs }
  const access = daemonAccess({ ...daemonOptions(address), ...handshake })
  const clients = {
    cmap: new ConfigurationMap('default', access),
    stats: new ConfigurationMap('stats', access),
    cfg: new ClusterConfiguration(access),
    cpg: new GroupDirectory(access),
    quorum: new Quorum(daemonAccess(daemonOptions({ ...address, timeoutMs: QUORUM_REPLY_MS }))),
    votequorum: new VoteQuorum(access),
  }
  try {
    return await use(clients)
  } finally {
    for (const client of Object.values(clients)) client.close()
  }
}
