// The status of all coordination services of this node, and waiting until they are ready. In: a cluster handle. Out:
// the status of each service, from the coordination server of this host or from the replicas of this process.

import { ClosedError, WaitTimeoutError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { SYSTEM_TIMERS } from '../../connection/core/timers.js'
import { checkOptions } from '../../connection/core/validation/options.js'
import { unlessAborted, WAIT_CHECKS, type WaitOptions } from '../../connection/core/validation/wait-options.js'
import { askServerStatus } from '../../coordination/server-connection/server-requests.js'
import { applicationStatus } from '../../coordination/service/application-replicas.js'
import { SERVER_IS_DOWN } from '../../coordination/service/server-choice.js'
import { runningStatus } from '../../coordination/service/service-replica.js'
import { linesByText, type ServiceStatus, unavailableStatus } from '../../coordination/service/service-status.js'
import { SHARED_GROUP_PREFIX } from '../../engine/services/cpg/shared-groups.js'
import { holdServices, runningServices, SERVICE_NAMES, servicesLoaded } from './services.js'

/** How long the coordination server may take to report its status. */
const REPLY_MS = 2000

/** A check takes CPU time from the start that it waits for, so the pause grows with the wait, from 25 ms to 1 s. */
function readinessPauseMs(waitedMs: number): number {
  return Math.min(Math.max(25, Math.round(waitedMs / 8)), 1000)
}

/** Queries the status from the coordination server. Undefined if this host has none. */
export async function statusOnServer(
  cluster: ClusterHandle,
): Promise<readonly ServiceStatus[] | 'unreported' | undefined> {
  const { departure, serverSocket, reconnector, awaitsServer } = cluster.context
  if (departure.isClosed) throw new ClosedError('the cluster')
  const unavailable = (reason: string): readonly ServiceStatus[] =>
    SERVICE_NAMES.map(service => unavailableStatus(service, reason))
  if (reconnector?.cause !== undefined) return unavailable(reconnector.cause.message)
  if (serverSocket === undefined) return undefined
  try {
    const status = await askServerStatus(serverSocket, AbortSignal.timeout(REPLY_MS))
    if (status === undefined && awaitsServer) return unavailable(SERVER_IS_DOWN)
    return typeof status === 'object' ? status.services : status
  } catch (error) {
    return unavailable((error as Error).message)
  }
}

/** Returns the status from the coordination server or, without one, of the services that this process runs. */
export async function serviceStatus(cluster: ClusterHandle): Promise<readonly ServiceStatus[]> {
  const status = await statusOnServer(cluster)
  if (typeof status === 'object') return status
  await servicesLoaded(cluster)
  return runningStatus(cluster)
}

/** Like `serviceStatus`. A client that gets no status from a server first opens the services of the other nodes. */
export async function completeStatus(cluster: ClusterHandle): Promise<readonly ServiceStatus[]> {
  const status = await statusOnServer(cluster)
  if (typeof status === 'object') return status
  if (cluster.engine === 'daemon') holdServices(cluster, await runningServices(cluster))
  await servicesLoaded(cluster)
  return runningStatus(cluster)
}

export async function ready(cluster: ClusterHandle, options: WaitOptions = {}): Promise<void> {
  checkOptions(options, WAIT_CHECKS, 'ready', cluster.context)
  const findMissing = async (): Promise<string | undefined> =>
    whatIsMissing([...(await completeStatus(cluster)), ...applicationStatus(cluster)])
  return untilReady(findMissing, options, cluster.context.timers)
}

/** Describes why services are not ready. Undefined if all of them are ready. */
export function whatIsMissing(services: readonly ServiceStatus[]): string | undefined {
  const waiting = services.filter(({ isReady }) => !isReady)
  if (waiting.length === 0) return undefined
  return linesByText(waiting.map(({ service, notReadyReason = '' }) => [service, notReadyReason])).join('; ')
}

/** Calls `findMissing` until it returns undefined. Rejects with WaitTimeoutError, or with the reason of the signal. */
export async function untilReady(
  findMissing: () => Promise<string | undefined>,
  options: WaitOptions,
  timers = SYSTEM_TIMERS,
): Promise<void> {
  const { signal, waitMs } = options
  const began = timers.now()
  const until = began + (waitMs ?? Number.POSITIVE_INFINITY)
  for (;;) {
    signal?.throwIfAborted()
    const missing = await (signal ? unlessAborted(signal, findMissing()) : findMissing())
    if (missing === undefined) return
    if (timers.now() >= until) throw new WaitTimeoutError(`not ready after ${waitMs} ms: ${missing}`)
    const pauseMs = Math.min(readinessPauseMs(timers.now() - began), Math.ceil(until - timers.now()))
    await new Promise<void>(resolve => timers.after(pauseMs, resolve))
  }
}

/** True if other processes on this node, such as the availability agent, hold a replica of every running service. */
export async function isHeldByOthers(cluster: ClusterHandle): Promise<boolean> {
  const groups = SERVICE_NAMES.map(name => `${SHARED_GROUP_PREFIX}${name}`)
  const others = (await cluster.cpg.processes()).filter(
    ({ group, nodeId, pid }) => groups.includes(group) && !(nodeId === cluster.nodeId && pid === process.pid),
  )
  const held = others.filter(({ nodeId }) => nodeId === cluster.nodeId).map(({ group }) => group)
  return held.length > 0 && others.every(({ group }) => held.includes(group))
}
