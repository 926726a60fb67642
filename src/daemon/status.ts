// The daemon's health and status server. In: the running daemon, and the address from `system.status_listen`. Out: a
// monitor, which the daemon feeds with membership changes. The replicas are those of this host's coordination server.

import { serverSocket } from '../connection/daemon-ipc/connect.js'
import type { HealthSource } from '../node/health/api.js'
import { Health } from '../node/health/api.js'
import { withDaemonClients } from '../node/health/explain/daemon-clients.js'
import { absentServerReadings, serverReadings, serverRestartProblems, serverUsage } from '../node/health/replicas.js'
import { serverStopVerdicts } from '../node/health/server-checks.js'
import { reasonLines, standingOf } from '../node/health/standing.js'
import { StatusServer, type StatusServerOptions } from '../node/status-page/status-server.js'
import type { AvailabilityReading } from '../runtime/observe/availability-reading.js'
import { Fresh } from '../runtime/observe/fresh.js'
import { type MonitoredEngine, NodeMonitor } from '../runtime/observe/node-monitor.js'

export interface MonitoredDaemon extends MonitoredEngine {
  readonly isLeaving: () => boolean
}

export interface DaemonStatusOptions extends Pick<StatusServerOptions, 'listen' | 'log' | 'availability'> {
  /** The name prefix of the daemon's IPC sockets. */
  readonly ipcPrefix: string
  readonly agentStopVerdicts?: HealthSource['stopVerdicts']
}

export function serveDaemonStatus(
  daemon: MonitoredDaemon,
  { ipcPrefix, agentStopVerdicts, ...options }: DaemonStatusOptions,
): NodeMonitor {
  const monitor = new NodeMonitor(daemon)
  new StatusServer({
    ...options,
    monitor,
    health: daemonHealth(
      daemon,
      monitor,
      ipcPrefix,
      options.availability,
      options.listen.showsNames,
      agentStopVerdicts,
    ),
  }).listen()
  return monitor
}

export function daemonHealth(
  daemon: MonitoredDaemon,
  monitor: NodeMonitor,
  ipcPrefix: string,
  report?: () => Promise<{ readonly metrics?: AvailabilityReading }>,
  showsNames = false,
  agentStopVerdicts: HealthSource['stopVerdicts'] = async () => [],
): Health {
  const reading =
    report && new Fresh<AvailabilityReading>(async () => (await report().catch(() => undefined))?.metrics ?? 'unknown')
  const socket = serverSocket(ipcPrefix)
  const replicas = new Fresh(async () => (await serverReadings(socket)) ?? absentServerReadings(socket))
  const usage = new Fresh(() => serverUsage(socket))
  const source: HealthSource = {
    strictness: { isStrict: true },
    monitor,
    get isStopping(): boolean {
      return daemon.isLeaving()
    },
    // The process exits when its node stops.
    endReason: undefined,
    ring: async () => standingOf(await monitor.snapshot()),
    replicas: () => replicas.get(),
    restartProblems: async mayWrite =>
      (await serverRestartProblems(socket, mayWrite)) ?? reasonLines(await replicas.get()),
    stopVerdicts: async nodeId => (await serverStopVerdicts(socket, nodeId)) ?? agentStopVerdicts(nodeId),
    usage: () => usage.get(),
    showsNames,
    availability: async () => reading?.get(),
    withClients: use => withDaemonClients({ prefix: ipcPrefix }, use),
  }
  return new Health(source)
}
