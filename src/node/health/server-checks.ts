// The checks of the coordination services for `corosync-explain health` beside a daemon. In: the socket of this host's
// coordination server, which need not exist. Out: its problems, and its verdicts on the stop of a node.

import { serverSocket } from '../../connection/daemon-ipc/connect.js'
import { NEARLY_FULL } from '../../coordination/quota/service-space.js'
import { SERVER_VERSION, STOP_QUERY } from '../../coordination/server-connection/server-frames.js'
import { askServer } from '../../coordination/server-connection/server-requests.js'
import { warningLines } from '../../coordination/service/service-status.js'
import { FULL_VOLUME, type ServiceReport } from '../../runtime/observe/member-report.js'
import { REPLICA_PREFIX, type ReplicaReading, SERVER_READING } from '../../runtime/observe/metrics.js'
import type { ServiceChecks, ServiceProblems, StopVerdict } from './check/service-findings.js'
import { absentServerReadings, RESTART_REPLY_MS, serverReadings, serverRestartProblems } from './replicas.js'
import { reasonLines } from './standing.js'

export function serverChecks(ipcPrefix: string): ServiceChecks {
  const socket = serverSocket(ipcPrefix)
  return {
    async state() {
      const [readings, problems] = await Promise.all([
        readingsOf(socket),
        serverRestartProblems(socket, true).catch(({ message }: Error) => [message]),
      ])
      return serviceProblems(readings, problems ?? [])
    },
    stopVerdicts: async nodeId => (await serverStopVerdicts(socket, nodeId)) ?? [],
  }
}

/** Why this host's replicas are not ready, and which are unused. Unlike the restart check, it writes nothing. */
export async function inspectServer(
  ipcPrefix: string,
): Promise<ServiceReport & { readonly problems: readonly string[] }> {
  const readings = await readingsOf(serverSocket(ipcPrefix))
  return {
    problems: [...reasonLines(readings), ...shortagesOf(readings)],
    faults: readings.some(({ size }) => size?.isVolumeFull) ? [FULL_VOLUME] : [],
    // Without a server, the availability agent may hold the replicas.
    ...(readings.length > 0 && { unusedServices: readings.flatMap(({ name, isUnused }) => (isUnused ? name : [])) }),
  }
}

/** The reasons against a restart include those of the built-in replicas. Each starts with the replicas that have it. */
export function serviceProblems(all: readonly ReplicaReading[], reasons: readonly string[]): ServiceProblems {
  const isOfApplication = (text: string): boolean => text.startsWith(REPLICA_PREFIX)
  const readings = all.filter(({ name }) => !isOfApplication(name))
  const restartProblems = reasons.filter(line => !isOfApplication(line))
  return {
    problems: restartProblems.length > 0 ? restartProblems : reasonLines(readings),
    applications: {
      readings: all.filter(({ name }) => isOfApplication(name)),
      restartProblems: reasons.filter(isOfApplication),
    },
    isBlocked: readings.some(({ name, isBlocked, warning }) => (isBlocked && !warning) || name === SERVER_READING),
    warnings: warningLines(readings),
    shortages: shortagesOf(readings),
    isProbed: readings.length > 0,
  }
}

/** Undefined if no server listens at this socket. Empty if it does not reply, or its release has no such check. */
export async function serverStopVerdicts(
  socket: string | undefined,
  nodeId: number,
): Promise<readonly StopVerdict[] | undefined> {
  if (socket === undefined) return undefined
  const request = { kind: 'open', version: SERVER_VERSION, service: `${STOP_QUERY}${nodeId}` } as const
  try {
    const reply = await askServer(socket, request, AbortSignal.timeout(RESTART_REPLY_MS))
    return reply && (reply.kind === 'status' ? (JSON.parse(reply.json) as StopVerdict[]) : [])
  } catch {
    return []
  }
}

function shortagesOf(readings: readonly ReplicaReading[]): readonly string[] {
  const sizes = readings.flatMap(({ name, size }) => (size === undefined ? [] : { name, ...size }))
  const total = sizes.reduce((sum, { bytes }) => sum + bytes, 0)
  const quota = Math.min(...sizes.map(({ quotaBytes = Number.POSITIVE_INFINITY }) => quotaBytes))
  const full = [...new Set(sizes.flatMap(({ fullVoters = [] }) => fullVoters))].sort((a, b) => a - b)
  return [
    ...(total >= NEARLY_FULL * quota ? [`the stored data nearly fills its quota of ${quota} bytes`] : []),
    ...sizes
      .filter(({ bytes, limitBytes }) => bytes >= NEARLY_FULL * limitBytes)
      .map(({ name, limitBytes }) => `the data of ${name} nearly fills its size limit of ${limitBytes} bytes`),
    ...full.map(nodeId => `the volume of node ${nodeId} is full or nearly so`),
  ]
}

async function readingsOf(socket: string | undefined): Promise<readonly ReplicaReading[]> {
  return (await serverReadings(socket)) ?? absentServerReadings(socket)
}
