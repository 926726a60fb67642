// Connects a service to the coordination server of this host, and decides whether to wait for one that is down. In: the
// service and its callbacks. Out: a thin connection if the server and the service support it, or one that replicates.

import { SESSION_SERVICES, traitsOf } from '../../base/service-traits.js'
import { FeatureKey } from '../../connection/core/context.js'
import { ConnectionLostError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { SHARED_GROUP_PREFIX } from '../../engine/services/cpg/shared-groups.js'
import type { Owner } from '../claims/tickets.js'
import { ServerConnection, type ServerConnectionOptions } from '../client-copy/server-connection.js'
import { checkSocketAccess } from '../server-connection/server-refusal.js'
import { SubmittingConnection } from '../server-connection/submitting-connection.js'
import type { ServiceBackend } from './service-backend.js'

const THIN_SERVICES = new FeatureKey<Set<string>>()

/** The retry interval and the timeout for reconnecting while the coordination server restarts. */
const SERVER_RETRY_MS = 50
const SERVER_TIMEOUT_MS = 10_000
export const SERVER_IS_DOWN = 'the coordination server (corosync-services) is not running'

export interface ServerChoiceOptions<Result> extends Omit<ServerConnectionOptions<Result>, 'path'> {
  /** True if the last state that this process has seen was on disk. */
  readonly wasDurable: boolean
  /** Called before `welcomed` if the connection has no copy of the state. */
  readonly attached?: (connection: SubmittingConnection<unknown>) => void
}

/** The services that a client uses without a copy of their state. Tests and benchmarks clear it to get a copy. */
export function thinServicesOf(cluster: ClusterHandle): Set<string> {
  return cluster.context.feature(THIN_SERVICES, () => new Set(SESSION_SERVICES))
}

/** Resolves with undefined if this host has no coordination server. */
export async function connectToServer<Result>(
  options: ServerChoiceOptions<Result>,
): Promise<ServiceBackend<Result> | undefined> {
  const { cluster, service } = options
  const { context } = cluster
  for (let waitedMs = 0, isThin = thinServicesOf(cluster).has(service); ; ) {
    const outage = context.reconnector?.end ?? context.reconnector?.cause
    if (outage !== undefined) throw outage
    const path = context.serverSocket
    if (path === undefined) return undefined
    const connection = await (isThin ? openThin(options, path) : ServerConnection.open({ ...options, path }))
    if (typeof connection === 'object') {
      context.awaitsServer = context.reconnector !== undefined
      return connection
    }
    isThin = connection !== 'older' && thinServicesOf(cluster).has(service)
    if (connection === 'older') continue
    if (connection === undefined) await checkSocketAccess(cluster, path)
    // A replica in this process would keep the client from returning to the server, and has no directory.
    if (context.awaitsServer) throw new ConnectionLostError(SERVER_IS_DOWN)
    if (connection === undefined && !(await isOnDiskOnly(options))) return undefined
    if (waitedMs >= SERVER_TIMEOUT_MS) {
      const reason = connection === undefined ? `has the ${service} on disk, and is not running` : 'does not reply'
      throw new ConnectionLostError(`the coordination server (corosync-services) ${reason}`)
    }
    await context.timers.pause(SERVER_RETRY_MS)
    waitedMs += SERVER_RETRY_MS
  }
}

function openThin<Result>(
  options: ServerChoiceOptions<Result>,
  path: string,
): Promise<ServiceBackend<Result> | 'ending' | 'older' | undefined> {
  const welcomed = (self: Owner): void => {
    options.attached?.(connection)
    options.welcomed(self)
  }
  const connection = new SubmittingConnection<Result>({ ...options, path, welcomed })
  return connection.open()
}

/** True if the state is on disk but no server runs. A replica in this process would start with an empty state. */
async function isOnDiskOnly<Result>({ cluster, service, wasDurable }: ServerChoiceOptions<Result>): Promise<boolean> {
  if (!wasDurable || traitsOf(service).isTransient) return false
  const members = await cluster.cpg.members(`${SHARED_GROUP_PREFIX}${service}`).catch(() => [])
  return members.length === 0
}
