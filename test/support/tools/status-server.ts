// The daemon's status server on loopback, for a node that is made up.

import { daemonHealth } from '../../../src/daemon/status.js'
import { StatusServer, type StatusServerOptions } from '../../../src/node/status-page/status-server.js'
import { NodeMonitor } from '../../../src/runtime/observe/node-monitor.js'
import type { NodeSnapshot } from '../../../src/runtime/observe/snapshot.js'

export interface MadeUpNode extends Pick<StatusServerOptions, 'availability'> {
  readonly port: number
  readonly snapshot: () => Promise<NodeSnapshot>
  /** Receives the log lines. */
  readonly lines?: string[]
  readonly listen?: Partial<StatusServerOptions['listen']>
}

export async function serveStatus({ port, snapshot, lines, availability, listen }: MadeUpNode) {
  const daemon = { snapshot, stalls: () => ({ count: 3, stalledMs: 0 }), isLeaving: () => false }
  const monitor = new NodeMonitor(daemon)
  const server = new StatusServer({
    listen: { address: '127.0.0.1', port, ...listen },
    log: (_level, _subsystem, message) => lines?.push(message),
    monitor,
    health: daemonHealth(daemon, monitor, `made-up-${process.pid}`),
    availability,
  })
  await server.listen()
  const close = () => {
    server.close()
    monitor.close()
  }
  return { monitor, close, reloadCredentials: () => server.reloadCredentials() }
}
